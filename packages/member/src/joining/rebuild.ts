/**
 * A member whose data cannot be used any more starts again as a new, empty member. Its old data are
 * moved aside, never deleted, and only while a quorum of other members has a copy.
 */
import { dirname } from "node:path";
import { AlarmType } from "@quorate/api";
import { BackendDamagedError, BackendForeignFileError, StoreCorruptError } from "@quorate/mvcc";
import type { FileSystem } from "@quorate/platform";
import { toMemberId } from "@quorate/raft";
import { SnapshotCorruptError, WalCorruptError, WalForeignFileError } from "@quorate/wal";
import { StaleDirectoryError } from "../consensus/stale-data-check.ts";
import type { Member } from "../member.ts";
import type { ClusterDescription, DescribedMember } from "../peer-transport.ts";
import { readGeneration } from "../recovery/generation-file.ts";
import {
  DirectoryInUseError,
  MismatchedDataError,
  restoringName,
  StorageError,
} from "../storage.ts";

/**
 * Whether an error says that the data are damaged or too old, and not that the disk or a setting is
 * wrong.
 */
export function isUnusableData(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // A segment whose head is overwritten is damage; a stray file in the directory is not.
  if (error instanceof WalForeignFileError) return error.path.endsWith(".wal");
  return unusable.some((kind) => error instanceof kind) || isUnusableData(error.cause);
}

const unusable = [
  BackendDamagedError,
  // The start of the database is overwritten.
  BackendForeignFileError,
  MismatchedDataError,
  SnapshotCorruptError,
  StaleDirectoryError,
  StoreCorruptError,
  WalCorruptError,
];

/** Whether a majority has found this member's data wrong, and can do without its vote now. */
export function isRebuildDue(member: Member): boolean {
  if (!member.isOverruled || member.leader === undefined || member.isLeader) return false;
  const { voters } = member.status().configuration;
  const alarmed = member.state.alarms.list(AlarmType.CORRUPT).map(({ memberId }) => memberId);
  const healthy = voters.filter(
    (id) => !alarmed.includes(id) && member.connectedSince(toMemberId(id)) !== undefined,
  );
  return healthy.length > voters.length / 2;
}

/** The other member that has this one's address, as after `quoratectl member replace`. */
export function findSuccessor(
  { members }: ClusterDescription,
  ownId: bigint | undefined,
  peerUrls: readonly string[],
): DescribedMember | undefined {
  return members.find(
    (each) => each.id !== ownId && each.peerUrls.some((url) => peerUrls.includes(url)),
  );
}

/** A fault that returns after each rebuild must not fill the disk with copies. */
const copiesMax = 3;

/**
 * Checks that one more copy may be kept. Those from before the last recovery do not count.
 * @throws {@link StorageError}
 */
export async function checkRoomAside(files: FileSystem, dataDirectory: string): Promise<void> {
  const { generation } = await readGeneration(files, dataDirectory);
  const copies: string[] = [];
  for (const name of (await files.list(dataDirectory)).filter((each) => /^old-\d+$/.test(each))) {
    const old = await readGeneration(files, dataDirectory, name).catch(() => ({ generation }));
    if (old.generation >= generation) copies.push(name);
  }
  if (copies.length < copiesMax) return;
  throw new StorageError(
    `Cannot rebuild this member: "${dataDirectory}" already has ${copies.length} copies of ` +
      `earlier data (${copies.join(", ")}); check the disk and the memory, then move them away`,
  );
}

/**
 * Renames `member` to `old-SECONDS` in the data directory, and a separate log to
 * `WAL-DIR.old-SECONDS`.
 *
 * @returns The new path of `member`.
 * @throws {@link DirectoryInUseError}
 */
export async function moveDataAside(
  files: FileSystem,
  place: { readonly dataDirectory: string; readonly walDirectory: string | undefined },
  wallMillis: number,
): Promise<string> {
  const { dataDirectory, walDirectory } = place;
  let seconds = Math.floor(wallMillis / 1_000);
  while ((await files.stat(`${dataDirectory}/old-${seconds}`)) !== undefined) seconds += 1;
  const lock = await files.lock(`${dataDirectory}/member/lock`);
  if (lock === undefined) throw new DirectoryInUseError("data-dir", dataDirectory);
  try {
    // Remove what a finished restore left after a crash. Without `member`, it would look like an
    // unfinished one.
    await files.removeDirectory(`${dataDirectory}/${restoringName}`);
    await files.syncDirectory(dataDirectory);
    // The log goes first. After a crash the database alone is unusable, and follows at the next
    // start.
    if (walDirectory !== undefined && (await files.stat(walDirectory)) !== undefined) {
      await files.rename(walDirectory, `${walDirectory}.old-${seconds}`);
      await files.syncDirectory(dirname(walDirectory));
    }
    await files.rename(`${dataDirectory}/member`, `${dataDirectory}/old-${seconds}`);
    await files.syncDirectory(dataDirectory);
  } finally {
    await lock.release();
  }
  return `${dataDirectory}/old-${seconds}`;
}
