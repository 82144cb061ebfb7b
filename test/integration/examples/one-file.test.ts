import assert from "node:assert/strict";
import { test } from "node:test";
import { Program } from "../../../examples/programs.ts";

test(
  "one aggregator with one file outlasts a broken file and a kill",
  { timeout: 300_000 },
  async () => {
    const output = await Program.example("one-file.ts", [], {}).output();
    assert.match(output, /with 2 each: carts_open\S* 6$/m);
    assert.match(output, /with 5 each: carts_open\S* 15$/m);
    assert.match(output, /^quorate_aggregator_rules_file_rejected 1$/m);
    assert.match(output, /^alone +0 +leader/m);
    assert.match(output, /^3 .* rules-file +- carts_open/m);
    assert.match(output, /^Checked: 1 member, .* 1 aggregator/m);
    assert.doesNotMatch(output, /Not checked|WARNING/);
  },
);
