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
    const cwd = `${directory}.building`;
    await rm(cwd, { recursive: true, force: true });
    await run("git", ["clone", "--quiet", "--no-checkout", root, cwd]);
    await run("git", ["checkout", "--quiet", commit], { cwd });
    await run("npm", ["run", "build"], { cwd });
    await rename(cwd, directory);
  }
  return `${directory}/node_modules/.bin`;
}
