import assert from "node:assert/strict";
import { parseMetric, prometheusMetric } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import * as fc from "fast-check";
import { fuzz } from "../../../../test/support/fuzz.ts";
import { labelledType, type Plan, predict } from "@quorate/planner";
import { SeriesRef } from "../../src/series/series-ref.ts";
import { Harness } from "./harness.ts";
import { names, ruleFile, values } from "./random-rules.ts";
import { rulesOf } from "./rules-of.ts";

const options = { atMillis: 10_000, passesOriginals: false, latenessMillis: 15_000 };

fuzz(
  "a series gets the same outputs with warm caches as with cold ones, and as the planner predicts",
  {
    inputs: fc.tuple(
      ruleFile,
      fc.subarray(names),
      fc.array(values, { minLength: 30, maxLength: 30 }),
    ),
    runs: 30,
  },
  ([text, present, all]) => {
    const rules = rulesOf(text);
    const shared = new Harness(rules);
    for (const [at, [name, ...chosen]] of all.entries()) {
      const labels = names.map((each, place) => ({ name: each, value: chosen[place] ?? "" }));
      const { id } = prometheusMetric([
        { name: "__name__", value: name },
        ...labels.filter((label) => present.includes(label.name)),
      ]);
      const tenant = at % 3 === 0 ? "shop" : "";
      assert.deepEqual(plansOf(shared, id, tenant), plansOf(new Harness(rules), id, tenant), id);
      const metric = parseMetric(id);
      const type = labelledType(metric) ?? shared.aggregation.binder.types.typeOf(tenant, name);
      const { results } = predict(new Map([["default", rules]]), metric, options, type);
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
