/** Open snapshots of an LMDB file: what they hold, and when they end by themselves. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { type Backend, LmdbBackend, type OpenSnapshot } from "@quorate/mvcc";
import { NodeFileSystem } from "@quorate/platform";
import { SimScheduler, SimTimers } from "../../../test/support/sim/index.ts";
import { fc } from "../../../test/support/property.ts";
import { FileSnapshot, saveSnapshot } from "../src/backend/file-snapshot.ts";
import { emptyBuckets, pinRows } from "../src/backend/memory-rows.ts";
import { openLmdb, temporaryDirectory } from "./support.ts";

/** Writes every third row from `first` on, or deletes it if there is no size. */
async function write(backend: Backend, first: number, size: number | undefined): Promise<void> {
  for (let row = first; row < 900; row += 3) {
    const key = String(row).padStart(100, "0");
    if (size === undefined) backend.delete("lease", key);
    else backend.put("lease", key, Buffer.alloc(row === first ? 50 * size : size, row + size));
  }
  backend.endUnit();
  await backend.flush();
}

function rowsOf(backend: Backend): readonly (readonly [string, Buffer])[] {
  const rows: [string, Buffer][] = [];
  backend.scan("lease", { begin: "" }, (key, value) => rows.push([key, Buffer.from(value)]) > 0);
  return rows;
}

test("a snapshot keeps its rows through later commits and defragmentations", async (context) => {
  const directory = await temporaryDirectory();
  context.after(directory.dispose);
  const size = fc.constantFrom(undefined, 0, 300, 1_900, 2_100, 9_000);
  const step = fc.oneof(
    { weight: 5, arbitrary: fc.record({ first: fc.nat(400), size }) },
    { weight: 1, arbitrary: fc.constant("defragment" as const) },
  );
  const steps = fc.array(step, { minLength: 3, maxLength: 6 });
  let files = 0;
  const property = fc.property(steps, steps, async (before, after) => {
    const path = join(directory.path, `db${files++}`);
    const backend = await openLmdb(path);
    const play = async (all: typeof before): Promise<void> => {
      for (const one of all) {
        await (one === "defragment" ? backend.defragment() : write(backend, one.first, one.size));
      }
    };
    await play(before);
    const wanted = rowsOf(backend);
    const snapshot = await backend.openSnapshot();
    await play(after);
    const read = Array.from(snapshot.rows("lease"), (row) => [row.key, Buffer.from(row.value())]);
    assert.deepEqual(read, wanted, "its rows");
    await saveSnapshot(snapshot, new NodeFileSystem(), `${path}.copy`);
    await backend.replaceWith(`${path}.copy`);
    // LMDB refuses to defragment a file with a page that is neither used nor free.
    await backend.defragment();
    assert.deepEqual(rowsOf(backend), wanted, "its copy");
    await backend.close();
  });
  await fc.assert(property, { numRuns: 6 });
});

/** A backend with some rows, on virtual time and on a disk whose free space the test sets. */
async function openOnDisk(context: TestContext) {
  const directory = await temporaryDirectory();
  const scheduler = new SimScheduler();
  const disk = { freeBytes: 1e12 };
  const fileSystem = new NodeFileSystem();
  fileSystem.freeBytes = () => Promise.resolve(disk.freeBytes);
  const path = join(directory.path, "db");
  const backend = await LmdbBackend.open(
    path,
    {},
    { timers: new SimTimers(scheduler), fileSystem },
  );
  context.after(() => backend.close().finally(directory.dispose));
  await write(backend, 0, 3_000);
  return { backend, disk, path, pass: (millis: number) => scheduler.advanceAndDrain(millis) };
}

function assertEnded(snapshot: OpenSnapshot, reason: RegExp): void {
  assert.match(String(snapshot.signal.reason), reason);
  assert.throws(() => [...snapshot.chunks()], reason);
}

test("a snapshot whose reader is stuck ends, and the database stops growing", async (context) => {
  const { backend, pass } = await openOnDisk(context);
  const snapshot = await backend.openSnapshot();
  const chunks = snapshot.chunks()[Symbol.iterator]();
  for (let read = 0; read < 3; read++) {
    await pass(50_000);
    assert.equal(chunks.next().done, false, "a slow reader goes on");
    await write(backend, 0, 3_000);
  }
  await pass(60_000);
  assert.throws(() => chunks.next(), /its reader has taken nothing for 60 s/);
  const { sizeBytes } = backend;
  for (let round = 0; round < 5; round++) await write(backend, 0, 3_000);
  assert.ok(backend.sizeBytes < 1.2 * sizeBytes, `${backend.sizeBytes} after ${sizeBytes}`);
});

test("a snapshot needs no free space, and ends when it retains more than is free", async (context) => {
  const { backend, disk, pass } = await openOnDisk(context);
  disk.freeBytes = 500_000;
  const snapshot = await backend.openSnapshot();
  await pass(1_000);
  assert.equal(snapshot.signal.aborted, false);
  await write(backend, 0, 3_000);
  await pass(1_000);
  assertEnded(snapshot, /has 500000 free bytes/);
});

test("a snapshot ends when the database has grown too much because of it", async () => {
  const scheduler = new SimScheduler();
  const retained = { bytes: 256 * 1024 * 1024, isGrowing: true };
  const fileSystem = new NodeFileSystem();
  fileSystem.freeBytes = () => Promise.resolve(1e12);
  const snapshot = new FileSnapshot(pinRows(emptyBuckets()), 0, {
    ...{ path: "db", files: fileSystem, timers: new SimTimers(scheduler) },
    ...{ retained: () => retained, checkRow: () => undefined, onEnd: () => undefined },
  });
  await scheduler.advanceAndDrain(1_000);
  assert.equal(snapshot.signal.aborted, false);
  retained.bytes += 1;
  await scheduler.advanceAndDrain(1_000);
  assertEnded(snapshot, /the database has grown/);
});

test("a snapshot ends when the database is replaced or closed", async (context) => {
  const { backend, path } = await openOnDisk(context);
  const first = await backend.openSnapshot();
  await backend.snapshotTo(`${path}.copy`);
  await backend.replaceWith(`${path}.copy`);
  assertEnded(first, /is being replaced/);
  const second = await backend.openSnapshot();
  await backend.close();
  assertEnded(second, /it is closed/);
});

test("a defragmentation that would leave no room for the log does not begin", async (context) => {
  const { backend, disk } = await openOnDisk(context);
  disk.freeBytes = backend.sizeInUseBytes + 4_096;
  await assert.rejects(backend.defragment(), { code: "disk-full", message: /free some space/ });
  await write(backend, 1, 10);
});
