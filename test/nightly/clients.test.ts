/** Clients that ask too much, give up, or do not read: others are served, memory is bounded. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect, EtcdError, type Client, WatchCompactedError } from "@quorate/client";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { leaderOf, metricOf, statusOf } from "../support/cluster-requests.ts";
import { until } from "../support/deadline.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const mebibyte = 1024 * 1024;
const waitMillis = 120_000;
const watcherCount = 2_000;
const largeBytes = 64 * 1024;

let cluster: ClusterProcesses;
let client: Client;
before(async () => {
  // A short log in memory: what grows is then not the log.
  const flags = ["--snapshot-count=200", "--snapshot-catchup-entries=50"];
  cluster = await ClusterProcesses.start(3, { flags });
  client = connect({ endpoints: [cluster.member(0).endpoint] });
});
after(async () => {
  client?.close();
  await cluster?.close();
});

/** Writes large values a few at a time; returns the revisions in order. */
async function fill(prefix: string, count: number): Promise<readonly number[]> {
  const revisions: number[] = [];
  const value = Buffer.alloc(largeBytes, prefix);
  let next = 0;
  const writeOn = async (): Promise<void> => {
    while (next < count) {
      next += 1;
      revisions.push((await client.put(`${prefix}${next % 16}`, value)).revision);
    }
  };
  await Promise.all([writeOn(), writeOn(), writeOn(), writeOn()]);
  return revisions.sort((one, other) => one - other);
}

test("12,000 writes at once are done or refused, and nobody loses the lead (V3)", async () => {
  const leader = await leaderOf(cluster);
  const { raftTerm } = await statusOf(leader);
  const clients = cluster.endpoints.map((endpoint) => connect({ endpoints: [endpoint] }));
  const codes = await Promise.all(
    Array.from({ length: 12_000 }, async (_, number) => {
      const put = clients[number % 3]?.put(`flood/${number}`, "x".repeat(512), {
        deadlineMillis: waitMillis,
      });
      return put?.then(
        () => "done",
        (error: unknown) => (error instanceof EtcdError ? error.code : String(error)),
      );
    }),
  );
  for (const each of clients) each.close();
  const others = codes.filter((code) => code !== "done" && code !== "too-many-requests");
  assert.deepEqual(new Set(others.filter((code) => code !== "unavailable")), new Set());
  assert.equal((await statusOf(leader)).raftTerm, raftTerm, "nobody stood for election");
  const { count } = await client.range({ prefix: "flood/" }, { countOnly: true });
  const done = codes.filter((code) => code === "done").length;
  assert.ok(count >= done && count <= done + others.length, `${count} rows of ${done} (P4, P6)`);
});

test("calls that are given up at any moment leave nothing behind (C30)", async () => {
  const proxy = await TcpProxy.start(cluster.member(0).clientPort);
  await using giving = connect({ endpoints: [proxy.endpoint] });
  const calls: readonly ((signal: AbortSignal) => Promise<unknown>)[] = [
    (signal) => giving.put("given-up", "1", { signal }),
    (signal) => giving.getAll({ prefix: "flood/" }, { signal }),
    (signal) => giving.txn().then().commit({ signal }),
    (signal) => giving.lease.grant(2, { signal }),
    (signal) => giving.cluster.memberList({ linearizable: true }, { signal }),
    (signal) => giving.maintenance.hashKv({ revision: 0 }, { signal }),
    async (signal) => {
      for await (const _ of giving.watch({ prefix: "" }, { signal })) return;
    },
  ];
  for (let turn = 0; turn < 2_000; turn += 1) {
    const signal = AbortSignal.timeout(turn % 25);
    await Promise.all(
      calls.map(async (call) => {
        await call(signal).catch((error: unknown) => assert.ok(error instanceof EtcdError));
      }),
    );
    if (turn % 100 === 0) proxy.cut();
  }
  await proxy[Symbol.asyncDispose]();
  await until(waitMillis, "the end of all leases and watchers", async () => {
    const leases = await client.lease.list();
    const watchers = await metricOf(cluster.member(0), "etcd_debugging_mvcc_watcher_total");
    return leases.length + watchers === 0 ? true : undefined;
  });
});

test("watchers that do not read cost bounded memory, and delay nobody (B19, W11)", async (context) => {
  const member = cluster.member(0);
  await fill("warm/", 2_000);
  const before = member.heldMebibytes;
  await using proxy = await TcpProxy.start(member.clientPort);
  // Nobody gives the connection up.
  const keepalive = { timeMillis: 600_000 };
  const stuck = Array.from({ length: 4 }, () =>
    connect({ endpoints: [proxy.endpoint], keepalive }),
  );
  context.after(() => stuck.forEach((each) => each.close()));
  const watchers = stuck.map((each) => each.watch({ prefix: "bulk/" }));
  await Promise.all(watchers.map((watcher) => watcher.whenCreated()));
  const crowd = Array.from({ length: watcherCount }, () => client.watch("beat"));
  context.after(() => crowd.forEach((watcher) => watcher.close()));
  await Promise.all(crowd.map((watcher) => watcher.whenCreated()));
  const iterators = crowd.map((watcher) => watcher[Symbol.asyncIterator]());
  proxy.hold();
  const filling = fill("bulk/", 3_000);
  const delays: number[] = [];
  for (let beat = 0; beat < 20; beat += 1) {
    const begin = performance.now();
    const told = Promise.all(iterators.map((iterator) => iterator.next()));
    await client.put("beat", String(beat));
    await told;
    delays.push(performance.now() - begin);
    await pause(100);
  }
  const revisions = await filling;
  const middle = delays.sort((one, other) => one - other)[10] ?? 0;
  const buffered = await metricOf(member, "quorate_watch_buffered_bytes");
  const grown = member.heldMebibytes - before;
  console.log(`told after ${middle} ms, ${buffered} bytes buffered, ${grown} MiB more`);
  assert.ok(
    middle < 500,
    `W11: half of the times ${watcherCount} watchers knew after ${middle} ms`,
  );
  assert.ok(buffered > 0 && buffered < 4 * (2 * mebibyte + 2 * largeBytes), `${buffered} bytes`);
  assert.ok(grown < 100, `B19: ${grown} MiB more`);
  proxy.release();
  for (const watcher of watchers) {
    const told: number[] = [];
    for await (const { kv } of watcher) if (told.push(kv.modRevision) === revisions.length) break;
    assert.deepEqual(told, revisions);
  }
});

test("a watcher that compaction overtakes is told so, without a gap before it (W9)", async () => {
  await using proxy = await TcpProxy.start(cluster.member(0).clientPort);
  await using slow = connect({ endpoints: [proxy.endpoint] });
  const watcher = slow.watch({ prefix: "gone/" });
  await watcher.whenCreated();
  proxy.hold();
  const revisions = await fill("gone/", 500);
  await client.compact(revisions.at(-1) ?? 0);
  proxy.release();
  const told: number[] = [];
  await assert.rejects(async () => {
    for await (const { kv } of watcher) told.push(kv.modRevision);
  }, WatchCompactedError);
  assert.deepEqual(told, revisions.slice(0, told.length));
});
