/**
 * Copies keys, leases and users from a database of etcd into an empty backend.
 *
 * A copy of etcd's `member/snap/db` has no checksum, so each row is checked against everything that
 * the file says about it elsewhere.
 */
import { decodeRole, decodeUser, Reader } from "@quorate/api";
import {
  decodeStored,
  isTombstoneKey,
  isVersionKey,
  keyFromBytes,
  mainOf,
  metaKeys,
  subOf,
  type Backend,
  maxRowKeyBytes,
} from "@quorate/mvcc";
import { nextTurn, type Timers } from "@quorate/platform";
import { LeaseTable, maxLeaseTtlSeconds } from "@quorate/state-machine";
import { BoltError, damaged, type BoltReader, type BoltRow } from "./bolt-reader.ts";
import { authBuckets } from "./etcd-database.ts";

/** How a database is copied. */
export interface ImportOptions {
  /** How far the revision jumps ahead; 0: it goes on. @default 0 */
  readonly revisionBump?: number | undefined;
  /** Replaces a fixed bump: maps the snapshot's revision and log index to a higher revision. */
  readonly raise?: (revision: number, logIndex: number) => number;
  readonly signal?: AbortSignal;
  /** Called now and then with the number of versions that were copied. */
  readonly onProgress?: (versions: number) => void;
}

/** What a new data directory holds. */
export interface Restored {
  /** The revision at which the cluster goes on. */
  readonly revision: number;
  /** All versions of all keys. */
  readonly versions: number;
  readonly leases: number;
}

/** Bytes of rows that are copied in one turn of the event loop. */
const sliceBytes = 1024 * 1024;
const maxStagedBytes = 64 * 1024 * 1024;

/**
 * Copies an etcd database into a backend.
 *
 * @throws {@link BoltError}, the signal's reason, the backend's errors
 */
export async function importEtcdDatabase(
  source: BoltReader,
  backend: Backend,
  timers: Timers,
  { revisionBump = 0, raise, signal, onProgress }: ImportOptions,
): Promise<Restored> {
  const { compacted, logIndex } = readMeta(source);
  copyAuth(source, backend);
  const leases = copyLeases(source, backend);
  const check = new VersionCheck(compacted, leases);
  let versions = 0;
  let bytes = 0;
  for (const [key, row] of source.rows("key")) {
    const rowKey = key.toString("latin1");
    if (!check.take(rowKey, row)) continue;
    backend.put("key", rowKey, Uint8Array.from(row));
    versions += 1;
    bytes += row.length + 128;
    if (bytes < sliceBytes) continue;
    bytes = 0;
    backend.endUnit();
    if (backend.stagedBytes > maxStagedBytes) await backend.flush();
    onProgress?.(versions);
    await nextTurn(timers);
    signal?.throwIfAborted();
  }
  const saved = check.end();
  const revision = raise?.(saved, logIndex) ?? saved + revisionBump;
  if (revision >= Number.MAX_SAFE_INTEGER)
    throw new BoltError(`its revision would be ${revision}, expected less than 2^53`);
  const compactRevision = revision > saved ? revision : compacted;
  if (compactRevision > 0)
    backend.put("meta", metaKeys.scheduledCompactRevision, Buffer.from(String(compactRevision)));
  backend.endUnit();
  await backend.flush();
  return { revision, versions, leases: leases.size };
}

/** Checks the rows of bucket `key`, in their order. */
class VersionCheck {
  readonly #compacted: number;
  readonly #leases: LeaseTable;
  /** Live keys whose lease does not exist. */
  readonly #orphans = new Set<string>();
  #main: number;
  #sub = -1;

  constructor(compacted: number, leases: LeaseTable) {
    this.#compacted = compacted;
    this.#leases = leases;
    this.#main = Math.max(1, compacted);
  }

  /** @returns Whether the row is a version of a key. */
  take(rowKey: string, row: Buffer): boolean {
    if (!isVersionKey(rowKey)) throw damaged('a row of bucket "key" has no revision');
    const main = mainOf(rowKey);
    if (main > this.#compacted) this.#follow(main, subOf(rowKey));
    // `etcdutl snapshot restore --bump-revision` leaves an empty row at the new revision.
    else if (row.length === 0) return false;
    const { key, modRevision, createRevision, version, lease } = decode("key", row, decodeStored);
    const isValid = isTombstoneKey(rowKey)
      ? version === 0 && lease === 0n
      : modRevision === main && createRevision > 0 && createRevision <= main && version > 0;
    if (!isValid || key.length === 0) throw damaged(`a row of revision ${main} is invalid`);
    if (lease !== 0n && !this.#leases.has(lease)) this.#orphans.add(keyFromBytes(key));
    else if (this.#orphans.size > 0) this.#orphans.delete(keyFromBytes(key));
    return true;
  }

  /** @returns The last revision. */
  end(): number {
    if (this.#orphans.size === 0) return this.#main;
    throw damaged(`${this.#orphans.size} of its keys have a lease that does not exist`);
  }

  /** After the last compaction, history has no gaps. */
  #follow(main: number, sub: number): void {
    const isNext =
      sub === 0 ? main === this.#main + 1 : main === this.#main && sub === this.#sub + 1;
    if (!isNext) throw damaged(`versions are missing between revisions ${this.#main} and ${main}`);
    this.#main = main;
    this.#sub = sub;
  }
}

/**
 * Checks the storage version.
 *
 * @returns The revision of the last compaction, and the last entry that was applied; 0 for none.
 */
function readMeta(source: BoltReader): { readonly compacted: number; readonly logIndex: number } {
  let compacted = 0;
  let logIndex = 0;
  for (const [key, value] of source.rows("meta")) {
    const name = key.toString("latin1");
    if (name === "storageVersion") checkStorageVersion(value.toString("latin1"));
    if (name === "consistent_index" && value.length === 8)
      logIndex = Number(value.readBigUInt64BE());
    if (name !== "scheduledCompactRev" && name !== "finishedCompactRev") continue;
    if (!isVersionKey(value.toString("latin1"))) throw damaged(`"${name}" is no revision`);
    compacted = Math.max(compacted, Number(value.readBigInt64BE()));
  }
  return { compacted, logIndex };
}

function checkStorageVersion(version: string): void {
  if (version === "" || /^3\.[0-7]\.\d+$/.test(version)) return;
  const shown = JSON.stringify(version.slice(0, 20));
  throw new BoltError(`its storage version is ${shown}, expected 3.7 or older`);
}

function copyAuth(source: BoltReader, backend: Backend): void {
  for (const bucket of authBuckets) {
    for (const [key, row] of source.rows(bucket)) {
      if (!isAuthRow(bucket, [key, row])) throw invalidRow(bucket);
      if (key.length > maxRowKeyBytes)
        throw new BoltError(`the name of a user or role is longer than ${maxRowKeyBytes} bytes`);
      backend.put(bucket, key.toString("latin1"), Uint8Array.from(row));
    }
  }
}

function isAuthRow(bucket: (typeof authBuckets)[number], [key, row]: BoltRow): boolean {
  if (bucket === "authUsers") return key.equals(decode(bucket, row, decodeUser).name);
  if (bucket === "authRoles") return key.equals(decode(bucket, row, decodeRole).name);
  // A row that is not understood may be the one that turns authentication on.
  const name = key.toString("latin1");
  if (name === "authEnabled") return row.length === 1 && row.readUInt8() <= 1;
  return name === "authRevision" && row.length === 8;
}

function copyLeases(source: BoltReader, backend: Backend): LeaseTable {
  const leases = new LeaseTable(backend);
  for (const [key, row] of source.rows("lease")) {
    const { id, ttlSeconds } = decode("lease", row, decodeLease);
    const isOwn = id !== 0n && key.length === 8 && key.readBigInt64BE() === id;
    if (!isOwn || ttlSeconds < 1 || ttlSeconds > maxLeaseTtlSeconds) throw invalidRow("lease");
    leases.grant(id, ttlSeconds);
  }
  return leases;
}

/** etcd's `leasepb.Lease`: 1 `ID`, 2 `TTL`. */
function decodeLease(row: Uint8Array): { readonly id: bigint; readonly ttlSeconds: number } {
  const reader = new Reader(row);
  let id = 0n;
  let ttlSeconds = 0;
  while (reader.offset < reader.end) {
    const tag = reader.tag();
    if (tag === 0x08) id = reader.int64Exact();
    else if (tag === 0x10) ttlSeconds = reader.int64();
    else reader.skip(tag);
  }
  return { id, ttlSeconds };
}

function decode<Row>(bucket: string, row: Uint8Array, read: (row: Uint8Array) => Row): Row {
  try {
    return read(row);
  } catch (cause) {
    throw invalidRow(bucket, cause);
  }
}

function invalidRow(bucket: string, cause?: unknown): BoltError {
  return damaged(`a row of bucket "${bucket}" is invalid`, cause);
}
