/** What clients see of members that differ in their data or in their release. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { memberQuarantined, services } from "@quorate/api";
import { FrameKind } from "@quorate/member";
import type { MemberId } from "@quorate/raft";
import { SimCluster } from "../../member/test/support/sim-cluster.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { auth, maintenance, watch } = services;

test("a quarantined member ends its streams and serves only Status and HashKV (P8)", async () => {
  const corruptionCheck = { isInitial: false, periodMillis: 2_000, afterCompactionMillis: 0 };
  const cluster = await SimCluster.started(1, { corruptionCheck });
  const setting = new ServiceSetting(cluster, cluster.roles().follower);
  const open = setting.open(watch.watch);
  setting.member.state.store.backend.put("authUsers", "ann", Buffer.from("\n\x03ann"));
  await cluster.advance(4_000);
  assert.deepEqual(open.status, memberQuarantined);
  const served: string[] = [];
  for (const { kind, path } of setting.methods) {
    const call =
      kind === "bidi-stream" ? setting.open({ path }) : setting.call({ path }, Buffer.of());
    await cluster.advance(200);
    if (call.status === "ok") served.push(path);
    else assert.deepEqual(call.status, memberQuarantined, path);
  }
  assert.deepEqual(served, [maintenance.status.path, maintenance.hashKv.path]);
});

/** Releases from before reports send none, and respond to one with "not the leader". */
function playOlderRelease({ network }: SimCluster, older: MemberId): () => void {
  const join = network.join.bind(network);
  network.join = (memberId, handler) => {
    const transport = join(memberId, handler);
    const send: typeof transport.send = (to, kind, chunks) => {
      const [head = Buffer.of()] = chunks;
      if (kind === FrameKind.request && head[4] === 4) {
        if (memberId === older) return true;
        if (to === older) head[4] = 99;
      }
      return transport.send(to, kind, chunks);
    };
    return { ...transport, send };
  };
  return () => (network.join = join);
}

test("the first role waits until no member has an older release (M6)", async () => {
  const cluster = new SimCluster(1);
  const [first, , older] = cluster.nodes;
  assert.ok(first && older);
  const upgrade = playOlderRelease(cluster, older.id);
  await cluster.startAll();
  await cluster.advance(3_000);
  cluster.publishAll();
  await cluster.advance(1_000);
  const addRole = async (name: string) => {
    assert.ok(first.member);
    const setting = new ServiceSetting(cluster, first.member);
    const call = setting.call(auth.roleAdd, auth.roleAdd.encodeRequest({ name }));
    while (call.status === undefined) await cluster.advance(100);
    return call.status === "ok" ? "ok" : call.status.message;
  };
  assert.match(await addRole("web"), /member m33 runs an older release/);
  upgrade();
  await cluster.close();
  await cluster.whileTimePasses(Promise.all(cluster.nodes.slice(0, 2).map((node) => node.start())));
  await cluster.advance(5_000);
  assert.match(await addRole("web"), /member m33 cannot be reached/);
  await cluster.startAll();
  assert.equal(await addRole("web"), "ok");
});
