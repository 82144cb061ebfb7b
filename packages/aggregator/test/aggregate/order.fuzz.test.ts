import assert from "node:assert/strict";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { type Given, Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const aggregationRules = (window: string) => `
rules:
  - match: '{pod!=""}'
    by: []
    interval: ${window}
    outputs: [min, stddev, rate_sum, unique_samples, histogram_bucket, quantiles(0.5)]
  - { match: hits_total, by: [], outputs: [total, increase_prometheus], interval: 20s }
  - { match: '{pod!=""}', by: [], record: "\${name}:rate", over: rate(1m), interval: 20s }
  - { match: '{pod!=""}', by: [], record: "\${name}:once", replicaLabel: pod, interval: 20s }
  - { match: '{pod!=""}', record: "\${name}:capped", maxSeries: 2, interval: 20s }`;

const rules = (window: string) => `
rollupRules:
  - name: all
    filter: "pod:*"
    targets:
      - pipeline: [{ rollup: { newName: "{{ .MetricName }}:all", tags: [], aggregation: [Sum, Max, Count] } }]
        storagePolicies: [${window}:2d]
  - name: growth
    filter: "name:hits_total"
    targets:
      - pipeline: [{ transformation: Increase }, { rollup: { newName: most, tags: [], aggregation: [Max] } }]
        storagePolicies: [30s:2d]`;

const step = fc.record({
  seconds: fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 400 })),
  value: fc.oneof(
    { weight: 5, arbitrary: fc.nat(40) },
    fc.constantFrom<number | "stale">(NaN, Infinity, "stale"),
  ),
  place: fc.nat(1_000),
  isRepeated: fc.boolean(),
});
const series = fc.record({
  name: fc.constantFrom("hits_total", "load", "deltas"),
  steps: fc.array(step, { maxLength: 12 }),
});

fuzz(
  "results do not depend on sample order, repeated samples or restarts",
  {
    inputs: fc.tuple(fc.array(series, { maxLength: 5 }), fc.nat(60), fc.nat(4)),
    runs: 100,
  },
  ([all, restartAt, choice]) => {
    const samples = all.flatMap(({ name, steps }, pod) => {
      let seconds = 0;
      let total = 0;
      return steps.map(({ value, ...each }) => {
        const isCounter = name === "hits_total" && typeof value === "number" && value < Infinity;
        const notes = name === "deltas" ? ({ kind: "delta" } as const) : undefined;
        const given: Given = [
          `${name}{pod="${pod}"}`,
          (seconds += each.seconds),
          isCounter ? (total += value) : value,
          notes,
        ];
        return { ...each, given };
      });
    });
    // Add the aggregation rules to only one run in five, since they make it several times slower.
    const text = (window: string) => rules(window) + (choice === 3 ? aggregationRules(window) : "");
    const compiled = rulesOf(text("20s"), rulesOf(text("10s")), 120);
    const [inOrder, shuffled] = [0, 1].map(
      () => new Harness(compiled, { settlingMillis: 30_000 }),
    ) as [Harness, Harness];
    assert.deepEqual(inOrder.add(samples.map(({ given }) => given)), {});
    const arriving = [
      ...samples.toSorted((a, b) => a.place - b.place),
      ...samples.filter(({ isRepeated }) => isRepeated),
    ];
    for (const [index, { given }] of arriving.entries()) {
      // A sample that arrives while the snapshot is read is not in it. Add it again, as the journal
      // would.
      const add = () => shuffled.add([given]);
      if (index === restartAt) shuffled.restart(add);
      assert.deepEqual(add(), index < samples.length ? {} : { repeated: 1 });
    }
    assert.deepEqual(shuffled.close(6_000), inOrder.close(6_000));
  },
);
