import assert from "node:assert/strict";
import { test } from "node:test";
import { LabelMatcher } from "@quorate/rules";
import { fc } from "../../../test/support/property.ts";
import { fuzz } from "../../../test/support/fuzz.ts";
import { NameIndex } from "../src/expressions/name-index.ts";
import { admitsName, namesOf } from "../src/expressions/uses.ts";

const name = fc.string({ unit: fc.constantFrom("a", "b", "A", "_"), maxLength: 3 });
const pieces = ["a", "b", "ab", "_", ".*", ".+", "a?", "b*", "a{0}", "|", "(a|b)", "(a|b)?"];
const rare = ["(?i)", "(?i)a", "[ab]", "[(|]", "\\(", "(?:a|_)", "b(?i)?", "\\Qa|\\E"];
const pattern = fc.string({ unit: fc.constantFrom(...pieces, ...rare), maxLength: 4 });
const matcher = fc.oneof(
  name.map((value) => new LabelMatcher("__name__", "=", value)),
  pattern.map((value) => new LabelMatcher("__name__", "=~", value)),
  pattern.map((value) => new LabelMatcher("__name__", "!~", value)),
);
const selector = fc.record({ matchers: fc.array(matcher, { maxLength: 2 }) });

fuzz(
  "NameIndex finds what trying each selector finds",
  { inputs: fc.tuple(fc.array(selector), selector, name), runs: 500 },
  ([all, asked, metric]) => {
    const index = new NameIndex<number>();
    for (const [place, each] of all.entries()) index.add(each, place);
    const placesOf = (fits: (each: typeof asked) => boolean): number[] =>
      all.flatMap((each, place) => (fits(each) ? place : []));
    assert.deepEqual(
      index.admitting(metric).toSorted((one, other) => one - other),
      placesOf((each) => admitsName(each, metric)),
    );
    const meets = (each: typeof asked): boolean =>
      (namesOf(each) ?? namesOf(asked))?.some((n) => admitsName(each, n) && admitsName(asked, n)) ??
      true;
    assert.deepEqual(index.meeting(asked), placesOf(meets));
  },
);

test("NameIndex tries no pattern that begins otherwise", (context) => {
  const index = new NameIndex<number>();
  for (let app = 0; app < 100; app++)
    index.add({ matchers: [new LabelMatcher("__name__", "=~", `app${app}_(a|b)_.+`)] }, app);
  const matches = context.mock.method(LabelMatcher.prototype, "matches");
  assert.deepEqual(index.admitting("app7_a_total"), [7]);
  assert.equal(matches.mock.callCount(), 1);
});
