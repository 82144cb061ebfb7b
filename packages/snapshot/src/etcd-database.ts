/**
 * Writes the state of a member as a database of etcd, from which etcd's tools restore a cluster.
 *
 * The file holds the state at one revision. Leases, users and the revision are taken in one turn.
 * The versions up to that revision are then read in slices, while the member goes on working and
 * compactions put off their removal. Otherwise this could happen:
 *
 *     slice 1       reads 2.0, put a
 *     compaction    removes 2.0 and 900.0, delete a
 *     slice 2       finds no 900.0, so a is alive in the file
 */
import { Writer, int64ExactSize, int64Size } from "@quorate/api";
import type { Member } from "@quorate/member";
import { mainOf } from "@quorate/mvcc";
import { type FileHandle, nextTurn, type Timers } from "@quorate/platform";
import type { StateMachine } from "@quorate/state-machine";
import { BoltWriter } from "./bolt-writer.ts";

/** What a snapshot is taken of. */
export type SnapshotSource = Pick<Member, "state" | "term" | "isRestoring">;

/** How a snapshot is written. */
export interface SnapshotWriteOptions {
  readonly timers: Timers;
  readonly signal: AbortSignal;
  /** Bytes of rows that are read in one turn of the event loop. @default 512 KiB */
  readonly sliceBytes?: number | undefined;
}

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
/** The schema of the file. etcd 3.7 has added nothing to it, and 3.6 refuses a later number. */
const storageVersion = "3.6.0";
const chunkBytes = 256 * 1024;

/**
 * See the head of the file.
 *
 * @returns The size of the file.
 * @throws {@link StateReplacedError}, the reason of the signal, errors of the file.
 */
export async function writeEtcdDatabase(
  source: SnapshotSource,
  file: FileHandle,
  { timers, signal, sliceBytes = 512 * 1024 }: SnapshotWriteOptions,
): Promise<number> {
  const { state } = source;
  const writer = new BoltWriter();
  // The first two pages are known last.
  let position = 2 * 4096;
  const flush = async (): Promise<void> => {
    const pages = writer.take();
    await writeAt(file, pages, position);
    position += pages.length;
  };
  if (source.isRestoring) throw new StateReplacedError();
  await state.store.holdVersions(async (isHeld) => {
    const check = (): void => {
      signal.throwIfAborted();
      if (!isHeld()) throw new StateReplacedError();
    };
    check();
    const revision = state.store.currentRevision;
    addSmallBuckets(source, writer);
    writer.bucket("key");
    let begin = addVersions(state, writer, { begin: "", revision, sliceBytes });
    while (begin !== undefined) {
      await flush();
      await nextTurn(timers);
      check();
      begin = addVersions(state, writer, { begin, revision, sliceBytes });
    }
  });
  const head = writer.finish();
  await flush();
  await writeAt(file, head, 0);
  return position;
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

/** Adds a slice of the versions up to a revision. @returns Where to go on; undefined at the end. */
function addVersions(
  { store }: StateMachine,
  writer: BoltWriter,
  slice: { readonly begin: string; readonly revision: number; readonly sliceBytes: number },
): string | undefined {
  let bytes = 0;
  let rest: string | undefined;
  store.backend.scan("key", { begin: slice.begin }, (key, row) => {
    if (mainOf(key) > slice.revision) return false;
    writer.add(Buffer.from(key, "latin1"), row);
    bytes += row.length + 64;
    if (bytes < slice.sliceBytes) return true;
    rest = `${key}\0`;
    return false;
  });
  return rest;
}

function addSmallBuckets({ state, term }: SnapshotSource, writer: BoltWriter): void {
  writer.bucket("lease");
  const leases = [...state.leases.records()].map(({ id, ttlSeconds }) => ({
    key: toBytes(BigInt.asUintN(64, id)),
    value: encodeLease(id, ttlSeconds),
  }));
  for (const { key, value } of leases.toSorted((a, b) => Buffer.compare(a.key, b.key))) {
    writer.add(key, value);
  }
  writer.bucket("meta");
  writer.add(Buffer.from("consistent_index"), toBytes(BigInt(state.appliedIndex)));
  const { compactRevision } = state.store;
  if (compactRevision > 0) {
    // That it is finished is not said: etcd removes what this member still had.
    const revision = Buffer.concat([
      toBytes(BigInt(compactRevision)),
      Buffer.from("_"),
      toBytes(0n),
    ]);
    writer.add(Buffer.from("scheduledCompactRev"), revision);
  }
  writer.add(Buffer.from("storageVersion"), Buffer.from(storageVersion));
  writer.add(Buffer.from("term"), toBytes(BigInt(term)));
  for (const name of emptyBuckets) writer.bucket(name);
  for (const name of authBuckets) {
    writer.bucket(name);
    state.store.backend.scan(name, { begin: "" }, (key, row) => {
      writer.add(Buffer.from(key, "latin1"), row);
      return true;
    });
  }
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
