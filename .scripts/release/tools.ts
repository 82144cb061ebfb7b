// What the parts of a release share: their places and names, and how they write files and run
// programs.
import { spawnSync, type SpawnSyncOptions } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import rootManifest from "../../package.json" with { type: "json" };

export const root = join(import.meta.dirname, "../..");
export const output = join(root, ".cache/release");
export const work = join(root, ".cache/release-work");
/** A fork may add its `repository`, which npm needs for the provenance. */
export const manifest: typeof rootManifest & { readonly repository?: unknown } = rootManifest;
/** Begins the names of files that fit only this system and processor. */
export const hostName = `quorate-${manifest.version}-${process.platform}-${process.arch}`;

/** Writes a file, and the folders that lead to it. */
export function write(path: string, content: string | Uint8Array, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode });
}

/**
 * Runs a program to its end, and throws if it fails. Its errors go to the terminal.
 *
 * @returns Its standard output.
 */
export function run(command: string, given: string[], options: SpawnSyncOptions = {}): string {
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

export function isInstalled(command: string): boolean {
  return spawnSync(command, ["--version"], { timeout: 60_000 }).status === 0;
}
