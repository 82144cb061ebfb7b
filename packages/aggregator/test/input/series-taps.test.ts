import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { anyone, createRouter, guardOf, HttpListener } from "@quorate/http";
import { SimScheduler, SimTimers } from "../../../../test/support/sim/index.ts";
import { readBatch } from "@quorate/samples";
import { encodeMetadata, encodeSamples } from "../../../../test/support/traffic/write-request.ts";
import { SeriesTaps, type TapLimits } from "../../src/input/series-taps.ts";
import { MetricTypes } from "../../src/aggregate/matching/series-type.ts";

async function start(context: TestContext, limits: Partial<TapLimits> = {}) {
  const scheduler = new SimScheduler();
  const all = { callers: 2, seconds: 9, series: 9, unsentBytes: 1e6, ...limits };
  const taps = new SeriesTaps(new SimTimers(scheduler), all);
  const guard = guardOf({ listenHost: "127.0.0.1" });
  const listener = new HttpListener(createRouter([{ routes: [taps.route(anyone)] }], { guard }));
  const { port } = await listener.listen("127.0.0.1", 0);
  context.after(() => listener.close());
  const types = new MetricTypes();
  return {
    types,
    ask: (tenant = "", seconds = "1") =>
      fetch(`http://127.0.0.1:${port}/arrivals?seconds=${seconds}`, {
        headers: { "x-scope-orgid": tenant },
      }),
    offer: (bytes: Uint8Array, tenant = "") => {
      const batch = readBatch({ format: "prometheus-1", bytes, source: "", receivedMillis: 0 });
      taps.offer(tenant, batch, types);
    },
    finish: async (response: Response) => {
      await scheduler.advanceAndDrain(1_000);
      return (await response.text()).split("\n").slice(1, -1);
    },
  };
}

function samplesOf(...names: readonly string[]): Uint8Array {
  return encodeSamples(
    names.map((name) => ({
      labels: { __name__: name },
      atMillis: 0,
      value: name === "ended" ? "stale" : 1,
    })),
  );
}

test("/arrivals lists each non-stale series of the caller's tenant once, with known types", async (context) => {
  const { ask, offer, finish, types } = await start(context);
  offer(samplesOf("early"));
  types.learn("", { name: "keys_total", type: 2 });
  const own = await ask();
  const other = await ask("other");
  offer(samplesOf("keys_total", "up", "ended", "up"));
  offer(samplesOf("secret"), "other");
  offer(encodeMetadata({ up: "gauge" }));
  const expected = ["# STATED keys_total gauge", "keys_total", "# STATED", "up", "# TYPE up gauge"];
  assert.deepEqual(await finish(own), [...expected, "# EOF"]);
  assert.deepEqual(await finish(other), ["secret", "# EOF"]);
});

test("/arrivals rejects too many callers, and too long a period", async (context) => {
  const { ask, finish } = await start(context, { callers: 1 });
  assert.deepEqual([(await ask("", "10")).status, (await ask("a|b")).status], [400, 400]);
  const first = await ask();
  assert.equal((await ask()).status, 429);
  await finish(first);
});

test("/arrivals says when series are missing: past its limit, or for a slow caller", async (context) => {
  for (const [limits, expected] of [
    [{ series: 1 }, ["a", "# CUT there are more than 1"]],
    [{ unsentBytes: 1 }, ["a", "# CUT 1 came faster than they were read; listen longer"]],
  ] as const) {
    const { ask, offer, finish } = await start(context, limits);
    const response = await ask();
    offer(samplesOf("a", "b"));
    assert.deepEqual(await finish(response), expected);
  }
});
