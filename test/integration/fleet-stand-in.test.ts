import { test } from "node:test";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { StandIn } from "../bench/fleet/stand-in.ts";

test("a stand-in registers its instances, and hears of changes in the services that it asks for", async (t) => {
  await using cluster = await ClusterProcesses.start(1, {
    heartbeatMillis: 10,
    electionMillis: 100,
  });
  const standIn = new StandIn(0, 1, { endpoints: cluster.endpoints });
  t.after(() => standIn.stop({ isOrderly: false }));
  const untilSo = (what: string, isSo: () => boolean) =>
    until(60_000, what, () => Promise.resolve(isSo() || undefined));
  await standIn.start();
  const { changes } = standIn.heard;
  await standIn.register();
  await untilSo("its instances", () => standIn.isCurrent(0));
  await untilSo("their changes", () => standIn.heard.changes >= changes + 10);
});
