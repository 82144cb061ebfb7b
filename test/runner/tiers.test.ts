import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { filesBelow, tierOf, tiers } from "../../.scripts/test/tiers.mjs";
import { inTurn } from "../support/in-turn.ts";

const read = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

test("every test file is in a tier", () => {
  const tests = filesBelow().filter((path) => /(\.spec|[._-]test)\.[cm]?[jt]sx?$/.test(path));
  assert.ok(tests.length > 400);
  assert.deepEqual(
    tests.filter((path) => tierOf(path) === undefined),
    [],
    "see .scripts/test/tiers.mjs",
  );
  for (const path of [
    "test/new/a.test.ts",
    "packages/wal/src/a.test.ts",
    "packages/wal/test/a.test.js",
  ])
    assert.equal(tierOf(path), undefined, path);
});

test("every tier is run by .ci/run or by a workflow, and with all its cases at night", () => {
  const [ci = "", nightly = "", release = ""] = [
    ".ci/run",
    ".github/workflows/nightly.yml",
    ".github/workflows/release.yml",
  ].map(read);
  for (const { command } of Object.values(tiers))
    assert.match(ci + nightly + release, new RegExp(`${command}$`, "m"));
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
