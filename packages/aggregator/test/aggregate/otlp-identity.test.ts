/**
 * Which OTLP points are one series, also while the log's version and the routers' release change.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readBatch } from "@quorate/samples";
import { fc } from "../../../../test/support/property.ts";
import { exportOf } from "../input/otlp-export.ts";
import { type Given, Harness } from "./harness.ts";

const rulesWith = (options = {}): string =>
  JSON.stringify({
    rules: [{ match: ["requests_total", "connections"], by: ["job"], interval: "1m", ...options }],
  });

/** The increase and the gauge in the last of four minutes, in which two resources take turns. */
function lastMinuteOf(resourceOf: (turn: number) => Record<string, string>, tenant = "") {
  const harness = new Harness(rulesWith());
  for (let turn = 0; turn < 24; turn++) {
    const seconds = 5 + 10 * turn;
    const input = exportOf(resourceOf(turn % 2), {
      seconds,
      value: seconds,
      version: `${turn % 2}`,
    });
    harness.ingest(readBatch(input), { tenant, receivedMillis: 1_000 * seconds, canRepeat: true });
  }
  const results = harness.close(240);
  const at = (name: string, seconds: number) =>
    Number(results[`${tenant} ${name}{job=shop} @${seconds}`.trim()]);
  return [at("requests_total", 240) - at("requests_total", 180), at("connections", 240)];
}

test("with an instance id, collectors' attributes and the scope's version make no other series", () => {
  for (const tenant of ["", "a"])
    assert.deepEqual(
      lastMinuteOf((turn) => ({ "service.instance.id": "7", "host.name": `${turn}` }), tenant),
      [60, 50],
    );
  assert.deepEqual(
    lastMinuteOf((turn) => ({ "service.instance.id": `${turn}` })),
    [120, 100],
  );
});

test("without an instance id, any attribute tells processes apart", () => {
  for (const id of [{}, { "service.instance.id": "" }])
    assert.deepEqual(
      lastMinuteOf((turn) => ({ ...id, pod: `${turn}` })),
      [120, 100],
    );
});

/** An export of a young pod. A router of 0.4.0 does not say that it has an instance id. */
function samplesOf(turn: number, collector: number, hasInstance: boolean): readonly Given[] {
  const seconds = 5 + 10 * turn;
  const notes = { stream: Buffer.alloc(16, collector), hasInstance };
  return [
    [
      'requests_total{instance="7",job="shop"}',
      seconds,
      seconds,
      { ...notes, kind: "counter", startMillis: 1 },
    ],
    ['connections{instance="7",job="shop"}', seconds, 50, { ...notes, kind: "gauge" }],
  ];
}

const turnsOf = <T>(turn: fc.Arbitrary<T>) => fc.array(turn, { minLength: 24, maxLength: 24 });

test("no mix of routers and restarts changes the results of a stored series", async () => {
  const turns = turnsOf(fc.tuple(fc.boolean(), fc.boolean()));
  await fc.assert(
    fc.property(turns, fc.constantFrom({}, { dedupInterval: "10s" }), (drawn, options) => {
      const mixed = new Harness(rulesWith(options));
      const plain = new Harness(rulesWith(options));
      for (const [turn, [isNewRouter, restarts]] of drawn.entries()) {
        mixed.add(samplesOf(turn, turn > 0 && isNewRouter ? turn : 0, isNewRouter));
        plain.add(samplesOf(turn, 0, false));
        if (restarts) mixed.restart();
        assert.deepEqual(mixed.close(10 * turn), plain.close(10 * turn));
      }
    }),
    { numRuns: 20 },
  );
});
