import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FamilyTypes,
  type PlacedExpression,
  Readers,
  SeriesTable,
  suggestRules,
} from "@quorate/rule-tools";
import { type AggregationDefinition, parseMetric } from "@quorate/rules";
import { checkRules } from "../src/advice/conflicts.ts";

const ids = Array.from({ length: 12 }, (_, at) => 10 + at);
const paths = [
  ...ids.flatMap((id) => [`/users/${id}`, `/users/${id}/orders`, `/a.b/0123456789abcdef${id}`]),
  ...["/users/me", "/users/:id", "/health", "/axb/7"],
];
const series = paths.flatMap((path) =>
  ["a", "b", "c"].map((pod) => parseMetric(`x_total{path="${path}",pod="${pod}"}`)),
);
const panel = "sum by (path) (rate(x_total[5m]))";

function placed(text: string): PlacedExpression {
  return { file: "f", line: 1, place: "", text };
}

function rulesFor(expressions: readonly PlacedExpression[]): readonly AggregationDefinition[] {
  const table = new SeriesTable();
  for (const each of series) table.add(each);
  const readers = new Readers(expressions);
  const { suggestions } = suggestRules(
    { table, types: new FamilyTypes(), readers, covered: new Map() },
    {
      intervalMillis: 60_000,
      scrapeIntervalMillis: 15_000,
      latenessMillis: 15_000,
      keptLabels: [],
      leastSaving: 5,
      aggregatesUnread: false,
    },
  );
  return suggestions.map(({ rule }) => rule);
}

test("suggestions and the check of conflicts agree on which readers prevent folding", () => {
  const all = new Map([["default", { aggregationRules: rulesFor([placed(panel)]) }]]);
  const record = { ...placed(panel), rule: { kind: "record", name: "r" } } as const;
  const cases: readonly (readonly [PlacedExpression, boolean])[] = [
    [placed(`topk(5, ${panel} * 60)`), true],
    [placed('sum(rate(x_total{path!="/health"}[5m]))'), true],
    [placed('sum(rate(x_total{path="/users/me"}[5m]))'), true],
    [placed(`${panel} / sum by (path) (rate(x_total[1h]))`), true],
    [placed('sum(rate(x_total{path="/users/11"}[5m]))'), false],
    [placed('sum(rate(x_total{path!="/users/11"}[5m]))'), false],
    [placed('sum(rate(x_total{path=~"/users/1.*"}[5m]))'), false],
    [placed('sum(rate(x_total{path="$path"}[5m]))'), false],
    [placed(`count(${panel})`), false],
    [placed(`${panel} > 5`), false],
    [placed(`${panel} / sum by (path) (rate(y_total[5m]))`), false],
    [record, false],
  ];
  for (const [reader, isFolded] of cases) {
    const rules = rulesFor([reader, placed(`sort(${panel})`)]);
    const hasRule = rules.some(({ tags }) => tags[0]?.value === "/users/:id");
    assert.equal(hasRule, isFolded, reader.text);
    assert.equal(checkRules(all, [reader]).conflicts.length === 0, isFolded, reader.text);
  }
});
