/**
 * The payloads of records.
 *
 * ```
 *   segment head    version:u16 0:u16 salt:u32 sequence:u64 clusterId:u64 memberId:u64
 *                   nextIndex:u64, then two optional fields: hard state, snapshot mark
 *   append          three optional fields: installed snapshot mark, hard state, entries
 *   local snapshot  snapshot mark
 *   sync mark       nothing
 *   optional field  length:u32, that many bytes; length 0 for absent
 *   entries         count:u32, then for each length:u32 and that many bytes
 * ```
 *
 * One append is one record. If a crash tears it, all of it is lost, never only the hard state or
 * only the entries.
 */
import {
  FixedWidthReader,
  copiedBytes,
  FixedWidthWriter,
  joinChunks,
  type FixedWidthErrors,
} from "@quorate/encoding";
import {
  decodeEntry,
  decodeHardState,
  decodeSnapshotMark,
  encodeHardState,
  encodeSnapshotMark,
  entryHeadBytes,
  toLogIndex,
  toMemberId,
  writeEntry,
  type Entry,
  type HardState,
  type LogIndex,
  type MemberId,
  type SnapshotMark,
} from "@quorate/raft";

/** The member that a log belongs to; fixed when the log is created. */
export interface WalMetadata {
  readonly clusterId: bigint;
  readonly memberId: MemberId;
}

/** The start of each segment. With it, a segment can be read without the ones before it. */
export interface SegmentHead {
  readonly salt: number;
  /** Counts segments from 0. */
  readonly sequence: number;
  readonly metadata: WalMetadata;
  /** One above the last entry of the log when the segment was begun. */
  readonly nextIndex: LogIndex;
  readonly hardState: HardState | undefined;
  /** The newest snapshot mark. */
  readonly snapshot: SnapshotMark | undefined;
}

/** What one append makes durable, all or nothing. */
export interface WalAppend {
  /** A snapshot received from the leader; it replaces the whole log before `entries`. */
  readonly snapshot?: SnapshotMark | undefined;
  /**
   * Entries, ascending without gaps; an index at or below the last one replaces it and what
   * follows.
   */
  readonly entries: readonly Entry[];
  readonly hardState?: HardState | undefined;
}

/** The checksum of a record is right, but its payload cannot be decoded. */
export class PayloadError extends Error {
  override readonly name = "PayloadError";
}

/** The format this code writes; the only one it reads. */
export const formatVersion = 1;

/** Reads the format version, the first field of every head. @throws {@link PayloadError} */
export function decodeVersion(payload: Uint8Array): number {
  return new FixedWidthReader(payload, payloadErrors).u16();
}

/** Encodes the payload of a segment's first record. */
export function encodeSegmentHead(head: SegmentHead): Uint8Array {
  const writer = new FixedWidthWriter(256);
  writer.u16(formatVersion);
  writer.u16(0);
  writer.u32(head.salt);
  writer.safeInteger(head.sequence);
  writer.u64(head.metadata.clusterId);
  writer.u64(head.metadata.memberId);
  writer.safeInteger(head.nextIndex);
  writeField(writer, head.hardState === undefined ? nothing : encodeHardState(head.hardState));
  writeField(writer, head.snapshot === undefined ? nothing : encodeSnapshotMark(head.snapshot));
  return joinChunks(writer.finish());
}

/**
 * Decodes a segment head of this format version.
 *
 * @throws {@link PayloadError} or `RaftCodecError`
 */
export function decodeSegmentHead(payload: Uint8Array): SegmentHead {
  const reader = new FixedWidthReader(payload, payloadErrors);
  reader.u16();
  reader.u16();
  const salt = reader.u32();
  const sequence = reader.safeInteger();
  const clusterId = reader.u64();
  const memberId = toMemberId(reader.u64());
  const nextIndex = toLogIndex(reader.safeInteger());
  const hardState = readField(reader);
  const snapshot = readField(reader);
  reader.end();
  return {
    salt,
    sequence,
    metadata: { clusterId, memberId },
    nextIndex,
    hardState: hardState.length === 0 ? undefined : decodeHardState(hardState),
    snapshot: snapshot.length === 0 ? undefined : decodeSnapshotMark(snapshot),
  };
}

/** Encodes an append, in chunks. Long data is not copied. */
export function encodeAppend(append: WalAppend): readonly Uint8Array[] {
  const { entries } = append;
  let capacity = 128;
  for (const { data } of entries) capacity += 4 + entryHeadBytes + copiedBytes(data);
  const writer = new FixedWidthWriter(capacity);
  writeField(writer, append.snapshot === undefined ? nothing : encodeSnapshotMark(append.snapshot));
  writeField(writer, append.hardState === undefined ? nothing : encodeHardState(append.hardState));
  writer.u32(entries.length);
  for (const entry of entries) {
    writer.u32(entryHeadBytes + entry.data.length);
    writeEntry(writer, entry);
  }
  return writer.finish();
}

/**
 * Decodes an append; the data of its entries are views of `payload`.
 *
 * @throws {@link PayloadError} or `RaftCodecError`
 */
export function decodeAppend(payload: Uint8Array): WalAppend {
  const reader = new FixedWidthReader(payload, payloadErrors);
  const snapshot = readField(reader);
  const hardState = readField(reader);
  const count = reader.u32();
  const entries: Entry[] = [];
  for (let i = 0; i < count; i++) entries.push(decodeEntry(readField(reader)));
  reader.end();
  return {
    snapshot: snapshot.length === 0 ? undefined : decodeSnapshotMark(snapshot),
    entries,
    hardState: hardState.length === 0 ? undefined : decodeHardState(hardState),
  };
}

const payloadErrors: FixedWidthErrors = {
  truncated: (left, expected) => new PayloadError(`${left} bytes are left, expected ${expected}`),
  leftOver: (left) => new PayloadError(`${left} bytes are left over`),
  notSafe: (value) => new PayloadError(`${value} is above 2^53 - 1`),
};

function writeField(writer: FixedWidthWriter, bytes: Uint8Array): void {
  writer.u32(bytes.length);
  writer.bytes(bytes);
}

function readField(reader: FixedWidthReader): Uint8Array {
  return reader.bytes(reader.u32());
}

const nothing = new Uint8Array(0);
