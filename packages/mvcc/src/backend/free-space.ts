/**
 * How much of a disk maintenance may take. A member ends when its log or its database cannot be
 * written, so a copy, a received snapshot or a backup must never take the last free bytes.
 */
import type { FileSystem } from "@quorate/platform";
import { DiskFullError } from "../errors.ts";

/** The most that is kept free for a member's own writes: two segments of the log. */
export const maxReserveBytes: number = 128 * 1024 * 1024;

/** What is taken on a disk, and for what. */
export interface SpaceClaim {
  /** What needs the space, worded to follow "Cannot": "defragment the database". */
  readonly action: string;
  /** A file or directory on the disk. */
  readonly path: string;
  /** Bytes that are still to be written. */
  readonly neededBytes: number;
  /** Bytes that must be free after that; no more than {@link maxReserveBytes} count. */
  readonly reserveBytes: number;
}

/**
 * Makes sure that a disk has room. One that does not tell its free space is taken to have enough.
 *
 * @throws {@link DiskFullError}
 */
export async function requireFreeSpace(
  files: Pick<FileSystem, "freeBytes">,
  { action, path, neededBytes, reserveBytes }: SpaceClaim,
): Promise<void> {
  const wantedBytes = neededBytes + Math.min(Math.ceil(reserveBytes), maxReserveBytes);
  const freeBytes = await files.freeBytes(path).catch(() => Number.POSITIVE_INFINITY);
  if (freeBytes >= wantedBytes) return;
  const problem = `the disk of "${path}" has ${freeBytes} free bytes, wanted ${wantedBytes}`;
  throw new DiskFullError(action, undefined, `${problem}; free some space`);
}
