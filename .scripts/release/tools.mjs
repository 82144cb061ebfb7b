// What the parts of a release share: their places and names, and how they write files and run
// programs.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../", import.meta.url));
export const output = join(root, ".cache/release");
export const work = join(root, ".cache/release-work");
export const manifest = readJson(join(root, "package.json"));
/** Begins the names of files that fit only this system and processor. */
export const hostName = `quorate-${manifest.version}-${process.platform}-${process.arch}`;

/** @param {string} path */
export function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

/**
 * Writes a file, and the folders that lead to it.
 *
 * @param {string} path
 * @param {string | Uint8Array} content
 */
export function write(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode });
}

/**
 * Runs a program to its end, and throws if it fails. Its errors go to the terminal.
 *
 * @param {string} command
 * @param {string[]} given
 * @param {import("node:child_process").SpawnSyncOptions} [options]
 * @returns {string} Its standard output.
 */
export function run(command, given, options = {}) {
  const { status, signal, error, stdout } = spawnSync(command, given, {
    cwd: root,
    stdio: ["ignore", "pipe", "inherit"],
    timeout: 1_800_000,
    ...options,
  });
  if (status === 0) return String(stdout ?? "");
  const reason = error?.message ?? `it ended with ${status ?? signal}`;
  throw new Error(`Cannot run ${command} ${given.join(" ")}: ${reason}`);
}

/** @param {string} command */
export function isInstalled(command) {
  return spawnSync(command, ["--version"], { timeout: 60_000 }).status === 0;
}
