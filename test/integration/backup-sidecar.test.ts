/**
 * The two scripts by which the chart's members hand backups to their sidecar, without Kubernetes.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { NodeTimers } from "@quorate/platform";
import { runCommand } from "../../packages/snapshot/src/run-command.ts";
import { until } from "../support/deadline.ts";
import { chartDirectory } from "../support/manifests.ts";

const template = readFileSync(join(chartDirectory, "templates/_backups.tpl"), "utf8");
/**
 * The first copy hangs for as long as the test lasts. Later ones fail in a way that shows their
 * argument.
 */
const command =
  'if mkdir begun 2>/dev/null; then while [ -e begun ]; do sleep 1; done; fi; echo "$1"; exit 7';
const later = { problem: "it exited with status 7", output: "/backups/one.db" };

async function startHangingCopy(t: TestContext) {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-sidecar-"));
  const scriptOf = (pattern: RegExp) =>
    (pattern.exec(template)?.[1] ?? assert.fail(`no ${pattern}`)).replaceAll("/tmp", cwd);
  const startSidecar = () => {
    const script = scriptOf(/- \|\n((?: {6}.*\n)+)/);
    const sidecar = spawn("/bin/sh", ["-c", script, command], { cwd, stdio: "ignore" });
    t.after(() => sidecar.kill("SIGKILL"));
    return sidecar;
  };
  const limits = { timers: new NodeTimers(), timeoutMillis: 60_000 };
  const ask = (signal = t.signal) =>
    runCommand(scriptOf(/askSidecar" -}}\n(.*)/), later.output, { ...limits, signal });
  const sidecar = startSidecar();
  const deadline = new AbortController();
  t.after(() => rmSync(cwd, { recursive: true }));
  const first = ask(deadline.signal);
  await until(
    60_000,
    "the copy",
    async () => existsSync(join(cwd, "begun")) || pause(50, undefined),
  );
  return { sidecar, startSidecar, ask, first, deadline };
}

describe("the chart's sidecar", { concurrency: true }, () => {
  test("ends a copy that the member has given up, and makes the next", async (t) => {
    const { ask, first, deadline } = await startHangingCopy(t);
    deadline.abort();
    await first;
    assert.deepEqual(await ask(), later);
  });

  test("reports a copy that its restart has cut off, and makes the next", async (t) => {
    const { sidecar, startSidecar, ask, first } = await startHangingCopy(t);
    sidecar.kill("SIGKILL");
    startSidecar();
    assert.match((await first)?.output ?? "", /restarted during the copy/);
    assert.deepEqual(await ask(), later);
  });
});
