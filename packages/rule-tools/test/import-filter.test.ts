import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { parseFilter, prometheusMetric } from "@quorate/rules";
import { fc } from "../../../test/support/property.ts";
import { selectorsOf } from "../src/expressions/selectors.ts";
import { filterOfSelector, mergeFilters } from "../src/import/filter-of-selector.ts";
import { globOfRegExp } from "../src/import/glob-of-regexp.ts";

describe("filterOfSelector", () => {
  const cases: ReadonlyArray<readonly [selector: string, filter: string | undefined]> = [
    ["requests", "__name__:requests"],
    ['requests{code=~"5..", env!="dev"}', "__name__:requests code:5?? env:!dev"],
    ['{job=~"web|api"}', "job:{web,api}"],
    ['{job!~"web|api"}', "job:!{web,api}"],
    ['up{pod!=""}', "__name__:up pod:*"],
    ['up{pod=~".*"}', "__name__:up"],
    ['up{pod=""}', undefined],
    ['up{path="/a b"}', undefined],
    ['up{path="a*"}', undefined],
    ['up{address="a:1"}', undefined],
    ['up{job=~"a.*", job!="ab"}', undefined],
  ];
  for (const [selector, filter] of cases) {
    test(`${selector} becomes ${filter ?? "a problem"}`, () => {
      const result = filterOfSelector(selectorsOf(selector)?.[0]?.matchers ?? []);
      if (filter === undefined) assert.ok("problem" in result);
      else assert.deepEqual(result, { filter });
    });
  }
});

describe("globOfRegExp", () => {
  const cases: ReadonlyArray<readonly [expression: string, pattern: string | undefined]> = [
    ["web", "web"],
    ["^web$", "web"],
    ["(web|api)", "{web,api}"],
    ["web.*", "web*"],
    ["web.+", "web?*"],
    [".*web.*", "*web*"],
    ["web-[0-9]", "web-[0-9]"],
    ["[^a-c]\\d", "[!a-c][0-9]"],
    ["a\\.b", "a.b"],
    ["srv-(?:a|b).*", "srv-{a,b}*"],
    ["eu.*prod", "eu*prod"],
    // These would match other values.
    ["foo.*o", undefined],
    ["(a|ab)c", undefined],
    ["a*", undefined],
    ["a?", undefined],
    ["a{2}", undefined],
    ["a.*b.*c", undefined],
    ["web.*|api.*", undefined],
    ["[\\w]", undefined],
    ["(", undefined],
  ];
  for (const [expression, pattern] of cases) {
    test(`${expression} becomes ${pattern ?? "nothing"}`, () => {
      assert.equal(globOfRegExp(expression), pattern);
    });
  }

  test("gives a pattern that matches the same values, or none", () => {
    const piece = fc.constantFrom(
      "a",
      "b",
      "ab",
      ".",
      ".*",
      ".+",
      "[ab]",
      "[^a]",
      "(a|b)",
      "(ab|ba)",
      "|",
    );
    const value = fc.string({ unit: fc.constantFrom("a", "b", "c"), maxLength: 6 });
    let translated = 0;
    fc.assert(
      fc.property(
        fc.array(piece, { minLength: 1, maxLength: 5 }),
        fc.array(value),
        (pieces, values) => {
          const expression = pieces.join("");
          const pattern = globOfRegExp(expression);
          if (pattern === undefined) return;
          translated += 1;
          const filter = parseFilter(`tag:${pattern}`);
          for (const each of values.filter((text) => text !== "")) {
            const isMatch = new RegExp(`^(?:${expression})$`).test(each);
            const { tags } = prometheusMetric([{ name: "tag", value: each }]);
            assert.equal(filter.matches(tags), isMatch, `${expression} as ${pattern}: ${each}`);
          }
        },
      ),
      { numRuns: 5_000 },
    );
    assert.ok(translated > 1_000);
  });
});

describe("mergeFilters", () => {
  test("joins filters that differ in one value", () => {
    assert.equal(mergeFilters(["__name__:a job:x", "__name__:b job:x"]), "__name__:{a,b} job:x");
    assert.equal(mergeFilters(["__name__:a"]), "__name__:a");
    assert.equal(mergeFilters(["__name__:a job:x", "__name__:b job:y"]), undefined);
    assert.equal(mergeFilters(["__name__:a*", "__name__:b"]), undefined);
    assert.equal(mergeFilters(["__name__:a", "job:b"]), undefined);
  });
});
