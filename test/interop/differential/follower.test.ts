/** All that clients do at a follower, and what is left when the majority is gone. */
import assert from "node:assert/strict";
import { services } from "@quorate/api";
import { RpcClient } from "../../support/rpc/index.ts";
import { until } from "../../support/deadline.ts";
import { RandomRequests } from "./random-requests.ts";
import { range } from "./requests.ts";
import { compareStores, type Outcome } from "./scenario.ts";

const scenario = compareStores({ size: 3 });
const { kv, lease, maintenance } = services;
const { leaseGrant, leaseKeepAlive, leaseLeases, leaseRevoke } = lease;
const waitMillis = 120_000;

scenario("Random requests, and the same hash at every member", async (s) => {
  const draw = RandomRequests.of(s, 800);
  let newest = 0;
  for (let count = 0; count < 200; count += 1) newest = await draw.send(s, newest);
  const { hashKv } = maintenance;
  const request = Buffer.from(hashKv.encodeRequest({ revision: s.at(newest) }));
  const hashes = new Set<number>();
  for (const { endpoint } of s.store.cluster.members) {
    const rpc = new RpcClient(endpoint);
    // A member that has not yet applied the revision answers with an error.
    const hash = await until(waitMillis, "the revision at every member", async () => {
      const { messages } = await rpc.unary(hashKv.path, request).outcome;
      return messages[0] === undefined ? undefined : hashKv.decodeResponse(messages[0]).hash;
    });
    hashes.add(hash);
    rpc.close();
  }
  s.note("different hashes", hashes.size);
  assert.equal(hashes.size, 1);
});

scenario("Leases are renewed in order, listed, and end with their keys", async (s) => {
  const ids = [8_700_001n, 4_242n, -8_700_002n, 0n, 8_700_001n];
  for (const id of [8_700_001n, -8_700_002n]) await s.grant(600, id);
  const stream = s.stream(leaseKeepAlive);
  const renew = async (all: readonly bigint[]): Promise<void> => {
    for (const id of all) stream.send(leaseKeepAlive.encodeRequest({ id }));
    for (const _ of all) {
      s.note("renewal", leaseKeepAlive.decodeResponse((await stream.next()) ?? Buffer.of()));
    }
  };
  await renew(ids);
  const { leases } = s.succeeds(await s.quietly(async () => await s.call(leaseLeases, {})));
  s.note("leases", ids.filter((id) => leases.some((each) => each.id === id)).sort());
  await s.call(leaseRevoke, { id: 8_700_001n });
  await renew([8_700_001n]);
  stream.send(leaseKeepAlive.encodeRequest({ id: -8_700_002n }));
  stream.halfClose();
  await stream.next();
  s.note("end", [await stream.next(), await stream.end()]);
  const watch = s.watch();
  await watch.created("", { end: s.endOf("") });
  const short = await s.grant(1);
  for (const key of ["b", "a"]) await s.put(key, "1", { lease: short });
  await watch.events(0n, 4);
  await s.put("c", "1", { lease: short });
});

scenario("Without a majority: old reads alone; with it, watches go on", async (s) => {
  const { cluster, member } = s.store;
  const others = cluster.members.filter((each) => each !== member);
  const headers = { hasleader: "true" };
  await s.put("a", "1");
  const watching = s.watch({ headers });
  const patient = s.watch();
  for (const watch of [watching, patient]) await watch.created("a");
  await Promise.all(others.map((each) => each.kill()));
  const read = range(s.key("a"));
  await until(waitMillis, "the loss of the leader", async () => {
    const { code } = await s.quietly(async () => await s.call(kv.range, read, { headers }));
    return code === 0 ? undefined : true;
  });
  await s.call(kv.range, read, { headers });
  await s.call(leaseGrant, { ttl: 10 }, { headers });
  await watching.end();
  await s.range("a", { serializable: true });
  const { leader, errors } = s.succeeds(
    await s.quietly(async () => await s.call(maintenance.status, {})),
  );
  s.note("status", [leader, errors.includes("etcdserver: no leader")]);
  const ends = await s.quietly(async () => {
    const calls: readonly Promise<Outcome<unknown>>[] = [s.range("a"), s.put("a", "2")];
    return await Promise.all(calls);
  });
  // A write that times out has the text of the Go context in etcd 3.4, and no code.
  await s.only37("etcd 3.4 does not say what became of it", async () => {
    for (const { code, message } of ends) {
      assert.equal(code, 14, message);
      assert.match(message, /^etcdserver: (request timed out|no leader)/);
    }
  });
  await Promise.all(others.map((each) => each.start()));
  await s.quietly(async () => {
    await until(waitMillis, "a write", async () => {
      return (await s.put("a", "3")).code === 0 ? true : undefined;
    });
  });
  const { events } = await patient.nextQuietly();
  s.note("seen", events[0]?.type);
});
