import assert from "node:assert/strict";
import { parseMetric, prometheusMetric } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { type Plan, predict } from "@quorate/planner";
import { SeriesRef } from "../../src/series/series-ref.ts";
import { Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const names = ["Zone", "__type__", "agg", "code", "exported_agg", "pod", "tier"];
const value = fc.constantFrom("gauge", "a", 'ü"\\', "x".repeat(200));
const rule = fc
  .record({
    filter: fc.constantFrom("name:requests*", "name:requests* code:a", "name:requests* pod:!a"),
    newName: fc.constantFrom("sum", "{{ .MetricName }}:sum"),
    by: fc.constantFrom("tags", "excludeBy"),
    labels: fc.subarray(names, { minLength: 1, maxLength: 2 }),
    aggregation: fc.constantFrom(["Sum"], ["Sum", "Max"]),
    before: fc.constantFrom([], [{ transformation: "Increase" }]),
    after: fc.constantFrom([], [], [{ rollup: { newName: "second", tags: ["code"] } }]),
  })
  .map(({ filter, by, labels, before, after, ...rollup }) => {
    const pipeline = [...before, { rollup: { ...rollup, [by]: labels } }, ...after];
    const tags = labels.includes("pod") ? [] : [{ name: "tier", value: "a" }];
    return { filter, tags, targets: [{ pipeline, storagePolicies: ["1m:40d"] }] };
  });
const aggregation = fc
  .record({
    match: fc.constantFrom(
      "requests",
      '{code!="a"}',
      '{__name__=~"r.*", pod=~"a|x+"} or {tier=""}',
    ),
    grouping: fc.constantFrom("by", "without"),
    labels: fc.subarray(names, { maxLength: 2 }),
    more: fc.constantFrom(
      {},
      { outputs: ["max", "quantiles(0.5)"] },
      { replicaLabel: "pod", labels: { tier: "a" } },
    ),
  })
  .map(({ match, grouping, labels, more }) => ({ match, [grouping]: labels, ...more }));
const values = fc.tuple(fc.constantFrom("requests", "requests_total"), ...names.map(() => value));
const options = { atMillis: 10_000, passesOriginals: false, latenessMillis: 15_000 };

fuzz(
  "a series gets the same outputs with warm caches as with cold ones, and as the planner predicts",
  {
    inputs: fc.tuple(
      fc.array(rule, { maxLength: 2 }),
      fc.array(aggregation, { maxLength: 2 }),
      fc.subarray(names),
      fc.array(values, { minLength: 30, maxLength: 30 }),
    ),
    runs: 100,
  },
  ([given, others, present, all]) => {
    const rollupRules = given.map((each, at) => ({ name: `rule ${at}`, ...each }));
    const rules = rulesOf(
      JSON.stringify({
        rollupRules,
        rules: others.map((each, at) => ({ name: `rule ${at}`, ...each })),
      }),
    );
    const shared = new Harness(rules);
    for (const [at, [name, ...chosen]] of all.entries()) {
      const labels = names.map((each, place) => ({ name: each, value: chosen[place] ?? "" }));
      const { id } = prometheusMetric([
        { name: "__name__", value: name },
        ...labels.filter((label) => present.includes(label.name)),
      ]);
      const tenant = at % 3 === 0 ? "shop" : "";
      assert.deepEqual(plansOf(shared, id, tenant), plansOf(new Harness(rules), id, tenant), id);
      const { results } = predict(new Map([["default", rules]]), parseMetric(id), options);
      const keysOf = (plans: readonly (Plan | undefined)[]) =>
        new Set(plans.map((plan) => plan?.key));
      assert.deepEqual(
        keysOf(results.map(({ plans }) => plans[0])),
        keysOf(plansOf(shared, id, tenant)),
      );
      // Forget all series, so that the ids of their labels are reused.
      if (at === 20) for (const _ of shared.aggregation.forget(Infinity));
    }
  },
);

function plansOf(harness: Harness, id: string, tenant: string): readonly Plan[] {
  harness.add([[id, 10, 1]], { tenant });
  const { table, bindings } = harness.aggregation;
  const row = table.index.find(SeriesRef.of(encodeLabels(parseMetric(id).labels), tenant));
  const binding = row < 0 ? undefined : bindings.get(table.states.ownerAt(row));
  return binding?.outputs.map(({ plan }) => plan) ?? [];
}
