import { createHash } from "node:crypto";
import type { FileHandle } from "@quorate/platform";
import { BoltError, damaged, refusePacked } from "./bolt-reader.ts";
import { chunksOf } from "./etcd-database.ts";

const checksumBytes = 32;
/** The size of a database is a multiple of this. */
const sectorBytes = 512;

/** Whether a file of this size is a database without a checksum: a copy of `member/snap/db`. */
export function lacksChecksum(size: number): boolean {
  return size % sectorBytes === 0 && size > 0;
}

/** etcd's tools put a SHA-256 after the database. */
export async function checkSum(
  file: FileHandle,
  size: number,
  signal?: AbortSignal,
): Promise<void> {
  refusePacked(file);
  if (lacksChecksum(size))
    throw new BoltError(
      "it has no checksum; if it is a copy of member/snap/db, add --skip-hash-check",
    );
  if (size % sectorBytes !== checksumBytes) throw new BoltError("it is cut off, or no snapshot");
  const hash = createHash("sha256");
  for await (const chunk of chunksOf(file, size - checksumBytes)) {
    signal?.throwIfAborted();
    hash.update(chunk);
  }
  const checksum = Buffer.alloc(checksumBytes);
  await file.read(checksum, size - checksumBytes);
  if (!hash.digest().equals(checksum)) throw damaged("its checksum does not fit");
}
