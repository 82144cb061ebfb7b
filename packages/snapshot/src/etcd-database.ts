/**
 * Streams the state of a member as a database of etcd, from which etcd's tools restore a cluster.
 *
 * The rows come from one snapshot of the backend, in slices, while the member goes on working. They
 * are read twice, because the file begins with what is known last:
 *
 *     dry run    the sizes of the rows say how long the file is, and which page is its root
 *     stream     the two pages that say so, then all others as they are filled
 */
import { createHash } from "node:crypto";
import { Writer, int64ExactSize, int64Size } from "@quorate/api";
import { assert } from "@quorate/encoding";
import type { Member } from "@quorate/member";
import { keyFromBytes, metaKeys, type OpenSnapshot, type SnapshotRow } from "@quorate/mvcc";
import { type FileHandle, nextTurn, sleep, type Timers } from "@quorate/platform";
import { decodeLeaseRow, type OpenStateSnapshot } from "@quorate/state-machine";
import { BoltWriter, rowOf } from "./bolt-writer.ts";

/** What a snapshot is taken of. */
export type SnapshotSource = Pick<Member, "state" | "term" | "isRestoring">;

/** How a snapshot is written. */
export interface SnapshotWriteOptions {
  readonly timers: Timers;
  readonly signal: AbortSignal;
  /** Bytes of rows that are read in one turn of the event loop. @default 256 KiB */
  readonly sliceBytes?: number | undefined;
  /** Pause between two slices. @default until the next turn */
  readonly pauseMillis?: number | undefined;
}

/** The next bytes of a snapshot. */
export interface SnapshotChunk {
  /** The chunk's data, at most 256 KiB; borrowed until the chunk is sent. */
  readonly bytes: Uint8Array;
  /** Bytes of the database after these; the checksum does not count. */
  readonly remainingBytes: number;
  /** The version of the file's schema, such as `3.7.0`. */
  readonly storageVersion: string;
}

/** Sends a chunk, and resolves when it is ready for the next, or when the signal aborts. */
export type SendChunk = (chunk: SnapshotChunk, signal: AbortSignal) => Promise<void>;

/** The member got another state from its leader before the file was complete. */
export class StateReplacedError extends Error {
  override readonly name = "StateReplacedError";

  constructor() {
    super("Cannot write a snapshot: the member is installing a snapshot from its leader");
  }
}

/** Buckets whose rows are the same in etcd and Quorate. */
export const authBuckets = ["auth", "authRoles", "authUsers"] as const;
/** Buckets that etcd expects, and fills itself when a snapshot is restored. */
const emptyBuckets = ["alarm", "cluster", "members", "members_removed"] as const;
/** The storage version until the cluster has agreed on a version. */
const newestStorageVersion = "3.7.0";
const chunkBytes = 256 * 1024;

/**
 * Streams a snapshot as `etcdctl snapshot save` stores it: the database, then its SHA-256.
 *
 * @returns The size of the database.
 * @throws {@link StateReplacedError}, the reason of the signal, errors of the backend and of
 *   `send`.
 */
export async function streamEtcdSnapshot(
  source: SnapshotSource,
  options: SnapshotWriteOptions,
  send: SendChunk,
): Promise<number> {
  const hash = createHash("sha256");
  return streamDatabase(source, options, async (chunk, signal) => {
    hash.update(chunk.bytes);
    await send(chunk, signal);
    if (chunk.remainingBytes > 0) return;
    signal.throwIfAborted();
    await send({ ...chunk, bytes: hash.digest() }, signal);
  });
}

async function streamDatabase(
  source: SnapshotSource,
  { timers, signal: cancelled, sliceBytes = chunkBytes, pauseMillis }: SnapshotWriteOptions,
  send: SendChunk,
): Promise<number> {
  if (isRestoring(source)) throw new StateReplacedError();
  // As in etcd, a downgrade of the cluster lowers it: an etcd refuses a version later than its own.
  const storageVersion = source.state.clusterVersion ?? newestStorageVersion;
  const snapshot = await source.state.openSnapshot();
  const signal = AbortSignal.any([...(cancelled ? [cancelled] : []), snapshot.content.signal]);
  const pause = async (): Promise<void> => {
    await (pauseMillis === undefined ? nextTurn(timers) : sleep(timers, pauseMillis));
    signal.throwIfAborted();
  };
  try {
    const buckets = bucketsOf(snapshot, { term: source.term, storageVersion });
    const plan = new BoltWriter(true);
    for (const _ of addInSlices(plan, buckets, sliceBytes)) await pause();
    const head = plan.finish();
    let remainingBytes = plan.sizeBytes;
    const sendAll = async (pages: Uint8Array): Promise<void> => {
      for (let at = 0; at < pages.length; at += chunkBytes) {
        const bytes = pages.subarray(at, at + chunkBytes);
        remainingBytes -= bytes.length;
        signal.throwIfAborted();
        await send({ bytes, remainingBytes, storageVersion }, signal);
      }
    };
    await sendAll(head);
    const writer = new BoltWriter();
    for (const _ of addInSlices(writer, buckets, sliceBytes)) {
      await sendAll(writer.take());
      await pause();
    }
    assert(writer.finish().equals(head), "a snapshot has the pages of its dry run");
    await sendAll(writer.take());
    return plan.sizeBytes;
  } catch (error) {
    throw isRestoring(source) ? new StateReplacedError() : error;
  } finally {
    await snapshot.content.close();
  }
}

function isRestoring(source: SnapshotSource): boolean {
  return source.isRestoring;
}

/** Writes to a file, without blocking the event loop if the file can do that. */
export async function writeAt(
  file: FileHandle,
  bytes: Uint8Array,
  position: number,
): Promise<void> {
  if (file.write === undefined) file.writeSync([bytes], position);
  else await file.write(bytes, position);
}

/** The first `size` bytes of a file. Each chunk is the caller's to keep. */
export async function* chunksOf(file: FileHandle, size: number): AsyncGenerator<Uint8Array> {
  for (let position = 0; position < size;) {
    const chunk = Buffer.alloc(Math.min(chunkBytes, size - position));
    const count = await file.read(chunk, position);
    if (count === 0) throw new Error(`Cannot read a snapshot: it ends at ${position} of ${size}`);
    position += count;
    yield chunk.subarray(0, count);
  }
}

/** The rows of each bucket, to be read any number of times. */
type Buckets = Readonly<Record<string, () => Iterable<SnapshotRow>>>;

/** Adds all rows, and yields after each slice of them. */
function* addInSlices(writer: BoltWriter, buckets: Buckets, sliceBytes: number): Generator<void> {
  let bytes = 0;
  for (const [name, rows] of Object.entries(buckets)) {
    writer.bucket(name);
    for (const row of rows()) {
      writer.add(row);
      bytes += row.valueBytes + 64;
      if (bytes < sliceBytes) continue;
      bytes = 0;
      yield;
    }
  }
}

function bucketsOf(
  { content, index }: OpenStateSnapshot,
  { term, storageVersion }: { readonly term: number; readonly storageVersion: string },
): Buckets {
  const compactRevision = compactRevisionOf(content);
  const revision = Buffer.concat([toBytes(BigInt(compactRevision)), Buffer.from("_"), toBytes(0n)]);
  const meta = [
    rowOf("consistent_index", toBytes(BigInt(index))),
    // The compaction is not marked as finished, so etcd removes what this member still had.
    ...(compactRevision > 0 ? [rowOf("scheduledCompactRev", revision)] : []),
    rowOf("storageVersion", Buffer.from(storageVersion)),
    rowOf("term", toBytes(BigInt(term))),
  ];
  return {
    ...Object.fromEntries(emptyBuckets.map((name) => [name, () => []])),
    ...Object.fromEntries(authBuckets.map((name) => [name, () => content.rows(name)])),
    meta: () => meta,
    *lease() {
      for (const row of content.rows("lease")) {
        const { id, ttlSeconds } = decodeLeaseRow(row.key, row.value());
        yield rowOf(row.key, encodeLease(id, ttlSeconds));
      }
    },
    key: () => content.rows("key"),
  };
}

/** The revision of the last compaction; 0 for none. */
function compactRevisionOf(content: OpenSnapshot): number {
  for (const row of content.rows("meta")) {
    if (row.key === metaKeys.scheduledCompactRevision) return Number(keyFromBytes(row.value()));
  }
  return 0;
}

function toBytes(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

/** etcd's `leasepb.Lease`: 1 `ID`, 2 `TTL`. */
function encodeLease(id: bigint, ttlSeconds: number): Uint8Array {
  const writer = new Writer(2 + int64ExactSize(id) + int64Size(ttlSeconds));
  writer.byte(0x08);
  writer.varintExact(id);
  writer.byte(0x10);
  writer.varint(ttlSeconds);
  return writer.finish();
}
