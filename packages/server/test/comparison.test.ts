/** What clients see of members that differ in their data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { memberQuarantined, services } from "@quorate/api";
import { SimCluster } from "../../member/test/support/sim-cluster.ts";
import { ServiceSetting } from "./support/service-setting.ts";

const { maintenance, watch } = services;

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
