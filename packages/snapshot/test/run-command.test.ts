import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { NodeTimers } from "@quorate/platform";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { until } from "../../../test/support/deadline.ts";
import { runCommand } from "../src/run-command.ts";

const directory = mkdtempSync(join(tmpdir(), "quorate-command-"));
after(() => rmSync(directory, { recursive: true }));
const { signal } = new AbortController();
const limits = { timeoutMillis: 600_000, timers: new NodeTimers(), signal };
const sleeper = `trap "" TERM; sleep 600 & echo $! > "$1.part"; mv "$1.part" "$1"; wait`;

test("runCommand passes a path with any characters unchanged", async () => {
  const path = join(directory, `a b;'c'"$(echo d)*`);
  const failure = await runCommand('echo "$1"; echo "$BACKUP_FILE" >&2; exit 3', path, limits);
  assert.deepEqual(failure, { problem: "it exited with status 3", output: `${path}\n${path}` });
  writeFileSync(path, "");
  assert.equal(await runCommand("rm", path, limits), undefined);
  assert.ok(!existsSync(path), "a program alone gets the path as its argument");
});

test("runCommand keeps the end of a long output", async () => {
  const failure = await runCommand("seq 100000; false", "", limits);
  assert.equal(failure?.output.length, 4_095);
  assert.match(failure.output, /\n100000$/);
});

test("runCommand ends all processes of a command at its deadline, even deaf ones", async () => {
  const scheduler = new SimScheduler();
  const path = join(directory, "pid");
  const running = runCommand(sleeper, path, { ...limits, timers: new SimTimers(scheduler) });
  await until(120_000, "the command to start", async () => existsSync(path) || undefined);
  await scheduler.advanceAndDrain(602_000);
  assert.equal((await running)?.problem, "it did not end within 600 s");
  await ended(path);
});

test("runCommand leaves no command behind when its process is killed", async () => {
  const path = join(directory, "orphan");
  const script = `import { NodeTimers } from "@quorate/platform";
    import { runCommand } from "${new URL("../src/run-command.ts", import.meta.url).href}";
    const limits = { timeoutMillis: 600_000, timers: new NodeTimers(), signal: new AbortController().signal };
    await runCommand(${JSON.stringify(sleeper)}, process.argv[1], limits);`;
  const member = spawn(process.execPath, ["--input-type=module", "-e", script, path]);
  await until(120_000, "the command to start", async () => existsSync(path) || undefined);
  member.kill("SIGKILL");
  await ended(path);
});

/** Waits until the process whose id is in a file has ended. */
async function ended(path: string): Promise<void> {
  const stat = `/proc/${readFileSync(path, "utf8").trim()}/stat`;
  const stateOf = (): string => {
    try {
      return readFileSync(stat, "utf8").split(" ")[2] ?? "";
    } catch {
      return "gone";
    }
  };
  await until(
    120_000,
    "its child to end",
    async () => ["gone", "Z"].includes(stateOf()) || undefined,
  );
}
