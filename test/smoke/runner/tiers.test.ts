import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { chooseFiles, testFiles, tierOf, tiers } from "../../../.scripts/test/tiers.ts";
import { files } from "../../support/documents.ts";
import { inTurn } from "../../support/in-turn.ts";

const read = (path: string): string =>
  readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

test("the runner finds every test file", () => {
  const tests = files.filter((path) => /(\.spec|[._-]test)\.[cm]?[jt]sx?$/.test(path));
  assert.ok(tests.length > 400);
  assert.deepEqual(testFiles(), tests.toSorted());
});

test("npm test takes tiers and parts of paths", (t) => {
  t.mock.method(console, "error", () => undefined);
  const tiersOf = (...words: string[]): string =>
    [...new Set(chooseFiles(words, assert.fail).map(tierOf))].toSorted().join();
  assert.equal(tiersOf(), "logic,smoke");
  assert.equal(tiersOf("work", "nightly"), "nightly,work");
  assert.equal(tiersOf("packages/ctl"), "logic");
  assert.equal(tiersOf("interop", "packages/ctl"), "interop");
  assert.equal(tiersOf("./test/nightly/kill.test.ts"), "nightly");
  assert.throws(() => tiersOf("smoke", "packages/ctl"), /Cannot test "packages\/ctl"/);
});

test("every tier is run by .ci/run or by a workflow, and with all its cases at night", () => {
  const [ci = "", nightly = "", release = ""] = [
    ".ci/run",
    ".github/workflows/nightly.yml",
    ".github/workflows/release.yml",
  ].map(read);
  const commands = [
    ...tiers.slice(2).map((tier) => `test -- ${tier}`),
    "test",
    "scenario -- kubelet",
  ];
  for (const command of commands)
    assert.match(ci + nightly + release, new RegExp(`npm (run )?${command}$`, "m"));
  assert.match(nightly, /QUORATE_CASES=all \.ci\/run$/m);
});

test("the hosted workflow runs every part of .ci/run, and no step is outside the parts", () => {
  const ci = read(".ci/run");
  const parts = ci.match(/(?<=^part_)\w+(?=\(\))/gm) ?? [];
  assert.ok(read(".github/workflows/ci.yml").includes(`part: [${parts.join(", ")}]`));
  assert.doesNotMatch(ci.replaceAll(/^part_\w+\(\) \{$.*?^\}$/gms, ""), /^ *step /m);
});

test("inTurn gives every case its turn", () => {
  const cases = [..."abcde"];
  const turns = ["0", "1", "2", "all"].map((choice) => inTurn(cases, 2, choice).join(""));
  assert.deepEqual(turns, ["ab", "cd", "ea", "abcde"]);
  assert.throws(() => inTurn(cases, 1, "every"), /expected "all" or a whole number/);
});
