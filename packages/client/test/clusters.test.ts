/** Endpoints that lead to more than one cluster, and stores that have lost their state. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { services, wireErrors } from "@quorate/api";
import { askAuthRevision, StoreGuard, StoreReplacedError } from "@quorate/client";
import { NodeFileSystem } from "@quorate/platform";

import { TcpProxy } from "../../../test/support/tcp-proxy.ts";
import { connectTo, Refusal, ScriptedServer } from "./scripted-server.ts";

const { auth, history, kv, lease, watch } = services;
const patient = { defaultDeadlineMillis: 60_000, readAttemptMillis: 60_000, connectMillis: 60_000 };

/**
 * A cluster of one server, whose state a test can change. It refuses as many writes as it is told
 * to.
 */
async function startCluster(clusterId: bigint, revision: number, generation = 0) {
  const stated = { generation, vouchedMillis: 0, isOpenOnPurpose: false, isEtcd: false };
  const state = { clusterId, revision, count: 1, hasUsers: false, refusals: 0, ...stated };
  const header = () => ({ header: { clusterId: state.clusterId, revision: state.revision } });
  const server = await new ScriptedServer()
    .on(kv.txn, header)
    .on(kv.range, () => ({ ...header(), count: state.count }))
    .on(kv.put, () => {
      if (state.refusals-- > 0) throw new Refusal(wireErrors["no-leader"]);
      return header();
    })
    .on(auth.authStatus, () => ({ ...header(), enabled: state.hasUsers }))
    .on(history.get, () => {
      if (state.isEtcd)
        throw new Refusal({ code: 12, message: "unknown service quoratepb.History" });
      return { ...state, ...header() };
    })
    .on(lease.leaseGrant, () => ({ ...header(), id: 7n, ttl: 3_600 }))
    .onStream(lease.leaseKeepAlive, async (stream) => {
      while (await stream.next()) stream.send({ ...header(), id: 7n, ttl: 3_600 });
    })
    .onStream(watch.watch, async (stream) => {
      while (await stream.next()) stream.send({ ...header(), created: true });
    })
    .start();
  return Object.assign(server, { state });
}

test("No write goes to another cluster while the own one serves, and it changes over when that is gone", async () => {
  await using own = await startCluster(1n, 50, 9);
  // Neither its revision nor its earlier recovery makes the other one a successor.
  await using other = await startCluster(2n, 3e13, 8);
  await using client = connectTo([own, other], patient);
  await client.get("a");
  own.state.refusals = 1;
  assert.equal((await client.put("a", "")).revision, 50);
  assert.equal(other.count(kv.put), 0);
  own.stop();
  await using forUser = client.withToken(undefined);
  assert.equal((await forUser.range("a")).revision, 3e13);
  assert.equal(client.clusterChoice.known.state.clusterId, 2n);
});

test("A recovery ends watches and leases, and the client never returns to the former cluster", async () => {
  await using former = await startCluster(1n, 5_000);
  await using recovered = await startCluster(2n, 40, 1);
  await using client = connectTo([former, recovered], patient);
  const held = await client.lease.hold(3_600);
  const watcher = client.watch("a");
  await watcher.whenCreated();
  await client.clusterChoice.survey();
  assert.ok(client.clusterChoice.isSplit && held.lost.aborted);
  await assert.rejects(watcher.batches().next(), StoreReplacedError);
  assert.equal((await client.put("a", "")).revision, 40);
  recovered.stop();
  client.setEndpoints(former.endpoint);
  await assert.rejects(client.put("a", "", { deadlineMillis: 200 }), { isOutcomeUnknown: false });
  const endpoint = { endpoint: former.endpoint };
  assert.equal((await client.auth.authStatus({}, endpoint)).header?.clusterId, 1n);
  assert.equal(former.count(kv.put), 0);
  assert.equal(client.clusterChoice.known.state.clusterId, 2n);
});

test("Surveys on the client's own connections find a recovery, and connect only once", async () => {
  await using own = await startCluster(1n, 5_000);
  await using other = await startCluster(1n, 5_000);
  await using proxy = await TcpProxy.start(Number(/\d+$/.exec(other.endpoint)?.[0]));
  await using client = connectTo([own], patient);
  await client.get("a");
  client.setEndpoints([own.endpoint, proxy.endpoint]);
  await client.clusterChoice.survey(false);
  await client.clusterChoice.survey(false);
  assert.equal(proxy.accepted, 1);
  Object.assign(other.state, { clusterId: 2n, revision: 40, generation: 1 });
  await client.clusterChoice.survey(false);
  assert.equal(client.clusterChoice.known.state.clusterId, 2n);
});

test("Behind a load balancer, the client connects again until it reaches its cluster", async () => {
  await using own = await startCluster(1n, 50);
  await using other = await startCluster(2n, 70);
  const ports = [own.port, other.port];
  const sockets = new Array<Socket>();
  const balancer = createServer((socket) => {
    const target = connectTcp(ports.shift() ?? own.port, "127.0.0.1");
    for (const each of [socket, target]) sockets.push(each.on("error", () => undefined));
    socket.pipe(target).pipe(socket);
  }).listen(0, "127.0.0.1");
  await once(balancer, "listening");
  const { port } = balancer.address() as AddressInfo;
  await using client = connectTo([{ endpoint: `127.0.0.1:${port}` }], { ...patient });
  try {
    await client.get("a");
    for (const socket of sockets) socket.destroy();
    assert.equal((await client.range("a")).revision, 50);
    assert.equal(other.count(kv.range), 1);
  } finally {
    balancer.close();
  }
});

test("A guard remembers its store, and refuses one that nobody has vouched for", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-guard-"));
  context.after(() => rm(directory, { recursive: true }));
  await using store = await startCluster(1n, 50);
  /** Starts a program with the directory. @returns Why it does not trust the store. */
  const run = async (state: Partial<typeof store.state>): Promise<string> => {
    const usual = { clusterId: 1n, revision: 50, hasUsers: true, vouchedMillis: 10 };
    Object.assign(store.state, usual, { isOpenOnPurpose: false, isEtcd: false }, state);
    await using client = connectTo([store], patient);
    const kept = { files: new NodeFileSystem(), directory };
    const guard = new StoreGuard(client, { kept });
    const refused = new AbortController();
    const timer = setInterval(() => guard.problem && refused.abort(), 5);
    await using forCaller = client.withToken(undefined);
    await forCaller.put("a", "", { signal: refused.signal }).then(
      () => askAuthRevision(client, undefined),
      (error: Error) => assert.ok(guard.problem, error),
    );
    clearInterval(timer);
    await guard.close();
    return guard.problem ?? "trusted";
  };
  assert.equal(await run({}), "trusted");
  assert.match(await run({ hasUsers: false, vouchedMillis: 20 }), /no users.*recover --accept/);
  assert.match(await run({ clusterId: 2n, revision: 3e13 }), /is cluster 2 instead of 1/);
  assert.match(await run({ revision: 49 }), /has gone back from revision 50/);
  assert.equal(store.count(kv.put), 1);
  assert.equal(await run({ revision: 7, vouchedMillis: 20 }), "trusted", "restored");
  assert.equal(await run({ revision: 8, vouchedMillis: 20 }), "trusted", "and remembered");
  assert.equal(await run({ clusterId: 3n, revision: 1, vouchedMillis: 30 }), "trusted");
  assert.match(await run({ vouchedMillis: 20 }), /is cluster 1 instead of 3/);
  assert.equal(await run({ isEtcd: true, clusterId: 4n }), "trusted");
  assert.match(await run({ isEtcd: true, hasUsers: false }), /delete .*known-store\.json and/);
  assert.equal(await run({ hasUsers: false, isOpenOnPurpose: true, vouchedMillis: 40 }), "trusted");
  assert.equal(await run({ hasUsers: false, clusterId: 5n, vouchedMillis: 0 }), "trusted", "wiped");
});
