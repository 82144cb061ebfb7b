/** Random rules, and label values for the series that they match. */
import * as fc from "fast-check";

export const names = ["Zone", "__type__", "agg", "code", "exported_agg", "pod", "tier"];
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
export const values = fc.tuple(
  fc.constantFrom("requests", "requests_total"),
  ...names.map(() => value),
);

/** The text of a rule file. */
export const ruleFile = fc
  .tuple(fc.array(rule, { maxLength: 2 }), fc.array(aggregation, { maxLength: 2 }))
  .map((lists) => {
    const [rollupRules, rules] = lists.map((list) =>
      list.map((each, at) => ({ name: `rule ${at}`, ...each })),
    );
    return JSON.stringify({ rollupRules, rules });
  });
