import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { AggregationIndex, type AggregationVersion } from "../src/aggregation/aggregation-index.ts";
import { LabelMatcher } from "../src/aggregation/label-matcher.ts";
import { parseSelector, SeriesSelector } from "../src/aggregation/series-selector.ts";

function indexOf(selectors: readonly SeriesSelector[]): AggregationIndex {
  const versions = selectors.map((selector, at) => ({
    uuid: String(at),
    selector,
    fromMillis: 0,
    untilMillis: 1,
  }));
  return new AggregationIndex(versions as AggregationVersion[]);
}

const idsOf = (versions: readonly AggregationVersion[]) => versions.map(({ uuid }) => uuid);

test("the index finds what trying every rule finds, with the rules that list their names first", async () => {
  const atoms = [
    "a",
    "b",
    "ab",
    "😀",
    ".*",
    "a?",
    "b+",
    "[ab]",
    "|",
    "(a|b.*a)",
    "(ab|)",
    "(ab|ba)",
    "(ab){0,2}",
    "(?i:A)",
  ];
  const joined = (parts: readonly string[]) =>
    fc.string({ unit: fc.constantFrom(...parts), maxLength: 3 });
  const text = joined(["a", "b", "ab", "😀"]);
  const matcher = fc
    .tuple(
      fc.constantFrom("__name__", "x"),
      fc.constantFrom("=", "!=", "=~", "=~", "!~"),
      joined(atoms),
    )
    .map((parts) => new LabelMatcher(...parts));
  const selectors = fc.array(fc.array(matcher, { maxLength: 2 }), { minLength: 1, maxLength: 2 });
  await fc.assert(
    fc.property(fc.array(selectors), fc.array(fc.tuple(text, text)), (rules, series) => {
      const index = indexOf(rules.map((each) => new SeriesSelector(each)));
      const rank = ({ selector }: AggregationVersion) => Number(selector.names() === undefined);
      const all = index.versions.toSorted((one, other) => rank(one) - rank(other));
      for (const [name, value] of series) {
        const metric = { name, labels: value === "" ? [] : [{ name: "x", value }] };
        const admitting = all.filter(({ selector }) => selector.admitsName(name));
        assert.deepEqual(idsOf(index.candidates(name)), idsOf(admitting));
        const matching = all.filter(({ selector }) => selector.matches(metric));
        assert.deepEqual(idsOf(index.match(metric, 0)), idsOf(matching));
      }
    }),
    { numRuns: 300 },
  );
});

test("of a hundred rules, a series is tried against only the one that has its texts", (t) => {
  const metric = { name: "app_7_seconds_sum", labels: [{ name: "pod", value: "web-7-x" }] };
  const { mock } = t.mock.method(SeriesSelector.prototype, "matches");
  for (const form of [
    '{__name__=~"app_N_seconds_(sum|count)"}',
    '{__name__=~".*_N_.*"}',
    '{__name__=~"job_N_.+|app_N_.+"}',
    '{__name__=~"app_.+", pod=~"web-N-.+"}',
    'app_7_seconds_sum{pod="web-N-x"}',
  ]) {
    const texts = Array.from({ length: 100 }, (_, at) => form.replaceAll("N", String(at)));
    mock.resetCalls();
    assert.deepEqual(idsOf(indexOf(texts.map(parseSelector)).match(metric, 0)), ["7"], form);
    assert.equal(mock.callCount(), 1, form);
  }
});
