import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const run = promisify(execFile);
const root = fileURLToPath(new URL("../../", import.meta.url));

/** Builds a commit of this repository once, and returns the directory of its programs. */
export async function buildRelease(commit: string): Promise<string> {
  const directory = `${root}.cache/releases/${commit}`;
  if (!existsSync(directory)) {
    // Test files run side by side, and several may build the same commit.
    const cwd = `${directory}.building-${process.pid}`;
    try {
      await run("git", ["clone", "--quiet", "--no-checkout", root, cwd]);
      await run("git", ["checkout", "--quiet", commit], { cwd });
      await run("npm", ["run", "build"], { cwd });
      if (!existsSync(directory)) await rename(cwd, directory);
    } finally {
      await rm(cwd, { recursive: true, force: true });
    }
  }
  return `${directory}/node_modules/.bin`;
}
