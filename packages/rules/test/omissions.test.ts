import assert from "node:assert/strict";
import { test } from "node:test";

import { joinDocuments, mergeRules, parseRules } from "@quorate/rules";

function omissionsOf(text: string): readonly string[] {
  const { omissions = [] } = joinDocuments(parseRules(text));
  return omissions.map(({ line, severity, message }) => `${line} ${severity} ${message}`);
}

test("a rule with results must state its interval, in each document of a file", () => {
  const found = omissionsOf(`rules:
  - { match: a_total, interval: 1m }
  - { match: b_total }
---
rules:
  - { match: c, outputs: [] }
  - { match: d, outputs: [max] }
`);
  assert.equal(found.length, 2);
  assert.match(found[0] ?? "", /^3 error "interval" is missing: .*"interval: 15s"/);
  assert.match(found[1] ?? "", /^7 error "interval" is missing/);
});

test("a sum gets a hint if it names a metric whose name proves no type", () => {
  for (const [keys, name] of [
    ["match: sessions", "sessions"],
    ["match: threads_count", "threads_count"],
    ["match: [a_total, b]", "b"],
    ["match: sessions, type: gauge", undefined],
    ["match: sessions, outputs: [max, total]", undefined],
    ["match: sessions, over: samples", undefined],
    ["match: [a_total, b_bucket, b_sum]", undefined],
    ["match: [gc, gc_sum, gc_count]", undefined],
    [`match: '{job="api"}'`, undefined],
  ] as const) {
    const found = omissionsOf(`rules: [{ ${keys}, interval: 1m }]`).join("\n");
    if (name === undefined) assert.equal(found, "", keys);
    else assert.match(found, new RegExp(`^1 warning ${name} passes .*"type: gauge".*$`), keys);
  }
});

test("mergeRules adds the interval to a stored text that left it to the default", () => {
  const text = "rules:\n  # Ours.\n  - match: a_total\n    by: [job]\n";
  const [rules = {}] = parseRules(text);
  assert.equal(mergeRules(text, rules), `${text}    interval: 1m\n`);
});
