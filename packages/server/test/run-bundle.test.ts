import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

test("what V8 compiled for a member that serves is used by the next start", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-bundle-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const bundle = join(folder, "quorate.cjs");
  copyFileSync(join(import.meta.dirname, "../dist/bundle/quorate.cjs"), bundle);
  const runner = createRequire(import.meta.url).resolve("../bin/run-bundle.js");
  const node = (...given: string[]): string =>
    execFileSync(process.execPath, given, { encoding: "utf8", stdio: "pipe", timeout: 120_000 });
  // V8 looks at what was kept only in a process that has not run the script.
  const start = `
    const run = require(${JSON.stringify(runner)}).runBundle(${JSON.stringify(bundle)});
    console.log(run.isCompiledAnew ? "compiled" : "reused");
    process.exit();`;
  assert.equal(node("-e", start), "compiled\n");
  node(join(import.meta.dirname, "../../../.scripts/exercise.mjs"), bundle);
  assert.equal(node("-e", start), "reused\n");
});
