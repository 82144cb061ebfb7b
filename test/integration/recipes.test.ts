/** What programs hold in the store through an outage that is longer than their leases (R2, R3). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "@quorate/client";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { Holders } from "../support/holders.ts";

const outageMillis = 8_000;
const ttlSeconds = 3;
const deadlineMillis = 300_000;

test("a dozen services are registered again after all members were away", async () => {
  await using cluster = await ClusterProcesses.start(3);
  await using holders = await Holders.start({
    ...{ name: "web", services: 12, ttlSeconds },
    connect: () => connect({ endpoints: cluster.endpoints }),
  });
  assert.equal(await holders.wrongAfter(deadlineMillis), "");
  await Promise.all(cluster.members.map((member) => member.kill()));
  await pause(outageMillis);
  await cluster.startAll();
  assert.equal(await holders.wrongAfter(deadlineMillis), "");
});
