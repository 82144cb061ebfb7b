import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeClock, NodeTimers } from "@quorate/platform";
import { SimClock, SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import {
  decodeStored,
  keyFromBytes,
  LmdbBackend,
  MemoryBackend,
  MvccStore,
  type Backend,
  type BackendOptions,
  type StoreOptions,
} from "@quorate/mvcc";

/** A new empty directory; removed with `dispose`. */
export async function temporaryDirectory(): Promise<{
  readonly path: string;
  readonly dispose: () => Promise<void>;
}> {
  const path = await mkdtemp(join(tmpdir(), "quorate-mvcc-"));
  return {
    path,
    dispose: async () => {
      await rm(path, { recursive: true, force: true });
    },
  };
}

export async function openLmdb(
  path: string,
  options: Partial<BackendOptions> = {},
): Promise<LmdbBackend> {
  return LmdbBackend.open(path, options, { timers: new NodeTimers() });
}

export async function openStore(
  backend: Backend,
  options: Partial<StoreOptions> = {},
): Promise<MvccStore> {
  return MvccStore.open(
    { compactionPauseMillis: 0, ...options },
    { backend, timers: new NodeTimers(), clock: new NodeClock() },
  );
}

/**
 * A store on virtual time: compaction and catch-up run when the test says so. It does not hash what
 * it compacts, so that steps of the scheduler are all that a compaction needs.
 */
export async function openSimStore(
  backend: MemoryBackend = new MemoryBackend(),
  options: Partial<StoreOptions> = {},
): Promise<{ readonly store: MvccStore; readonly scheduler: SimScheduler }> {
  const scheduler = new SimScheduler();
  const dependencies = {
    backend,
    timers: new SimTimers(scheduler),
    clock: new SimClock(scheduler),
  };
  const store = await MvccStore.open({ isHashingCompactions: false, ...options }, dependencies);
  return { store, scheduler };
}

/** Runs everything that is due to its end. */
export function settle(scheduler: SimScheduler): void {
  while (scheduler.pending > 0) scheduler.step();
}

export function bytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function text(value: Uint8Array | undefined): string | undefined {
  return value === undefined ? undefined : Buffer.from(value).toString("latin1");
}

/** Lets others work for a moment: for loops that ask until something has happened. */
export function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 1));
}

export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Stages a version of one repeated byte: `fill`, or the revision. */
export function stageVersion(
  backend: Backend,
  main: number,
  sub: number,
  size: number,
  { isTombstone = false, fill = main } = {},
): void {
  const space = backend.stageVersion(main, sub, isTombstone, size);
  space.bytes.fill(fill, space.begin, space.begin + size);
}

export function put(store: MvccStore, key: string, value: string, lease = 0n): number {
  const txn = store.beginWrite();
  txn.put(key, bytes(value), lease);
  const revision = txn.end();
  store.backend.endUnit();
  return revision;
}

export function remove(store: MvccStore, key: string, rangeEnd = ""): readonly string[] {
  const txn = store.beginWrite();
  const keys = txn.deleteRange(key, rangeEnd);
  txn.end();
  store.backend.endUnit();
  return keys;
}

/** `a=1 create=2 mod=2 version=1`, and the lease if there is one. */
export function describe(stored: Uint8Array): string {
  const pair = decodeStored(stored);
  const lease = pair.lease === 0n ? "" : ` lease=${pair.lease}`;
  return (
    `${keyFromBytes(pair.key)}=${keyFromBytes(pair.value)} create=${pair.createRevision} ` +
    `mod=${pair.modRevision} version=${pair.version}${lease}`
  );
}

/** Stages units `first` to `last`; each has its index, two versions and rows of bucket `lease`. */
export function stageUnits(backend: Backend, first: number, last: number): void {
  for (let unit = first; unit <= last; unit++) {
    for (const sub of [0, 1]) stageVersion(backend, unit, sub, 40);
    backend.put("lease", leaseOf(unit), bytes("1"));
    if (unit % 5 === 0) backend.delete("lease", leaseOf(unit - 1));
    backend.put("meta", "appliedIndex", bytes(String(unit)));
    backend.endUnit(unit);
  }
}

/** Checks that a backend holds units 1 to n, whole, and nothing else; returns n (C25). */
export function wholeUnits(backend: Backend, label: string): number {
  const last = Number(text(backend.get("meta", "appliedIndex")) ?? "0");
  let rows = 0;
  backend.scan("key", { begin: "" }, (_key, value) => {
    assert.equal(value[0], Math.floor(rows++ / 2 + 1) & 0xff, `row ${rows} ${label}`);
    return true;
  });
  assert.equal(rows, last * 2, `rows at index ${last} ${label}`);
  const leases: string[] = [];
  backend.scan("lease", { begin: "" }, (key) => leases.push(key) > 0);
  const wanted: string[] = [];
  for (let unit = 1; unit <= last; unit++) {
    if (unit % 5 !== 4 || unit === last) wanted.push(leaseOf(unit));
  }
  assert.deepEqual(leases, wanted, `leases at index ${last} ${label}`);
  return last;
}

function leaseOf(unit: number): string {
  return String(unit).padStart(9, "0");
}
