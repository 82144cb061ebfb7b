import { createHash } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { NodeFileSystem, NodeRandom } from "@quorate/platform";
import { type NodeDirectory, openNodeDirectory } from "@quorate/registry";
import type { AgentOptions } from "./options.ts";

/** Opens `--data-dir`; undefined without the flag. @throws If it is in use, or cannot be read. */
export async function openDataDirectory({
  dataDir,
  advertiseAddress,
}: AgentOptions): Promise<NodeDirectory | undefined> {
  if (dataDir === undefined) return undefined;
  return await openNodeDirectory(resolve(dataDir), {
    files: new NodeFileSystem(),
    random: new NodeRandom(),
    findPlace: async (path) => {
      // A clone boots with another id. Containers share it, but not the inode of a copied
      // directory.
      const boot = await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch(
        () => advertiseAddress,
      );
      const { dev, ino } = await stat(path, { bigint: true });
      return createHash("sha256").update(`${boot} ${dev} ${ino}`).digest("hex").slice(0, 32);
    },
  });
}
