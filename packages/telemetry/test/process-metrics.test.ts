import assert from "node:assert/strict";
import { test } from "node:test";
import { Gauge } from "prom-client";
import { createMemberMetrics } from "../src/index.ts";
import { collectProcessMetrics } from "../src/process-metrics.ts";

test("the event loop's lag does not include the interval between samples", async () => {
  const { registry } = createMemberMetrics({ rpcMethods: [] });
  registry.prometheus.clear();
  collectProcessMetrics(registry);
  const gauge = registry.prometheus.getSingleMetric("nodejs_eventloop_lag_p99_seconds");
  assert.ok(gauge instanceof Gauge);
  for (const [measured, lag] of [
    [0.099, 0],
    [0.6, 0.5],
  ] as const) {
    gauge.set({}, measured);
    assert.equal((await gauge.get()).values[0]?.value, lag);
  }
  assert.match(await registry.prometheus.metrics(), /^nodejs_eventloop_lag_p99_seconds \d/m);
});
