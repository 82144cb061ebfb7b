import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

test("what V8 compiled for a member that serves is used by the next start, unless it is damaged", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-bundle-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const bundle = join(folder, "quorate.cjs");
  copyFileSync(join(import.meta.dirname, "../../dist/bundle/quorate.cjs"), bundle);
  const runner = createRequire(import.meta.url).resolve("../../bin/run-bundle.js");
  let env = {};
  const node = (...given: string[]): string =>
    execFileSync(process.execPath, given, {
      encoding: "utf8",
      stdio: "pipe",
      timeout: 120_000,
      env,
    });
  // V8 looks at what was kept only in a process that has not run the script.
  const start = `
    const run = require(${JSON.stringify(runner)}).runBundle(${JSON.stringify(bundle)});
    console.log(run.isCompiledAnew ? "compiled" : "reused");
    void new Error().stack;
    process.exit();`;
  assert.equal(node("-e", start), "compiled\n");
  // The build does not follow the settings of the user's own member.
  env = { ETCD_WAL_DIR: join(folder, "wal"), QUORATE_LOG_OUTPUTS: join(folder, "log") };
  node(join(import.meta.dirname, "../../../../.scripts/exercise.mjs"), bundle);
  env = {};
  const [name = "", ...others] = readdirSync(folder).filter((each) => each !== "quorate.cjs");
  assert.deepEqual(others, []);
  assert.equal(node("-e", start), "reused\n");
  const cache = join(folder, name);
  writeFileSync(cache.replace(/cache$/, "json"), '["cut');
  for (const damaged of [readFileSync(cache).fill(0, 4_096, 8_192), ""]) {
    writeFileSync(cache, damaged);
    assert.equal(node("-e", start), "compiled\n");
  }
});
