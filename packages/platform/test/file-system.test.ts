import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  linkSync,
  mkdtempSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { NodeFileSystem } from "../src/index.ts";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { describeFileSystem } from "../../../test/support/platform/index.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-files-"));
after(() => {
  rmSync(root, { recursive: true });
});

describeFileSystem("NodeFileSystem", () => {
  return { files: new NodeFileSystem(), directory: mkdtempSync(join(root, "case-")) };
});

describeFileSystem("SimFileSystem", () => {
  return { files: new SimFileSystem(), directory: "/" };
});

test("NodeFileSystem.makeDirectory gives up where none can be made", async () => {
  const files = new NodeFileSystem();
  const file = join(root, "file");
  writeFileSync(file, "");
  await assert.rejects(files.makeDirectory(file), { errno: "EEXIST" });
  await assert.rejects(files.makeDirectory(join(file, "a/b")), { errno: "ENOTDIR" });
  if (process.platform !== "linux") return;
  await assert.rejects(files.makeDirectory("/proc/none/a"), { errno: "ENOENT" });
});

test("NodeFileSystem.remove shrinks a file only once it has no name left", async () => {
  const files = new NodeFileSystem();
  const segment = join(root, "segment");
  const backup = join(root, "backup");
  writeFileSync(segment, "");
  truncateSync(segment, 20_000_000);
  linkSync(segment, backup);
  await files.remove(segment, true);
  assert.deepEqual([existsSync(segment), statSync(backup).size], [false, 20_000_000]);
  await files.remove(backup, true);
  assert.equal(existsSync(backup), false);
  await files.remove(backup, true);
});

/** Starts a process that locks the path, tells whether it could, and stays. */
async function startHolder(
  path: string,
  searchPath: string | undefined,
): Promise<{ readonly answer: string; readonly child: ChildProcess }> {
  const program = fileURLToPath(new URL("./programs/hold-lock.ts", import.meta.url));
  const child = spawn(process.execPath, [program, path], {
    stdio: ["pipe", "pipe", "inherit"],
    env: { ...process.env, PATH: searchPath },
  });
  const [answer] = (await once(createInterface(child.stdout), "line")) as [string];
  return { answer, child };
}

async function kill(child: ChildProcess): Promise<void> {
  const exited = once(child, "exit");
  child.kill("SIGKILL");
  await exited;
}

// Without a path no flock command is found, and a socket alone excludes.
for (const [means, searchPath] of [
  ["flock", process.env["PATH"]],
  ["a socket", "/nonexistent"],
] as const) {
  test(`NodeFileSystem.lock by ${means} excludes other processes until kill -9 (B25)`, async () => {
    const path = join(root, `lock by ${means}`);
    const { answer, child } = await startHolder(path, searchPath);
    assert.equal(answer, "locked");
    // One that is stopped still holds (B12).
    child.kill("SIGSTOP");
    assert.equal(await new NodeFileSystem().lock(path), undefined);
    await kill(child);
    const lock = await new NodeFileSystem().lock(path);
    assert.ok(lock !== undefined);
    await lock.release();
  });
}
