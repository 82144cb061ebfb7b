// Makes the etcd that benchmarks compare with: the newest, if Go is there to build it.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const folder = fileURLToPath(new URL("../test/bench/etcd", import.meta.url));
const binary = fileURLToPath(new URL("../.cache/etcd/3.7.1", import.meta.url));

/** @returns Where it is; undefined if it cannot be built here. */
export async function buildEtcd(): Promise<string | undefined> {
  if (existsSync(binary)) return binary;
  console.error("Building etcd 3.7.1, which takes minutes the first time ...");
  try {
    const env = { ...process.env, CGO_ENABLED: "0" };
    await promisify(execFile)("go", ["build", "-o", binary, "."], { cwd: folder, env });
    return binary;
  } catch (error) {
    const reason = error instanceof Error ? error.message.trim() : String(error);
    console.error(`Cannot build it, so the installed etcd is compared with: ${reason}`);
    return undefined;
  }
}
