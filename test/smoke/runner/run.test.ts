/** No way of failing gets past the runner. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runGroup } from "../../../.scripts/test/run.ts";

const head = `import assert from "node:assert"; import { spawn } from "node:child_process";
  import { after, describe, test } from "node:test";`;
const good = 'describe("good", () => test("b", () => {}))';
// Each row has a file that follows a good one, and the report of its failure.
// prettier-ignore
const rows: readonly (readonly [string, RegExp])[] = [
  ['describe("a", () => test("b", () => assert.fail("wrong")))', /1\.test\.mjs[^]*wrong/],
  ['test("a", (t) => t.test("b", () => assert.fail("wrong")))', /wrong/],
  ['throw new Error("early")', /early/],
  ['after(() => assert.fail("late")); test("a", () => {})', /late/],
  ['describe("a", () => { after(() => assert.fail("late")); test("b", () => {}); })', /late/],
  ['test("a", () => process.exit(0))', /ended with code 0/],
  ['test("a", () => process.kill(process.pid, "SIGKILL"))', /ended with SIGKILL/],
  ['test("a", { timeout: 10 }, () => new Promise((done) => setTimeout(done, 200)))', /timed out/],
  ['test("a", () => void spawn("bin/quorate"))', /move the test to a folder "integration"/],
  ['test("a", () => void setTimeout(() => assert.fail("afterwards"), 100))', /afterwards/],
];

async function run(texts: readonly string[], hangSeconds = 600): ReturnType<typeof runGroup> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-runner-"));
  const paths = texts.map((text, at) => {
    const path = join(folder.path, `${at}.test.mjs`);
    writeFileSync(path, head + text);
    return path;
  });
  const env = { NODE_COMPILE_CACHE: process.env["NODE_COMPILE_CACHE"] };
  return await runGroup(paths, { options: [], env, hangSeconds, isVerbose: false });
}

test("the runner counts the tests of all files in a process", async () => {
  const { passed, failed, skipped } = await run([good, good, 'test.skip("a")']);
  assert.deepEqual([passed, failed, skipped], [2, 0, 1]);
});

for (const [text, failure] of rows) {
  test(`the runner fails for ${text}`, async () => {
    const { failed, report } = await run([good, text]);
    assert.ok(failed > 0, report);
    assert.match(report, failure);
  });
}

test("the runner ends a process that hangs", async () => {
  const { failed, report } = await run(['test("a", () => void setInterval(() => {}, 10))'], 0.5);
  assert.ok(failed > 0);
  assert.match(report, /has hung for 0\.5 s/);
});
