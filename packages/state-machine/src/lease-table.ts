// The replicated half of leasing: which leases exist, their TTLs, and which keys are attached to
// them. The leader decides when a lease has expired; this file knows no time, so that every member
// has the same table.
//
//   grant 7, put a with lease 7, put b with lease 7     7: {a, b}
//   put a without a lease                               7: {b}
//   revoke 7                                            b is deleted with the lease
//
// Ids are signed 64-bit numbers. A row's key is the 8 bytes of the id and is read back with its
// sign. Most leases hold one key or none, so a lone key is stored directly and a set is only made
// for the second one. That keeps 10^6 leases with one key each cheap.
import type { Backend, Key } from "@quorate/mvcc";
import { assert } from "@quorate/encoding";
import { ByteWriter, readRecord } from "./bytes.ts";
import { idOfRowKey, rowKeyOfId } from "./row-key.ts";

/** What is replicated about a lease, without its keys. */
export interface LeaseRecord {
  /** Any signed 64-bit number but 0. */
  readonly id: bigint;
  /** Granted TTL in seconds, 1 to {@link maxLeaseTtlSeconds}. */
  readonly ttlSeconds: number;
  /** Seconds left at the last checkpoint; 0 when none was made. */
  readonly remainingTtlSeconds: number;
  /** Set when the lease ends, so that a holder of the record notices without looking up the id. */
  readonly isRevoked: boolean;
}

/** Longest TTL that can be granted, in seconds. */
export const maxLeaseTtlSeconds = 9_000_000_000;

/** The leases and their keys; each change is staged in bucket `lease` at once. */
export class LeaseTable {
  readonly #backend: Backend;
  readonly #leases = new Map<bigint, Lease>();
  readonly #leaseOfKey = new Map<Key, Lease>();

  /** Starts empty; see {@link LeaseTable.load}. */
  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Number of leases. */
  get size(): number {
    return this.#leases.size;
  }

  /** Number of keys attached to any lease. */
  get attachedKeys(): number {
    return this.#leaseOfKey.size;
  }

  /**
   * Replaces the content by the rows of bucket `lease` and the keys found in the store.
   *
   * @param attached - Live keys with a lease, as the store saw them when it was opened.
   * @throws {@link MalformedRequestError} for rows that this class cannot have written.
   * @remarks O(leases + attached keys).
   */
  load(attached: ReadonlyMap<Key, bigint>): void {
    for (const lease of this.#leases.values()) lease.isRevoked = true;
    this.#leases.clear();
    this.#leaseOfKey.clear();
    this.#backend.scan("lease", { begin: "" }, (key, value) => {
      const lease = decodeLease(key, value);
      this.#leases.set(lease.id, lease);
      return true;
    });
    for (const [key, id] of attached) this.attach(key, id);
  }

  /** Whether a lease with the id exists. */
  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  /** The lease with the id. */
  get(id: bigint): LeaseRecord | undefined {
    return this.#leases.get(id);
  }

  /** All leases, in no particular order. */
  records(): IterableIterator<LeaseRecord> {
    return this.#leases.values();
  }

  /** Keys attached to a lease, in byte order; empty when the lease does not exist. O(k log k). */
  keysOf(id: bigint): readonly Key[] {
    const keys = this.#leases.get(id)?.keys;
    if (keys === undefined) return [];
    return typeof keys === "string" ? [keys] : [...keys].sort();
  }

  /**
   * Whether all keys of a lease pass a test. Unlike {@link LeaseTable.keysOf}, it neither copies
   * nor sorts them.
   */
  everyKey(id: bigint, test: (key: Key) => boolean): boolean {
    const keys = this.#leases.get(id)?.keys ?? [];
    if (typeof keys === "string") return test(keys);
    for (const key of keys) if (!test(key)) return false;
    return true;
  }

  /** Lease of a key, 0n when it has none. */
  leaseOf(key: Key): bigint {
    return this.#leaseOfKey.get(key)?.id ?? 0n;
  }

  /** Adds a lease; the caller has checked that the id is free and not 0. */
  grant(id: bigint, ttlSeconds: number): void {
    assert(id !== 0n && !this.#leases.has(id), "a granted lease id is free and not 0");
    this.#store({ id, ttlSeconds, remainingTtlSeconds: 0, isRevoked: false, keys: undefined });
  }

  /** Sets the seconds left; ignored for a lease that does not exist. */
  checkpoint(id: bigint, remainingTtlSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingTtlSeconds = remainingTtlSeconds;
    this.#store(lease);
  }

  /** Removes a lease and detaches its keys, which the caller deletes from the store. */
  remove(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) lease.isRevoked = true;
    const keys = lease?.keys;
    if (typeof keys === "string") this.#leaseOfKey.delete(keys);
    else if (keys !== undefined) for (const key of keys) this.#leaseOfKey.delete(key);
    this.#leases.delete(id);
    this.#backend.delete("lease", rowKeyOfId(id));
  }

  /**
   * Moves a key to a lease.
   *
   * @param id - 0n detaches; else the lease exists, which the caller has checked.
   */
  attach(key: Key, id: bigint): void {
    if (id === 0n) {
      this.detach(key);
      return;
    }
    const lease = this.#leases.get(id);
    assert(lease !== undefined, "a key is attached to an existing lease");
    const previous = this.#leaseOfKey.get(key);
    if (previous === lease) return;
    if (previous !== undefined) removeKey(previous, key);
    addKey(lease, key);
    this.#leaseOfKey.set(key, lease);
  }

  /** Detaches a key from its lease, if it has one. */
  detach(key: Key): void {
    // Hot: every put and delete comes here, and most stores attach few keys.
    if (this.#leaseOfKey.size === 0) return;
    const lease = this.#leaseOfKey.get(key);
    if (lease === undefined) return;
    removeKey(lease, key);
    this.#leaseOfKey.delete(key);
  }

  #store(lease: Lease): void {
    this.#leases.set(lease.id, lease);
    const writer = new ByteWriter(16);
    writer.varint(lease.ttlSeconds);
    writer.varint(lease.remainingTtlSeconds);
    this.#backend.put("lease", rowKeyOfId(lease.id), writer.finish());
  }
}

interface Lease {
  readonly id: bigint;
  readonly ttlSeconds: number;
  remainingTtlSeconds: number;
  isRevoked: boolean;
  /** A single key is stored without a set; never an empty set. */
  keys: Key | Set<Key> | undefined;
}

function addKey(lease: Lease, key: Key): void {
  if (lease.keys === undefined) lease.keys = key;
  else if (typeof lease.keys === "string") lease.keys = new Set([lease.keys, key]);
  else lease.keys.add(key);
}

function removeKey(lease: Lease, key: Key): void {
  if (typeof lease.keys === "string") {
    if (lease.keys === key) lease.keys = undefined;
  } else if (lease.keys !== undefined) {
    lease.keys.delete(key);
    if (lease.keys.size === 0) lease.keys = undefined;
  }
}

/** Reads a row of bucket `lease`. */
export const decodeLeaseRow: (key: Key, value: Uint8Array) => LeaseRecord = decodeLease;

function decodeLease(key: Key, value: Uint8Array): Lease {
  const id = BigInt.asIntN(64, idOfRowKey(key));
  return readRecord(`lease row ${id}`, value, (reader) => {
    const ttlSeconds = reader.varint();
    const remainingTtlSeconds = reader.varint();
    return { id, ttlSeconds, remainingTtlSeconds, isRevoked: false, keys: undefined };
  });
}
