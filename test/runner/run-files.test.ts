/**
 * No way of failing gets past the runner, and none costs the other files of a process their turn.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { resultOf, runFiles } from "../../.scripts/test/run-files.mjs";

const declarations = new URL("../../.scripts/test/declarations.mjs", import.meta.url);
// Each row has a file, how many of its tests pass, and its failure.
// prettier-ignore
const rows: readonly (readonly [string, number, RegExp?])[] = [
  ['globalThis.open = true; after(() => (globalThis.open = false)); describe("a", () => test("b", () => {}))', 1],
  ['test("earlier hooks have run", () => assert.equal(globalThis.open, false))', 1],
  ['describe("a", () => test("b", () => assert.fail("wrong")))', 0, /^a > b: .*wrong/],
  ['test("a", (t) => t.test("b", () => assert.fail("wrong")))', 0, /^a > b: .*wrong/],
  ['throw new Error("early")', 0, /^the file loads: .*early/],
  ['after(() => assert.fail("late")); test("a", () => {})', 1, /late/],
  ['test("a", () => process.exit(0))', 0, /ended with code 0/],
  ['test("a", { timeout: 10 }, () => new Promise((done) => setTimeout(done, 200)))', 0, /timed out/],
  ['test("a", () => void spawn("bin/quorate"))', 0, /move the test to a folder "integration"/],
  ['test("a", () => void setTimeout(() => assert.fail("afterwards"), 100))', 1, /after its end: .*afterwards/],
];

test("runFiles reports each file's own result", async (t) => {
  const bundles = mkdtempSync(join(tmpdir(), "quorate-runner-"));
  t.after(() => rmSync(bundles, { recursive: true }));
  mkdirSync(join(bundles, "packages/x/test"), { recursive: true });
  writeFileSync(join(bundles, "package.json"), '{ "type": "module" }');
  const head = `import assert from "node:assert"; import { spawn } from "node:child_process";
    import { after, describe, test } from "${declarations.href}";`;
  const results = rows.map(([text], at) => {
    writeFileSync(join(bundles, `packages/x/test/${at}.test.js`), head + text);
    return resultOf(`packages/x/test/${at}.test.ts`);
  });
  const settings = { options: [], env: {}, processes: 1, isMeasuring: false };
  await runFiles(results, { ...settings, bundles, onEvent: () => undefined });
  for (const [at, [text, passed, failure = /^$/]] of rows.entries()) {
    const result = results[at] ?? assert.fail();
    assert.equal(result.passed, passed, text);
    assert.match(
      result.failures.map(({ name, error }) => `${name}: ${error}`).join(),
      failure,
      text,
    );
  }
});
