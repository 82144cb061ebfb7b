import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { EventLoopSampler } from "../src/event-loop-sampler.ts";
import { createMemberMetrics, MetricRegistry } from "../src/index.ts";
import { collectProcessMetrics } from "../src/process-metrics.ts";

/** Replaces the clocks of the event loop. */
function mockLoop({ mock }: TestContext) {
  const time = { millis: 0, idleTime: 0 };
  mock.timers.enable({ apis: ["setInterval"] });
  mock.method(performance, "now", () => time.millis);
  mock.getter(performance.nodeTiming, "idleTime", () => time.idleTime);
  return {
    /** Lets time pass, in which the loop works for a share of it. */
    run(millis: number, busyShare: number): void {
      for (let left = millis; left > 0; left -= 10) {
        time.millis += 10;
        time.idleTime += 10 * (1 - busyShare);
        mock.timers.tick(10);
      }
    },
    /** Makes the next timer late. */
    stall(millis: number): void {
      time.millis += millis;
    },
  };
}

async function valueOf({ prometheus }: MetricRegistry, name: string): Promise<number> {
  return Number(new RegExp(`^${name} (\\S+)$`, "m").exec(await prometheus.metrics())?.[1]);
}

test("the event loop's lag does not include the interval between samples", async (context) => {
  const loop = mockLoop(context);
  const registry = new MetricRegistry();
  collectProcessMetrics(registry);
  const lag = async () => (await valueOf(registry, "nodejs_eventloop_lag_p99_seconds")).toFixed(2);
  assert.equal(await lag(), "0.00");
  loop.run(2_000, 0);
  assert.equal(await lag(), "0.00");
  loop.stall(500);
  loop.run(500, 0);
  assert.equal(await lag(), "0.50");
  loop.run(500, 1);
  assert.equal(await lag(), "0.00");
});

test("the event loop is sampled twice a second while idle, and often under load", (context) => {
  const loop = mockLoop(context);
  let count = 0;
  new EventLoopSampler(20).onSample(() => (count += 1));
  for (const [busyShare, expected] of [
    [0.01, 2],
    [0.03, 50],
    [0, 2],
  ] as const) {
    loop.run(500, busyShare);
    count = 0;
    loop.run(1_000, busyShare);
    assert.equal(count, expected);
  }
});

test("idle time weighs as much in the event loop's delay as busy time", async (context) => {
  const loop = mockLoop(context);
  const { registry, close } = createMemberMetrics({ rpcMethods: [] });
  loop.run(10_000, 0);
  close();
  assert.equal(await valueOf(registry, "quorate_event_loop_delay_seconds_count"), 500);
  assert.equal(await valueOf(registry, "quorate_event_loop_delay_seconds_sum"), 0);
});
