import { open, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { reasonOf } from "@quorate/operations";
import { Failure } from "./failure.ts";

/**
 * Replaces a file atomically: writes a temporary file that only its owner can read, syncs it, and
 * renames it.
 *
 * @throws {@link Failure} for errors of the file system, and whatever `chunks` throws.
 */
export async function replaceFile(
  path: string,
  chunks: AsyncIterable<string | Uint8Array>,
): Promise<void> {
  // A rename would replace a device or a pipe.
  if ((await stat(path).catch(() => undefined))?.isFile() === false) {
    throw new Failure("io", `Cannot write "${path}": expected a regular file`);
  }
  const part = `${path}.${process.pid}.part`;
  try {
    await rm(part, { force: true });
    const file = await open(part, "wx", 0o600);
    try {
      for await (const chunk of chunks) await file.writeFile(chunk);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(part, path);
    const directory = await open(dirname(path));
    await directory.sync().finally(() => directory.close());
  } catch (error) {
    await rm(part, { force: true }).catch(() => undefined);
    const isOfFile = error instanceof Error && "syscall" in error;
    throw isOfFile ? new Failure("io", `Cannot write "${path}": ${reasonOf(error)}`, error) : error;
  }
}
