import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { crc32c } from "@quorate/encoding";
import { NodeClock, NodeFileSystem, NodeTimers } from "@quorate/platform";
import { RecordingCounter, RecordingHistogram } from "../../../test/support/platform/index.ts";
import { MemoryBackend, metaKeys, MvccStore, toRevision, type HashKvResult } from "@quorate/mvcc";
import { encodeKeyValue } from "../src/key-value.ts";
import { revisionKey } from "../src/revision-key.ts";
import {
  bytes,
  describe,
  openLmdb,
  openSimStore,
  openStore,
  put,
  remove,
  settle,
  temporaryDirectory,
} from "./support.ts";

test("P7 a store at 2^53 - 1 refuses to write with a typed error and still reads", async () => {
  const backend = new MemoryBackend();
  const last = Number.MAX_SAFE_INTEGER;
  backend.put(
    "key",
    revisionKey(last, 0, false),
    encodeKeyValue("a", last, last, 1, bytes("1"), 0n),
  );
  backend.put("meta", metaKeys.finishedCompactRevision, bytes(String(last - 1)));
  const store = await openStore(backend);
  assert.equal(store.currentRevision, last);
  assert.throws(() => store.beginWrite(), { code: "revision-exhausted" });
  assert.equal(store.range({ key: "a" }).count, 1);
  assert.throws(() => toRevision(2 ** 53), { code: "revision-exhausted" });
  assert.throws(() => toRevision(-1), RangeError);
  assert.throws(() => toRevision(1.5), RangeError);
});

test("B7 rows of another form are refused when the store opens", async () => {
  const foreignKey = new MemoryBackend();
  foreignKey.put("key", "not a revision", bytes("x"));
  await assert.rejects(openStore(foreignKey), { code: "store-corrupt" });
  const foreignRow = new MemoryBackend();
  foreignRow.put("key", revisionKey(2, 0, false), bytes("\x0a\xff"));
  await assert.rejects(openStore(foreignRow), { code: "store-corrupt" });
  const foreignMeta = new MemoryBackend();
  foreignMeta.put("meta", "scheduledCompactRevision", bytes("soon"));
  await assert.rejects(openStore(foreignMeta), { code: "store-corrupt" });
});

test("HashKV is CRC-32C over 'key' and the rows, as etcd computes it", async () => {
  const backend = new MemoryBackend();
  const store = await openStore(backend);
  put(store, "a", "1");
  put(store, "a", "2");
  remove(store, "a");
  const rows: [string, Uint8Array][] = [
    [revisionKey(2, 0, false), encodeKeyValue("a", 2, 2, 1, bytes("1"), 0n)],
    [revisionKey(3, 0, false), encodeKeyValue("a", 2, 3, 2, bytes("2"), 0n)],
    [revisionKey(4, 0, true), Buffer.from("\x0a\x01a")],
  ];
  const expected = (from: number, to: number): number =>
    crc32c(
      Buffer.concat([bytes("key"), ...rows.slice(from, to).flatMap(([k, v]) => [bytes(k), v])]),
    );
  assert.equal((await store.hashKv(0)).hash, expected(0, 3));
  assert.equal((await store.hashKv(3)).hash, expected(0, 2));
  void store.scheduleCompaction(3);
  // Nothing is alive, so nothing that the compaction has kept is left out.
  assert.equal((await store.hashKv(0)).hash, expected(1, 3), "before the removal");
  await store.compactionFinished();
  assert.equal((await store.hashKv(0)).hash, expected(1, 3), "after the removal");
  put(store, "b", "1");
  rows.push([revisionKey(5, 0, false), encodeKeyValue("b", 5, 5, 1, bytes("1"), 0n)]);
  assert.equal((await store.hashKv(0)).hash, expected(2, 4), "what was kept and then deleted");
  void store.scheduleCompaction(4);
  assert.equal((await store.hashKv(4)).hash, expected(2, 3), "as it was before the compaction");
  await store.compactionFinished();
  const reopened = await openStore(backend);
  assert.equal((await reopened.hashKv(4)).hash, expected(0, 0), "a deletion at the bound");
});

test("HashKV does not depend on how far the removal of old versions has come (P8)", async () => {
  const write = (store: MvccStore): void => {
    for (let n = 0; n < 300; n++) {
      if (n % 7 === 3) remove(store, `k${n % 13}`);
      else put(store, `k${n % 13}`, String(n));
    }
  };
  const fast = await openStore(new MemoryBackend());
  const slow = await openStore(new MemoryBackend(), {
    compactionBatchLimit: 1,
    compactionPauseMillis: 60_000,
  });
  for (const store of [fast, slow]) {
    write(store);
    void store.scheduleCompaction(200);
  }
  await fast.compactionFinished();
  for (const revision of [200, 250, 0]) {
    assert.deepEqual(await slow.hashKv(revision), await fast.hashKv(revision));
  }
  await assert.rejects(fast.hashKv(199), { code: "compacted" });
  await assert.rejects(fast.hashKv(9999), { code: "future-revision" });
  slow.close();
});

test("hashHistory covers what can be read at its call, whatever is compacted meanwhile (P8)", async () => {
  const hashOf = async (oldest: string, isOvertaken: boolean): Promise<number | undefined> => {
    const store = await openStore(new MemoryBackend(), { isHashingCompactions: false });
    put(store, "a", oldest);
    await store.scheduleCompaction(2);
    for (let n = 0; n < 9_000; n++) put(store, "a", String(n));
    const hashed = store.hashHistory(() => true);
    if (isOvertaken) await store.scheduleCompaction(store.currentRevision);
    return (await hashed)?.hash;
  };
  const hash = await hashOf("first", false);
  assert.equal(await hashOf("first", true), hash);
  assert.notEqual(await hashOf("other", false), hash, "the version at the compact revision counts");
});

test("a HashKV that outlives its database ends with a typed error", async (t) => {
  const directory = await temporaryDirectory();
  t.after(directory.dispose);
  const store = await openStore(await openLmdb(join(directory.path, "db")));
  store.close();
  await store.backend.close();
  await assert.rejects(store.hashKv(0), { code: "backend-closed" });
});

test("hashes taken at compactions answer for the last ten of them", async () => {
  const store = await openStore(new MemoryBackend(), { isHashingCompactions: true });
  const before: number[] = [];
  for (let n = 2; n <= 14; n++) {
    put(store, "a", String(n));
    before.push((await store.hashKv(n)).hash);
    await store.scheduleCompaction(n);
  }
  for (let n = 5; n <= 14; n++) {
    const { hash, compactRevision } = await store.hashKv(n);
    assert.equal(hash, before[n - 2]);
    assert.equal(compactRevision, n - 1);
  }
  await assert.rejects(store.hashKv(4), { code: "compacted" });
});

test("revision 0 can be compacted once on a store that never was", async () => {
  const store = await openStore(new MemoryBackend());
  await store.scheduleCompaction(0);
  assert.equal(store.compactRevision, 0);
  assert.throws(() => store.scheduleCompaction(0), { code: "compacted", compactRevision: 0 });
  assert.throws(() => store.scheduleCompaction(2), { code: "future-revision", currentRevision: 1 });
});

test("a cursor reads one pinned revision until compaction passes it (P9)", async () => {
  const store = await openStore(new MemoryBackend());
  for (const key of ["a", "b", "c", "d"]) put(store, key, "old");
  const cursor = store.openRange({ key: "a", rangeEnd: "\0" });
  assert.equal(cursor.next(1).length, 1);
  put(store, "b", "new");
  remove(store, "c");
  put(store, "bb", "new");
  assert.deepEqual(cursor.next(2).map(describe), [
    "b=old create=3 mod=3 version=1",
    "c=old create=4 mod=4 version=1",
  ]);
  void store.scheduleCompaction(6);
  assert.throws(() => cursor.next(1), { code: "compacted", revision: 5 });
  const bounded = store.openRange({ key: "a", rangeEnd: "\0" });
  assert.equal(bounded.next(10, 1).length, 1, "the byte bound stops behind a pair");
  assert.equal(bounded.next(10, 1_000_000).length, 3);
  assert.ok(bounded.isDone);
});

test("what is written or deleted in a range shows, what is beside it does not", async () => {
  const store = await openStore(new MemoryBackend());
  for (const key of ["a", "b", "c", "d"]) put(store, key, "1");
  const { currentRevision } = store;
  const isSame = (rangeEnd: string, maxKeys = 9): boolean =>
    store.isUnchangedSince(currentRevision, "b", rangeEnd, maxKeys);
  put(store, "a", "2");
  assert.deepEqual([isSame("d"), isSame("d", 1), isSame("\0")], [true, false, true]);
  remove(store, "c");
  assert.deepEqual([isSame("c"), isSame("d"), isSame("\0")], [true, false, false]);
});

test("leases of live keys are found again at open, once", async () => {
  const backend = new MemoryBackend();
  const store = await openStore(backend);
  put(store, "kept", "1", -5n);
  put(store, "moved", "1", 5n);
  put(store, "moved", "2", 6n);
  put(store, "detached", "1", 5n);
  put(store, "detached", "2");
  put(store, "deleted", "1", 5n);
  remove(store, "deleted");
  store.close();
  const reopened = await openStore(backend);
  assert.deepEqual([...reopened.takeAttachedLeases()].sort(), [
    ["kept", -5n],
    ["moved", 6n],
  ]);
  assert.equal(reopened.takeAttachedLeases().size, 0);
});

test("stats and instruments count what happened", async () => {
  const instruments = {
    compactionKeys: new RecordingCounter(),
    compactionPauseMillis: new RecordingHistogram(),
    compactionTotalMillis: new RecordingHistogram(),
    hashSeconds: new RecordingHistogram(),
  };
  const store = await MvccStore.open(
    {},
    {
      backend: new MemoryBackend(),
      timers: new NodeTimers(),
      clock: new NodeClock(),
      instruments,
    },
  );
  put(store, "a", "1");
  put(store, "a", "22");
  put(store, "b", "1");
  remove(store, "b");
  const txn = store.beginWrite();
  txn.range({ key: "a" });
  txn.put("c", bytes("1"), 0n);
  txn.end();
  await store.hashKv(0);
  await store.scheduleCompaction(6);
  const stats = store.stats();
  assert.deepEqual(
    { ...stats },
    {
      currentRevision: 6,
      compactRevision: 6,
      keysTotal: 2,
      rangeTotal: 1,
      putTotal: 4,
      deleteTotal: 1,
      txnTotal: 1,
      totalPutSizeBytes: 9,
      compactionKeysTotal: 3,
      watchStreamTotal: 0,
      watcherTotal: 0,
      slowWatcherTotal: 0,
      eventsTotal: 0,
      fallbacksTotal: 0,
      pendingRevisions: 0,
    },
  );
  assert.equal(instruments.compactionKeys.total, 3);
  assert.equal(instruments.compactionTotalMillis.values.length, 1);
  assert.ok(instruments.compactionPauseMillis.values.length > 0);
  assert.equal(instruments.hashSeconds.values.length, 1);
});

test("hashes asked for side by side take one slice a turn together (V3)", async () => {
  const { store, scheduler } = await openSimStore();
  const write = store.beginWrite();
  for (let index = 0; index < 5_000; index += 1) write.put(`key${index}`, bytes("value"), 0n);
  write.end();
  store.backend.endUnit();
  settle(scheduler);

  const found: HashKvResult[] = [];
  for (let call = 0; call < 5; call += 1) {
    void store.hashKv(0).then((result) => found.push(result));
  }
  let slices = 0;
  for (let turn = 0; turn < 1_000 && found.length < 5; turn += 1) {
    // Promises settle before the next slice is looked for.
    for (let step = 0; step < 20; step += 1) await Promise.resolve();
    assert.ok(scheduler.pending <= 1, `${scheduler.pending} slices in one turn`);
    if (scheduler.step()) slices += 1;
  }
  assert.equal(slices, 10, "two pauses each");
  assert.deepEqual(found, Array(5).fill(found[0]));
  store.close();
});

test("C27 P7 the revision never goes down: delete all, compact, crash in each slice", async () => {
  for (let crashAfter = 0; crashAfter < 12; crashAfter++) {
    const backend = new MemoryBackend();
    const { store, scheduler } = await openSimStore(backend, { compactionBatchLimit: 1 });
    for (const key of ["a", "b", "c"]) put(store, key, "1");
    remove(store, "a", "\0");
    void store.scheduleCompaction(store.currentRevision);
    backend.endUnit();
    for (let slice = 0; slice < crashAfter; slice++) scheduler.step();
    await backend.flush();
    store.close();
    const survivor = backend.crash();
    const { store: reopened, scheduler: later } = await openSimStore(survivor);
    assert.equal(reopened.currentRevision, 5, `crash after ${crashAfter} slices`);
    assert.equal(reopened.compactRevision, 5);
    assert.throws(() => reopened.range({ key: "a", revision: 4 }), { code: "compacted" });
    const finished = reopened.compactionFinished();
    settle(later);
    await finished;
    put(reopened, "d", "1");
    assert.equal(reopened.currentRevision, 6);
    void reopened.scheduleCompaction(6);
    settle(later);
    let rows = 0;
    survivor.scan("key", { begin: "" }, () => ++rows > 0);
    assert.equal(rows, 1, "the tombstones at 5 are gone");
  }
});

test("C28 a range at an old revision in a transaction fails before any write", async () => {
  const store = await openStore(new MemoryBackend());
  for (const value of ["1", "2", "3"]) put(store, "a", value);
  void store.scheduleCompaction(3);
  const txn = store.beginWrite();
  assert.throws(() => txn.range({ key: "a", revision: 2 }), { code: "compacted" });
  assert.throws(() => txn.range({ key: "a", revision: 5 }), { code: "future-revision" });
  assert.deepEqual(txn.range({ key: "a", revision: 3 }).kvs.map(describe), [
    "a=2 create=2 mod=3 version=2",
  ]);
  txn.put("a", bytes("4"), 0n);
  assert.throws(() => txn.range({ key: "a", revision: 5 }), { code: "future-revision" });
  assert.equal(txn.range({ key: "a" }).revision, 5);
  assert.deepEqual(txn.range({ key: "a", revision: 4 }).kvs.map(describe), [
    "a=3 create=2 mod=4 version=3",
  ]);
  txn.end();
  store.close();
});

test("C29 a transaction that wrote nothing leaves no trace", async () => {
  const backend = new MemoryBackend();
  const store = await openStore(backend);
  put(store, "a", "1");
  const txn = store.beginWrite();
  txn.range({ key: "a" });
  assert.deepEqual(txn.deleteRange("x", "z"), []);
  assert.equal(txn.end(), 2);
  assert.throws(() => {
    txn.put("a", bytes("2"), 0n);
  }, /Assertion failed/);
  assert.throws(() => txn.end(), /Assertion failed/);
  assert.equal(store.currentRevision, 2);
  const open = store.beginWrite();
  assert.throws(() => store.beginWrite(), /one write transaction at a time/);
  open.end();
  store.close();
});

test("C27 the revision is not below the compact revision even if no row is left", async () => {
  const backend = new MemoryBackend();
  backend.put("meta", "scheduledCompactRevision", bytes("7"));
  backend.put("meta", "finishedCompactRevision", bytes("7"));
  const store = await openStore(backend);
  assert.equal(store.currentRevision, 7);
  assert.equal(put(store, "a", "1"), 8);
});

test("peek sees the value of an installed snapshot, not the one read before", async (t) => {
  const directory = await temporaryDirectory();
  t.after(directory.dispose);
  const leader = await openStore(new MemoryBackend({ fileSystem: new NodeFileSystem() }));
  const follower = await openStore(new MemoryBackend({ fileSystem: new NodeFileSystem() }));
  for (const store of [leader, follower]) put(store, "a", "1");
  follower.peek("a");
  put(leader, "a", "2");
  const path = join(directory.path, "snapshot");
  await leader.backend.snapshotTo(path);
  await follower.restoreFrom(path);
  assert.deepEqual([...(follower.peek("a") ?? [])], [...(leader.get("a") ?? [0])]);
});

test("a removal waits for an open snapshot, but not for ever and not for the next", async () => {
  const { store, scheduler } = await openSimStore();
  for (const value of ["1", "2", "3"]) put(store, "a", value);
  const removedAfter = async (millis: number): Promise<number> => {
    await scheduler.advanceAndDrain(millis);
    return store.stats().compactionKeysTotal;
  };
  const first = await store.openSnapshot();
  void store.scheduleCompaction(3);
  assert.equal(await removedAfter(1_000), 0);
  await store.openSnapshot();
  await first.close();
  assert.equal(await removedAfter(1_000), 1);
  await store.openSnapshot();
  void store.scheduleCompaction(4);
  assert.deepEqual([await removedAfter(119_000), await removedAfter(2_000)], [1, 2]);
});
