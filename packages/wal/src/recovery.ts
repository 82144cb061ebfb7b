/**
 * Reads a log back after a restart, and repairs what a crash may have left:
 *
 * 1. Removes segments that were still in preparation.
 * 2. Reads all segments, oldest first, and replays their records.
 * 3. Removes a torn tail, which only the newest segment can have: each older one was durable to its
 *    end before its successor was renamed into place. Any other damage is corruption and refused.
 * 4. Makes everything it returns durable, so that the member can rely on it.
 */
import { FileSystemError, type FileSystem } from "@quorate/platform";
import {
  decodeSnapshotMark,
  RaftError,
  type Entry,
  type HardState,
  type SnapshotMark,
} from "@quorate/raft";
import {
  WalCorruptError,
  WalForeignFileError,
  WalMismatchError,
  WalMissingError,
} from "./errors.ts";
import type { WalEvent } from "./events.ts";
import { LogReplay, ReplayError } from "./log-replay.ts";
import { decodeAppend, PayloadError, type WalMetadata } from "./payloads.ts";
import { recordHeaderBytes, type ScannedRecord } from "./record.ts";
import { readSegment, type SegmentBytes } from "./segment-bytes.ts";
import {
  parseSegmentName,
  preparedSuffix,
  type OpenSegment,
  type SegmentFile,
} from "./segment-file.ts";
import { readSegmentHead, scanSegment, type SegmentScan } from "./segment-scan.ts";

/** The content of a log. */
export interface RecoveredLog {
  readonly metadata: WalMetadata;
  /** The newest hard state; undefined if none was ever written. */
  readonly hardState: HardState | undefined;
  /** The newest mark, installed or local; undefined for none. */
  readonly snapshot: SnapshotMark | undefined;
  /** The entries after the snapshot, contiguous. */
  readonly entries: readonly Entry[];
}

/** A log that was read, and the segment in which to continue. */
export interface RecoveredSegments {
  readonly log: RecoveredLog;
  readonly lastIndex: number;
  /** All segments, oldest first; the last one is `active`. */
  readonly segments: readonly SegmentFile[];
  readonly active: OpenSegment;
  /** Whether a sync mark says that the last record was durable. */
  readonly isWitnessed: boolean;
}

/**
 * Reads and repairs the log.
 *
 * @param expected - Whose log it must be. One of another cluster or member is refused.
 */
export async function recoverSegments(
  directory: string,
  expected: Partial<WalMetadata>,
  files: FileSystem,
  emit: (event: WalEvent) => void,
): Promise<RecoveredSegments> {
  const segments = await findSegments(directory, files, emit);
  const [oldest] = segments;
  const newest = segments.at(-1);
  if (oldest === undefined || newest === undefined) throw new WalMissingError(directory);
  const first = await readSegment(files, oldest.path);
  const { metadata, ...start } = readSegmentHead(oldest.path, first.bytes).head;
  checkMetadata(metadata, expected);
  const replay = new LogReplay(start);
  let previous: SegmentScan | undefined;
  for (const segment of segments) {
    const content = segment === oldest ? first : await readSegment(files, segment.path);
    checkHead(segment, content.bytes, metadata, previous, replay);
    previous = scan(segment, content, replay);
    if (segment !== newest) checkComplete(segment, previous);
    else {
      const entries = finish(segment, previous, replay);
      const active = await repair(directory, segment, content.bytes, previous, files, emit);
      const { hardState, snapshot, lastIndex } = replay;
      const log = { metadata, hardState, snapshot, entries };
      const isWitnessed = previous.end - previous.durableBytes <= recordHeaderBytes;
      return { log, lastIndex, segments, active, isWitnessed };
    }
  }
  throw new WalMissingError(directory);
}

/** Lists the segments, oldest first, and removes unfinished files. */
async function findSegments(
  directory: string,
  files: FileSystem,
  emit: (event: WalEvent) => void,
): Promise<readonly SegmentFile[]> {
  const names = await files.list(directory).catch((error: unknown) => {
    const isMissing = error instanceof FileSystemError && error.errno === "ENOENT";
    throw isMissing ? new WalMissingError(directory) : error;
  });
  const segments: SegmentFile[] = [];
  const leftovers: string[] = [];
  for (const name of names) {
    const path = `${directory}/${name}`;
    const parsed = parseSegmentName(name);
    if (parsed !== undefined) segments.push({ ...parsed, path });
    else if (name.endsWith(preparedSuffix)) leftovers.push(path);
    else throw new WalForeignFileError(path);
  }
  for (const path of leftovers) {
    await files.remove(path);
    emit({ kind: "leftover-removed", path });
  }
  // Listed names are sorted, and segment names sort by sequence.
  segments.forEach((segment, i) => {
    const expected = (segments[0]?.sequence ?? 0) + i;
    if (segment.sequence === expected) return;
    const problem = `it follows segment ${expected - 1}, segment ${expected} is missing`;
    throw new WalCorruptError({ path: segment.path, offset: 0, problem });
  });
  return segments;
}

function checkMetadata(actual: WalMetadata, expected: Partial<WalMetadata>): void {
  for (const field of ["clusterId", "memberId"] as const) {
    const wanted = expected[field];
    if (wanted !== undefined && wanted !== actual[field]) {
      throw new WalMismatchError(field, actual[field], wanted);
    }
  }
}

/** The head must match the file name, the log's owner and the end of the segment before. */
function checkHead(
  segment: SegmentFile,
  bytes: Uint8Array,
  metadata: WalMetadata,
  previous: SegmentScan | undefined,
  replay: LogReplay,
): void {
  const { path } = segment;
  const { head, record } = readSegmentHead(path, bytes);
  const fail = (
    problem: string,
    crcs: { expectedCrc?: number; actualCrc?: number } = {},
  ): never => {
    throw new WalCorruptError({ path, offset: 0, problem, ...crcs });
  };
  if (head.sequence !== segment.sequence || head.nextIndex !== segment.nextIndex) {
    fail("the head does not match the name");
  }
  if (
    head.metadata.clusterId !== metadata.clusterId ||
    head.metadata.memberId !== metadata.memberId
  ) {
    fail("it belongs to another member than the segments before");
  }
  if (previous === undefined) return;
  if (record.previousCrc !== previous.lastCrc) {
    const crcs = { expectedCrc: record.previousCrc, actualCrc: previous.lastCrc };
    fail("records at the end of the segment before are missing", crcs);
  }
  if (head.nextIndex !== replay.lastIndex + 1) {
    fail(`the head begins at ${head.nextIndex}, but the log ends at ${replay.lastIndex}`);
  }
}

function scan(segment: SegmentFile, content: SegmentBytes, replay: LogReplay): SegmentScan {
  const { path } = segment;
  const result = scanSegment(path, content, (record) => {
    try {
      replayRecord(record, replay);
    } catch (error) {
      throw toCorrupt(path, record, error);
    }
  });
  if (result.tail.kind === "corrupt") {
    throw new WalCorruptError({ path, offset: result.end, ...result.tail.problem });
  }
  return result;
}

function replayRecord(record: ScannedRecord, replay: LogReplay): void {
  switch (record.type) {
    case "append":
      // Copy the record, so that its entries do not keep the whole segment in memory.
      replay.append(decodeAppend(record.payload.slice()));
      return;
    case "local-snapshot":
      replay.markSnapshot(decodeSnapshotMark(record.payload));
      return;
    case "sync-mark":
    case "segment-head":
      return;
    default:
      throw new PayloadError(`unknown record type ${String(record.type)}`);
  }
}

/** A record that has the right checksum but makes no sense counts as corrupt too. */
export function toCorrupt(path: string, { offset }: ScannedRecord, error: unknown): unknown {
  const isKnown =
    error instanceof ReplayError || error instanceof PayloadError || error instanceof RaftError;
  if (!isKnown && !(error instanceof RangeError)) return error;
  return new WalCorruptError({ path, offset, problem: error.message }, error);
}

/** Refuses a segment with a torn tail, which only the newest segment may have. */
function checkComplete(segment: SegmentFile, scanned: SegmentScan): void {
  if (scanned.tail.kind !== "torn") return;
  const { problem } = scanned.tail;
  throw new WalCorruptError({ path: segment.path, offset: scanned.end, problem });
}

function finish(segment: SegmentFile, scanned: SegmentScan, replay: LogReplay): readonly Entry[] {
  try {
    return replay.finish();
  } catch (error) {
    if (!(error instanceof ReplayError)) throw error;
    const at = { path: segment.path, offset: scanned.end };
    throw new WalCorruptError({ ...at, problem: error.message }, error);
  }
}

/**
 * Removes a torn tail and makes everything that was read durable.
 *
 * A sync alone is not enough. If an earlier process exited because of a failed sync, the kernel may
 * still return the lost bytes from its cache, but consider them written. So bytes that no record
 * calls durable are written again before the sync.
 */
async function repair(
  directory: string,
  segment: SegmentFile,
  bytes: Uint8Array,
  scanned: SegmentScan,
  files: FileSystem,
  emit: (event: WalEvent) => void,
): Promise<OpenSegment> {
  const { end, tail, durableBytes } = scanned;
  const handle = await files.open(segment.path, "write");
  try {
    if (tail.kind === "torn") {
      const { path } = segment;
      emit({ kind: "tail-cut", path, offset: end, bytes: tail.bytes, problem: tail.problem });
      await handle.truncate(end);
      await handle.truncate(bytes.length);
    }
    if (durableBytes < end) handle.writeSync([bytes.subarray(durableBytes, end)], durableBytes);
    await handle.datasync();
    await files.syncDirectory(directory);
  } catch (error) {
    await handle.close();
    throw error;
  }
  return {
    ...segment,
    handle,
    salt: scanned.head.salt,
    sizeBytes: bytes.length,
    position: end,
    syncedBytes: end,
    lastCrc: scanned.lastCrc,
  };
}
