import type { FileHandle, FileSystem, OpenMode } from "@quorate/platform";

/** Opens a file for the time that `use` takes. */
export async function withFile<Result>(
  files: FileSystem,
  path: string,
  mode: OpenMode,
  use: (handle: FileHandle) => Promise<Result>,
): Promise<Result> {
  const handle = await files.open(path, mode);
  try {
    return await use(handle);
  } finally {
    await handle.close();
  }
}

/**
 * Fills `target` from `position` on.
 * @returns The number of bytes, which is less only where the file ends.
 */
export async function readInto(
  handle: FileHandle,
  target: Uint8Array,
  position: number,
): Promise<number> {
  let filled = 0;
  for (let count = 1; filled < target.length && count > 0; filled += count)
    count = await handle.read(target.subarray(filled), position + filled);
  return filled;
}
