/** How a full store recovers, with three members on virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  recentEventMillis,
  services,
  settledDeletionsKey,
  wireErrors,
} from "@quorate/api";
import type { Member } from "@quorate/member";
import { DiskFullError } from "@quorate/mvcc";
import { noopLogger } from "@quorate/platform";
import { SimCluster } from "../../member/test/support/sim-cluster.ts";
import { createNodeMetrics } from "../src/node/node-metrics.ts";
import { SpaceReclaimer } from "../src/services/maintenance/space-reclaimer.ts";
import type { RecordedStream } from "./support/recorded-stream.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { kv, maintenance } = services;
const quotaBytes = 400_000;
const noSpace = wireErrors["no-space"];

/** A member with its services, and what it has logged about space. */
interface Server {
  readonly setting: ServiceSetting;
  readonly member: Member;
  readonly log: string[];
  readonly reclaimer: SpaceReclaimer;
}

class Store {
  readonly cluster: SimCluster;
  readonly leader: Server;
  readonly followers: readonly [Server, Server];
  /** The revision of a deletion that the doctor reports. */
  deletion: number | undefined;

  /** @param quotas - The quota of the leader, and those of its followers. */
  constructor(cluster: SimCluster, quotas: readonly [number, number, number]) {
    const [one, other] = cluster.nodes.flatMap(({ member }) =>
      member?.isLeader === false ? [member] : [],
    );
    assert.ok(one && other);
    this.cluster = cluster;
    this.leader = this.serve(cluster.roles().leader, quotas[0]);
    this.followers = [this.serve(one, quotas[1]), this.serve(other, quotas[2])];
  }

  static async start(
    quotas: readonly [number, number, number] = [quotaBytes, quotaBytes, quotaBytes],
  ): Promise<Store> {
    return new Store(await SimCluster.started(1, { snapshotCount: 10_000 }), quotas);
  }

  get servers(): readonly Server[] {
    return [this.leader, ...this.followers];
  }

  /** The number of defragmentations that each member has begun. */
  get attempts(): readonly number[] {
    return this.servers.map(
      ({ log }) => log.filter((line) => line.startsWith("starting defragment")).length,
    );
  }

  serve(member: Member, quota: number): Server {
    const setting = new ServiceSetting(this.cluster, member, { quotaBytes: quota });
    const log: string[] = [];
    const note = (message: string, fields?: object): void => {
      log.push(`${message} ${JSON.stringify(fields)}`);
    };
    const context = { ...setting.context, logger: { ...noopLogger, info: note, warn: note } };
    return {
      setting,
      member,
      log,
      reclaimer: new SpaceReclaimer(context, async () => this.deletion),
    };
  }

  async call(method: { path: string }, request: Uint8Array): Promise<RecordedStream["status"]> {
    const stream = this.leader.setting.call(method, request);
    await this.cluster.advance(500);
    return stream.status;
  }

  put(key: string, value: Uint8Array = Buffer.alloc(10_000)): Promise<RecordedStream["status"]> {
    return this.call(kv.put, encodePutRequest({ key: Buffer.from(key), value }));
  }

  /** Writes to so many keys in turn, until a write is refused. */
  async fill(keys = 1): Promise<void> {
    for (let count = 0; count < 100; count += 1)
      if ((await this.put(`key${count % keys}`)) !== "ok") return;
    assert.fail("the store does not fill up");
  }

  /** Discards the whole history, and gives the members time. */
  async compact(): Promise<void> {
    const revision = this.leader.member.state.store.currentRevision;
    assert.equal(await this.call(kv.compact, encodeCompactionRequest({ revision })), "ok");
    await this.cluster.advance(5_000);
  }

  /** Asserts that writes are refused, and that nobody adds anything to the log for a while. */
  async assertStaysFull(): Promise<void> {
    const { state } = this.leader.member;
    const { appliedIndex } = state;
    await this.cluster.advance(20_000);
    assert.equal(state.appliedIndex, appliedIndex, "something is proposed again and again");
    assert.deepEqual(await this.put("key0"), noSpace);
  }
}

function waitsOf({ log }: Server): readonly string[] {
  return log.filter((line) => line.startsWith("cannot reclaim space yet"));
}

test("a full store waits for a compaction, then shrinks every file and accepts writes, each time", async () => {
  const store = await Store.start();
  for (const round of [1, 2]) {
    const { compactRevision } = store.leader.member.state.store;
    await store.fill();
    await store.assertStaysFull();
    assert.equal(store.leader.member.state.store.compactRevision, compactRevision);
    await store.compact();
    assert.equal(await store.put("key0"), "ok");
    assert.deepEqual(store.attempts, [round, round, round]);
    for (const { member } of store.servers)
      assert.ok(member.state.store.backend.sizeBytes < quotaBytes / 4);
  }
});

test("without an alarm, a file that is large and nearly unused is left alone", async () => {
  const store = await Store.start();
  while (store.leader.member.state.store.backend.sizeBytes < 0.9 * quotaBytes)
    assert.equal(await store.put("key0"), "ok");
  await store.compact();
  assert.deepEqual(
    store.servers.flatMap(({ log }) => log),
    [],
  );
});

test("a store whose keys take over half of the quota stays full, and says so once", async () => {
  const store = await Store.start();
  await store.fill(24);
  await store.compact();
  await store.assertStaysFull();
  assert.deepEqual(store.attempts, [0, 0, 0]);
  assert.equal(waitsOf(store.leader).length, 1);
  assert.match(waitsOf(store.leader).join(), /half of the quota or more is in use/);
});

test("nothing is reclaimed until the doctor reports no deletion", async () => {
  const store = await Store.start();
  store.deletion = 7;
  await store.fill();
  await store.compact();
  await store.assertStaysFull();
  assert.deepEqual(store.attempts, [0, 0, 0]);
  assert.match(waitsOf(store.leader).join(), /the deletion in revision 7/);
  store.deletion = undefined;
  await store.cluster.advance(5_000);
  assert.equal(await store.put("key0"), "ok");
});

test("a failed defragmentation is repeated only after a compaction, and one by hand lifts the alarm", async () => {
  const store = await Store.start();
  const { backend } = store.leader.member.state.store;
  const defragment = backend.defragment.bind(backend);
  backend.defragment = () => Promise.reject(new DiskFullError("defragment", new Error("ENOSPC")));
  await store.fill();
  await store.compact();
  await store.assertStaysFull();
  assert.deepEqual(store.attempts, [1, 1, 1]);
  assert.match(waitsOf(store.leader).join(), /the file did not shrink/);
  await store.call(kv.deleteRange, encodeDeleteRangeRequest({ key: Buffer.from("key0") }));
  await store.compact();
  assert.deepEqual(store.attempts, [2, 1, 1]);
  backend.defragment = defragment;
  assert.equal(await store.call(maintenance.defragment, new Uint8Array(0)), "ok");
  await store.cluster.advance(1_000);
  assert.equal(await store.put("key0"), "ok");
});

test("a member that is slower than the one with the alarm still shrinks its file", async () => {
  const store = await Store.start([quotaBytes, 1.2 * quotaBytes, 1.2 * quotaBytes]);
  await store.fill();
  const [slow] = store.followers;
  store.cluster.isolate(slow.member);
  await store.compact();
  assert.equal(await store.put("key0"), "ok");
  store.cluster.network.healAll();
  await store.cluster.advance(10_000);
  assert.deepEqual(store.attempts, [1, 1, 1]);
});

test("the alarm of a running member that cannot recover stays, until that member is down", async () => {
  const store = await Store.start([4 * quotaBytes, quotaBytes, 4 * quotaBytes]);
  const [earlier] = store.followers;
  // It behaves as an earlier release does.
  earlier.reclaimer.close();
  await store.fill();
  await store.compact();
  await store.assertStaysFull();

  const node = store.cluster.nodes.find(({ member }) => member === earlier.member);
  assert.ok(node);
  node.crash(false);
  await store.cluster.advance(5_000);
  assert.equal(await store.put("key0"), "ok");

  await store.cluster.startAll();
  assert.ok(node.member);
  store.serve(node.member, quotaBytes);
  await store.cluster.advance(5_000);
  await store.put("key0");
  await store.cluster.advance(5_000);
  assert.equal(await store.put("key0"), "ok", "back with a full file, it reclaims that");
  assert.ok(node.member.state.store.backend.sizeBytes < quotaBytes / 4);
});

test("a member that starts with an alarm shrinks its file, even if the alarm ends before its first tick", async () => {
  const store = await Store.start([quotaBytes, 1.2 * quotaBytes, 1.2 * quotaBytes]);
  const [{ member, reclaimer }] = store.followers;
  reclaimer.close();
  await store.fill();
  let tick = (): void => assert.fail("nothing follows the ticks");
  member.onTick = (listener) => {
    tick = listener;
    return () => undefined;
  };
  store.serve(member, 1.2 * quotaBytes);
  await store.compact();
  assert.equal(await store.put("key0"), "ok");
  tick();
  await store.cluster.advance(1_000);
  assert.ok(member.state.store.backend.sizeBytes < quotaBytes / 4);
});

test("a deletion counts as reported while it is recent or in the history, unless it is settled", async () => {
  const store = await Store.start();
  const { state } = store.leader.member;
  let nowMillis = 0;
  const clock = { wallMillis: () => nowMillis, monotonicMillis: () => nowMillis };
  const metrics = createNodeMetrics([], false, clock);
  metrics.close();
  const { massDeletions } = metrics;
  const noteDeletion = async (): Promise<number> => {
    await store.put("key0");
    const revision = state.store.currentRevision;
    massDeletions.add({ revision, deletedKeys: 100, keptKeys: 0 });
    return revision;
  };

  const old = await noteDeletion();
  nowMillis += recentEventMillis + 1;
  assert.equal(massDeletions.findReported(state), old, "old, but in the history");
  await store.compact();
  assert.equal(massDeletions.findReported(state), undefined, "old and compacted");

  const recent = await noteDeletion();
  await store.compact();
  assert.equal(massDeletions.findReported(state), recent, "compacted, but recent");
  await store.put(settledDeletionsKey, Buffer.from(`1,${recent}`));
  assert.equal(massDeletions.findReported(state), undefined, "settled");
});
