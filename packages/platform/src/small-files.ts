import { dirname } from "node:path";
import type { FileSystem } from "./file-system.ts";

/** The text of a file; undefined if there is none. */
export async function readText(files: FileSystem, path: string): Promise<string | undefined> {
  const stat = await files.stat(path);
  if (stat === undefined) return undefined;
  const bytes = Buffer.alloc(stat.sizeBytes);
  const file = await files.open(path, "read");
  await file.read(bytes, 0).finally(() => file.close());
  return bytes.toString();
}

/** Replaces a file, durably and in one step. */
export async function replaceFile(files: FileSystem, path: string, text: string): Promise<void> {
  const file = await files.open(`${path}.tmp`, "create-or-truncate");
  try {
    file.writeSync([Buffer.from(text)], 0);
    await file.datasync();
  } finally {
    await file.close();
  }
  await files.rename(`${path}.tmp`, path);
  await files.syncDirectory(dirname(path));
}
