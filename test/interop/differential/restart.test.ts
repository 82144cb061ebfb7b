/** What a client finds after the only member was killed and started again. */
import { services } from "@quorate/api";
import { until } from "../../support/deadline.ts";
import { leaseIds, RandomRequests } from "./random-requests.ts";
import { compareStores, type Scenario } from "./scenario.ts";

const scenario = compareStores();
const { leaseGrant } = services.lease;

async function restart(s: Scenario): Promise<void> {
  await s.store.member.restart();
  await s.quietly(async () => {
    await until(120_000, "the member to answer", async () => {
      return (await s.range("a")).code === 0 ? true : undefined;
    });
  });
}

scenario("Random requests go on as if nothing had happened", async (s) => {
  const draw = RandomRequests.of(s, 700);
  let newest = 0;
  for (let restarts = 0; restarts < 3; restarts += 1) {
    for (let count = 0; count < 60; count += 1) newest = await draw.send(s, newest);
    await restart(s);
    await s.all();
    for (const id of leaseIds) await s.call(leaseGrant, { id, ttl: 600 });
  }
});

scenario("History, its compaction and leases that run out are still there", async (s) => {
  for (const value of ["1", "2"]) await s.put("a", value);
  await s.call(services.kv.compact, { revision: s.at(2), physical: true });
  await s.put("a", "3", { lease: await s.grant(3) });
  await restart(s);
  // Every answer has the store's revision, so none is compared while the lease may be running out.
  await s.quietly(async () => {
    await until(120_000, "the lease to run out", async () => {
      return (await s.range("a")).response?.count === 0 ? true : undefined;
    });
  });
  await s.range("a", { revision: s.at(1) });
  const watch = s.watch();
  await watch.created("a", { startRevision: s.at(2), prevKv: true });
  await watch.events(0n, 3);
  await watch.created("a", { startRevision: s.at(1), watchId: 5n });
  await watch.next();
});
