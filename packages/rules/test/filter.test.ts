import assert from "node:assert/strict";
import { test } from "node:test";

import { FilterError, MetricError, parseFilter, parseM3Metric } from "@quorate/rules";

import { readLines } from "./support/testdata.ts";

interface PatternLine {
  readonly pattern: string;
  readonly value?: string;
  readonly matches?: boolean;
}

interface FilterLine {
  readonly filter: string;
  readonly id?: string;
  readonly matches?: boolean;
}

test("patterns fit what they fit in M3", () => {
  const lines = ["filters.jsonl", "filters-random.jsonl"].flatMap(readLines<PatternLine>);
  // A filter separates its parts by these two, so that no pattern in it can hold them.
  for (const { pattern, value = "", matches } of lines.filter((line) => !/[ :]/.test(line.pattern)))
    assert.equal(
      answerOf(() => parseFilter(`tag:${pattern}`).matches([{ name: "tag", value }])),
      matches,
      `${pattern} and "${value}"`,
    );
});

test("filters match the ids that they match in M3", () => {
  for (const { filter, id, matches } of readLines<FilterLine>("tagfilters.jsonl"))
    assert.equal(
      answerOf(() => {
        const parsed = parseFilter(filter);
        return id === undefined || parsed.matches(parseM3Metric(id).tags);
      }),
      matches,
      `${filter} and ${id}`,
    );
});

test("parseFilter says what is wrong, where, and what would be right", () => {
  const problems: Readonly<Record<string, string>> = {
    service: '1: "service" is no pair of a tag and a pattern; write as in "service:web"',
    "service:": '9: tag "service" has no pattern; write "service:*" for any value',
    ":web": '1: there is no tag before ":"; write as in "service:web"',
    "name:a  b:c,d:e":
      '14: there is a second ":"; write "?" in place of a ":" in a value, and a space between two pairs',
    "zone:a zone:b":
      '8: tag "zone" is there twice; name it once, with a pattern such as "{eu,us}" for several values',
    "zone:[z-a]": '6: range "z-a" runs backwards; write "a-z"',
    "zone:a[0-9x]":
      '7: "[0-9x]" begins with a range and ends in none; write ranges only, as in "[a-c0-9]", or "-" as the first character',
    "zone:{}": '6: "{}" is empty; write as in "{eu,us}"',
    "zone:{a,b*}": '6: "{" is not closed; write "}" behind it, before any *',
    "zone:a*b*c":
      '9: a second * is only allowed at the end; write one *, or two around plain text as in "*api*"',
    "zone:*a?*": '8: "?" has no meaning between two *; write plain text there, or leave out one *',
    "zone:!": '6: "!" stands alone; write as in "!web"',
  };
  for (const [filter, problem] of Object.entries(problems))
    assert.throws(() => parseFilter(filter), {
      name: "FilterError",
      message: `Cannot read filter "${filter}" at character ${problem}`,
    });
});

/** Returns undefined where a filter or an id is refused. */
function answerOf(matches: () => boolean): boolean | undefined {
  try {
    return matches();
  } catch (error) {
    if (error instanceof FilterError || error instanceof MetricError) return undefined;
    throw error;
  }
}
