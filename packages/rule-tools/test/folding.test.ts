import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AggregationDefinition,
  parseMetric,
  parseSelector,
  patternOfRoutes,
  routeOf,
  validateRules,
} from "@quorate/rules";
import type { PlacedExpression } from "../src/expressions/find-expressions.ts";
import { FamilyTypes } from "../src/family-types.ts";
import { Readers } from "../src/suggest/readers.ts";
import { SeriesTable } from "../src/suggest/series-table.ts";
import { suggestRules } from "../src/suggest/suggest.ts";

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

test("each route gets a rule, and each series is matched by exactly one", () => {
  const rules = rulesFor([placed(panel)]);
  assert.deepEqual(
    rules.map(({ tags, aggregate }) => `${tags[0]?.value} without ${aggregate.labels.join()}`),
    [
      "/users/:id without path,pod",
      "/a.b/:id without path,pod",
      "/users/:id/orders without path,pod",
      "undefined without pod",
    ],
  );
  const routesOf = (path: string): readonly (string | undefined)[] =>
    rules
      .filter(({ filter }) => parseSelector(filter).matches(parseMetric(`x_total{path="${path}"}`)))
      .map(({ tags }) => tags[0]?.value);
  for (const path of paths) assert.equal(routesOf(path).length, 1, path);
  for (const path of ["/users/me", "/axb/7"]) assert.deepEqual(routesOf(path), [undefined]);
  assert.deepEqual(routesOf("/users/:id"), ["/users/:id"]);
  assert.deepEqual(validateRules({ aggregationRules: rules }), []);
});

test("the rule of a route counts the first value of each id, and the rule of the rest does not", () => {
  const outputs = rulesFor([placed(panel)]).map(({ aggregate }) => aggregate.outputs[0]?.type);
  assert.deepEqual(outputs, ["total", "total", "total", "sum"]);
});

test("ULIDs and ids with a prefix are folded, and words are not", () => {
  const selector = parseSelector(`x{path=~${JSON.stringify(patternOfRoutes(["/a/:id/b"]))}}`);
  const foldingOf = (segment: string) => [
    routeOf(`/a/${segment}/b`),
    selector.matches(parseMetric(`x{path="/a/${segment}/b"}`)),
  ];
  for (const segment of [
    "01ARZ3NDEKTSV4RRFFQ69G5FAV",
    "user_01h455vb4pex5vsknk084sn02q",
    "cus_NffrFeUfNV2Hib",
    "cs_test_a1B2c3D4e5F6g7H8",
    "ORD-48151",
    "i-0123456789abcdef0",
    "job-123e4567-e89b-12d3-a456-426614174000",
  ])
    assert.deepEqual(foldingOf(segment), ["/a/:id/b", true], segment);
  for (const word of ["v2", "sha-256", "report-2026", "payment_authorizations", "get_oauth2token"])
    assert.deepEqual(foldingOf(word), [undefined, false], word);
});
