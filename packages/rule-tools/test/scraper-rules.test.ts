import assert from "node:assert/strict";
import { test } from "node:test";
import { findExpressions } from "../src/expressions/find-expressions.ts";
import { Readers } from "../src/suggest/readers.ts";

const rules = findExpressions(
  "rules.yml",
  `- { record: "job:orders:sum", expr: sum by (job) (orders) }
- { alert: Large, expr: 'count by (__name__) ({__name__=~".+"}) > 10000' }
- { alert: Odd, expr: "median_of(mails) x" }`,
);

function keptBy(readers: Readers): readonly string[] {
  return ["orders", "mails", "job:orders:sum"].filter(
    (name) => readers.of(name).length + readers.mentioning(name).length > 0,
  );
}

test("rules that only the scraper evaluates keep nothing but what they record", () => {
  const own = rules.map((each) => ({ ...each, isScraperOnly: true }));
  const readers = new Readers(own);
  assert.deepEqual(keptBy(readers), ["job:orders:sum"]);
  assert.deepEqual(readers.unreadable, []);
  assert.deepEqual(readers.delayCheck.rules, []);
  assert.deepEqual(keptBy(new Readers(own.map((each) => ({ ...each, setAside: true })))), []);
});

test("the same rule counts if the receiver evaluates it too", () => {
  const own = rules.map((each) => ({ ...each, isScraperOnly: true }));
  assert.deepEqual(keptBy(new Readers([...own, ...rules.slice(0, 1)])), [
    "orders",
    "job:orders:sum",
  ]);
});
