import assert from "node:assert/strict";
import { test } from "node:test";
import type { Given } from "./aggregate/harness.ts";
import { playDay } from "./companion-day.ts";
import { Replicas } from "./replicas.ts";

test("after the first placement, a queued companion is sent by the owner of its total", () =>
  playDay("first placement", 1));

test("a total takes what its receiver has no room for, or what a flag keeps from companions", async () => {
  for (const [hasRoom, flags, series, counts] of [
    [true, [], 2, { made: 1, refused: 0 }],
    [false, [], 1, { made: 1, refused: 1 }],
    [true, ["--no-companions"], 1, { made: 0, refused: 0 }],
  ] as const) {
    const world = new Replicas();
    await world.setRules("rules: [{ match: x_total, without: [pod], interval: 2s }]");
    const launch = { takesCompanions: true, hasRoom: async () => hasRoom, flags };
    const a = await world.start("a", launch);
    const b = await world.start("b", launch);
    for (let second = 0; second < 34; second++) {
      const at = Math.floor(a.clock.wallMillis() / 1_000);
      const pods = second > 8 && second < 18 ? ["a"] : ["a", "b"];
      const value = Math.max(0, Math.min(second, 24) - 4);
      await world.settle(a.write(pods.map((pod): Given => [`x_total{pod="${pod}"}`, at, value])));
      await world.wait(1);
    }
    const lasts = [...world.received.values()].map((points) =>
      Math.max(...[...points.values()].filter(Number.isFinite)),
    );
    assert.deepEqual([lasts.length, lasts.reduce((sum, each) => sum + each)], [series, 2 * 20]);
    for (const { replica } of [a, b]) assert.deepEqual(replica.log?.state.companions, counts);
  }
});
