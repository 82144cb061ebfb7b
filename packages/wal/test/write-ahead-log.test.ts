import assert from "node:assert/strict";
import { describe as suite, test } from "node:test";
import { toMemberId } from "@quorate/raft";
import {
  SeededRandom,
  SimFileSystem,
  SimScheduler,
  SimTimers,
  type SimFault,
} from "../../../test/support/sim/index.ts";
import {
  RecordingCounter,
  RecordingHistogram,
  RecordingLogger,
} from "../../../test/support/platform/index.ts";
import {
  logWalEvents,
  WalClosedError,
  WalCorruptError,
  WalExistsError,
  WalFailedError,
  WalForeignFileError,
  WalMismatchError,
  WalMissingError,
  WalVersionError,
  WriteAheadLog,
} from "../src/index.ts";
import { recordHeaderBytes, writeRecordHeader } from "../src/record.ts";
import {
  append,
  configurationEntry,
  createClosedLog,
  createDependencies,
  describe,
  directory,
  entry,
  hardState,
  mark,
  markSnapshot,
  metadata,
  openOrCreate,
  segmentPaths,
  tryOpen,
} from "./harness.ts";
import { inspectSegment } from "./inspect-segment.ts";

suite("WriteAheadLog.append groups commits", () => {
  test("only one sync runs at a time, and the next covers all appends made meanwhile, in order", async () => {
    const scheduler = new SimScheduler();
    const files = new SimFileSystem({ timers: new SimTimers(scheduler) });
    const { wal } = await openOrCreate(createDependencies(files), 1 << 20);
    let syncs = 0;
    files.setFaultPolicy(({ kind }): SimFault | undefined => {
      if (kind !== "datasync") return undefined;
      syncs++;
      return { kind: "delay", millis: 10 };
    });
    const order: number[] = [];
    let syncsBegun = 0;
    for (let i = 1; i <= 100; i++) {
      wal.append({ entries: [entry(i, 1, "x")] }, (error) => {
        assert.equal(error, undefined);
        order.push(i);
        syncsBegun = syncs;
      });
    }
    assert.equal(wal.status().waiting, 99);
    assert.deepEqual(order, []);
    await scheduler.advanceAndDrain(9);
    assert.equal(wal.status().syncMillis, 0, "the clock of the log stands still in this test");
    await scheduler.advanceAndDrain(1);
    assert.deepEqual(order, [1]);
    assert.equal(syncsBegun, 2, "the disk does not wait for callbacks");
    await scheduler.advanceAndDrain(10);
    assert.deepEqual(
      order,
      Array.from({ length: 100 }, (_, i) => i + 1),
    );
    assert.equal(syncs, 2);
    assert.equal(wal.status().waiting, 0);
  });

  test("on a slow disk, appends that would fill many segments share one switch", async () => {
    const scheduler = new SimScheduler();
    const files = new SimFileSystem({ timers: new SimTimers(scheduler) });
    const { wal } = await openOrCreate(createDependencies(files), 4096);
    files.setFaultPolicy(({ kind }): SimFault | undefined =>
      kind === "datasync" || kind === "sync-directory" ? { kind: "delay", millis: 10 } : undefined,
    );
    let durable = 0;
    for (let index = 1; index <= 200; index++) {
      wal.append({ entries: [entry(index, 1, "x".repeat(1000))] }, () => (durable = index));
      await scheduler.advanceAndDrain(1);
      // An append waits for the switch that is under way and for its own: three syncs each.
      assert.ok(index - durable <= 60, `append ${durable + 1} still waits at ${index}`);
    }
    await scheduler.advanceAndDrain(60);
    assert.ok(wal.status().segments > 5);
    files.setFaultPolicy(undefined);
    files.crash("drop-all");
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.equal(recovered.entries.length, 200);
  });

  test("closing waits for all that was appended", async () => {
    const scheduler = new SimScheduler();
    const files = new SimFileSystem({ timers: new SimTimers(scheduler) });
    const { wal } = await openOrCreate(createDependencies(files), 1 << 20);
    files.setFaultPolicy(({ kind }): SimFault | undefined =>
      kind === "datasync" ? { kind: "delay", millis: 10 } : undefined,
    );
    const order: string[] = [];
    for (const i of [1, 2])
      wal.append({ entries: [entry(i, 1)] }, () => order.push(`durable ${i}`));
    const closed = wal.close().then(() => order.push("closed"));
    await scheduler.advanceAndDrain(20);
    await closed;
    assert.deepEqual(order, ["durable 1", "durable 2", "closed"]);
  });

  test("a record lists as durable what a finished sync covered, not what was appended meanwhile", async () => {
    const scheduler = new SimScheduler();
    const files = new SimFileSystem({ timers: new SimTimers(scheduler) });
    const { wal } = await openOrCreate(createDependencies(files), 1 << 20);
    files.setFaultPolicy(({ kind }) =>
      kind === "datasync" ? { kind: "delay", millis: 10 } : undefined,
    );
    const ignore = (): void => undefined;
    wal.append({ entries: [entry(1, 1, "covered by the first sync")] }, ignore);
    wal.append({ entries: [entry(2, 1, "written during the first sync")] }, ignore);
    await scheduler.advanceAndDrain(10);
    wal.append({ entries: [entry(3, 1, "written during the second sync")] }, ignore);
    const [path = ""] = await segmentPaths(files);
    const { records } = await inspectSegment(files, path);
    assert.deepEqual(
      records.map(({ syncedBytes }) => syncedBytes),
      [records[0]?.offset, records[0]?.offset, records[1]?.offset],
    );
  });

  test("a log that rests says of its last record that it is durable, once", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files), 1 << 20);
    await append(wal, { entries: [entry(1, 1)] });
    const second = append(wal, { entries: [entry(2, 1)] });
    wal.tick(); // Too early: it is not durable yet.
    await second;
    wal.tick();
    wal.tick();
    const [path = ""] = await segmentPaths(files);
    const { records } = await inspectSegment(files, path);
    assert.deepEqual(
      records.map(({ type }) => type),
      ["append", "append", "sync-mark"],
    );
    assert.equal(records[2]?.syncedBytes, records[2]?.offset);
  });

  test("a segment that has grown beyond its size gets that mark too", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files), 4096);
    await append(wal, { entries: [entry(1, 1, "x".repeat(5000))] });
    await wal.close();
    const [path = "", ...others] = await segmentPaths(files);
    assert.deepEqual(others, []);
    const file = await files.open(path, "write");
    file.writeSync([Uint8Array.of(1)], 600);
    await file.close();
    assert.ok((await tryOpen(files)) instanceof WalCorruptError);
  });

  test("a callback may append again", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    await new Promise<void>((resolve) => {
      const next = (i: number): void => {
        if (i > 50) resolve();
        else {
          wal.append({ entries: [entry(i, 1)] }, () => {
            next(i + 1);
          });
        }
      };
      next(1);
    });
    await wal.close();
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.equal(recovered.entries.length, 50);
  });

  test("the caller may reuse its buffers once the call has returned", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    const data = new Uint8Array(5000).fill(7);
    const durable = append(wal, { entries: [entry(1, 1, data)] });
    data.fill(8);
    await durable;
    await wal.close();
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.ok(recovered.entries[0]?.data.every((byte) => byte === 7));
  });

  test("a gap in the log and a commit index beyond it are rejected", async () => {
    const { wal } = await openOrCreate(createDependencies(new SimFileSystem()));
    await append(wal, { entries: [entry(1, 1), entry(2, 1)], hardState: hardState(1, 2) });
    const refused = [
      [{ entries: [entry(4, 1)] }, /entries follow the log without a gap/],
      [{ entries: [], hardState: hardState(1, 3) }, /what is committed is in the log/],
      [{ entries: [], hardState: hardState(1, 1) }, /the commit index does not go back/],
    ] as const;
    for (const [what, message] of refused) await assert.rejects(append(wal, what), message);
    await wal.close();
  });

  test("entries of all kinds and sizes can be read back", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files), 1 << 20);
    const entries = [configurationEntry(1, 1)];
    for (let i = 2; i < 40; i++) entries.push(entry(i, 2 ** 40, new Uint8Array(i).fill(i)));
    entries.push(entry(40, 2 ** 40, new Uint8Array(100_000).fill(9)));
    const state = hardState(2 ** 40 + 1, 40);
    await append(wal, { entries, hardState: state });
    await wal.close();
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.deepEqual(recovered.hardState, state);
    assert.deepEqual(recovered.entries, entries);
  });
});

suite("WriteAheadLog after a failed sync", () => {
  test("rejects all waiting appends, calls onFailure once, and never tries again", async () => {
    const files = new SimFileSystem();
    const dependencies = createDependencies(files);
    const { wal } = await openOrCreate(dependencies);
    await append(wal, { entries: [entry(1, 1, "kept")] });
    files.setFaultPolicy(({ kind }) =>
      kind === "datasync" ? { kind: "error", errno: "EIO" } : undefined,
    );
    const first = append(wal, { entries: [entry(2, 1)] });
    const second = append(wal, { entries: [entry(3, 1)] });
    await assert.rejects(first, WalFailedError);
    await assert.rejects(second, WalFailedError);
    files.setFaultPolicy(undefined);
    const before = files.operations;
    await assert.rejects(append(wal, { entries: [entry(4, 1)] }), WalFailedError);
    await assert.rejects(markSnapshot(wal, mark(1, 1)), WalFailedError);
    await wal.release(0);
    assert.equal(files.operations, before);
    assert.equal(dependencies.failures.length, 1);
    assert.equal(wal.status().state, "failed");
    await wal.close();
  });

  test("a restarted process writes again what the kernel wrongly considers written", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    await append(wal, { entries: [entry(1, 1, "a")] });
    files.setFaultPolicy(({ kind }) =>
      kind === "datasync" ? { kind: "error", errno: "EIO" } : undefined,
    );
    await assert.rejects(append(wal, { entries: [entry(2, 1, "b")] }));
    files.setFaultPolicy(undefined);
    files.killProcess();
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.equal(recovered.entries.length, 2);
    files.crash("drop-all");
    const again = await openOrCreate(createDependencies(files));
    assert.equal(describe(again.recovered), describe(recovered));
  });

  test("a disk that lies about syncs is detected after a power cut", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    await append(wal, { entries: [entry(1, 1, "a")] });
    files.setFaultPolicy(({ kind }) => (kind === "datasync" ? { kind: "lying-sync" } : undefined));
    await append(wal, { entries: [entry(2, 1, "b".repeat(3000))] });
    files.setFaultPolicy(undefined);
    files.crash("drop-all");
    // No later record reached the disk either, so nothing proves the loss. This is the one case
    // that a log alone cannot detect.
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.equal(recovered.entries.length, 1);
  });

  test("a full disk while preparing the next segment is no failure", async () => {
    const files = new SimFileSystem();
    const dependencies = createDependencies(files);
    const { wal } = await openOrCreate(dependencies, 64 * 1024);
    files.setFaultPolicy(({ kind, path }) =>
      kind === "write" && path.endsWith(".prepared")
        ? { kind: "error", errno: "ENOSPC" }
        : undefined,
    );
    for (let i = 1; i <= 60; i++)
      await append(wal, { entries: [entry(i, 1, new Uint8Array(1000))] });
    assert.deepEqual(dependencies.failures, []);
    assert.ok(dependencies.events.some(({ kind }) => kind === "prepare-failed"));
    files.setFaultPolicy(undefined);
    for (let i = 61; i <= 120; i++) {
      await append(wal, { entries: [entry(i, 1, new Uint8Array(1000))] });
    }
    assert.ok(dependencies.events.some(({ kind }) => kind === "segment-cut"));
    await wal.close();
    const { recovered } = await openOrCreate(createDependencies(files), 64 * 1024);
    assert.equal(recovered.entries.length, 120);
  });

  test("a full disk in the middle of a record is a failure", async () => {
    const files = new SimFileSystem();
    const dependencies = createDependencies(files);
    const { wal } = await openOrCreate(dependencies, 1 << 20);
    await append(wal, { entries: [entry(1, 1, "kept")] });
    files.setCapacity((1 << 20) + 40 * 1024);
    await assert.rejects(
      append(wal, { entries: [entry(2, 1, new Uint8Array(2 << 20).fill(1))] }),
      /ENOSPC/,
    );
    assert.equal(dependencies.failures.length, 1);
    files.setCapacity(Infinity);
    files.killProcess();
    const { wal: next, recovered } = await openOrCreate(createDependencies(files), 1 << 20);
    assert.equal(recovered.entries.length, 1);
    await append(next, { entries: [entry(2, 1, "again")] });
  });
});

suite("WriteAheadLog.create and open", () => {
  test("create rejects an existing log and accepts an empty directory", async () => {
    const files = new SimFileSystem();
    await files.makeDirectory(directory);
    const wal = await WriteAheadLog.create(directory, { metadata }, {}, createDependencies(files));
    await wal.close();
    await assert.rejects(
      WriteAheadLog.create(directory, { metadata }, {}, createDependencies(files)),
      WalExistsError,
    );
  });

  test("create stores the state that the member starts from", async () => {
    const files = new SimFileSystem();
    await files.makeDirectory("/data");
    const creation = { metadata, snapshot: mark(10, 3), hardState: hardState(3, 10) };
    const wal = await WriteAheadLog.create(directory, creation, {}, createDependencies(files));
    await append(wal, { entries: [entry(11, 3, "first")] });
    await wal.close();
    const { recovered } = await openOrCreate(createDependencies(files));
    assert.deepEqual(recovered.snapshot, creation.snapshot);
    assert.deepEqual(recovered.hardState, creation.hardState);
    assert.equal(recovered.entries[0]?.index, 11);
  });

  test("segments begin at 1 MiB and double up to their full length, across restarts", async () => {
    const files = new SimFileSystem();
    for (let i = 1; i <= 135; i += 45) {
      const { wal } = await openOrCreate(createDependencies(files), 5 << 20);
      for (let index = i; index < i + 45; index++) {
        await append(wal, { entries: [entry(index, 1, "x".repeat(100_000))] });
      }
      await wal.close();
    }
    const paths = await segmentPaths(files);
    const sizes = await Promise.all(paths.map(async (path) => (await files.stat(path))?.sizeBytes));
    assert.deepEqual(sizes, [1 << 20, 2 << 20, 4 << 20, 5 << 20, 5 << 20]);
  });

  test("open rejects a missing log and one of another cluster or member", async () => {
    const files = new SimFileSystem();
    await assert.rejects(
      WriteAheadLog.open(directory, {}, {}, createDependencies(files)),
      WalMissingError,
    );
    const { wal } = await openOrCreate(createDependencies(files));
    await wal.close();
    const open = (expected: object): Promise<unknown> =>
      WriteAheadLog.open(directory, expected, {}, createDependencies(files));
    await assert.rejects(open({ clusterId: 5n }), (error) => {
      assert.ok(error instanceof WalMismatchError);
      assert.equal(error.field, "clusterId");
      assert.match(error.message, /cluster id is cdf818194e3a8c32, expected 5/);
      return true;
    });
    await assert.rejects(open({ memberId: toMemberId(7n) }), WalMismatchError);
  });

  test("open rejects foreign files and removes unfinished ones", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    await wal.close();
    await (await files.open(`${directory}/0000000000000001.prepared`, "create")).close();
    const dependencies = createDependencies(files);
    const reopened = await openOrCreate(dependencies);
    await reopened.wal.close();
    assert.equal(dependencies.events[0]?.kind, "leftover-removed");
    await (await files.open(`${directory}/notes.txt`, "create")).close();
    await assert.rejects(openOrCreate(createDependencies(files)), WalForeignFileError);
  });

  test("options outside their limits are rejected", async () => {
    const files = new SimFileSystem();
    for (const segmentBytes of [0, 4095, 2 ** 31, Number.NaN]) {
      await assert.rejects(openOrCreate(createDependencies(files), segmentBytes), RangeError);
    }
  });

  test("close waits for all appends, rejects later ones, and leaves no prepared file", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    const durable = append(wal, { entries: [entry(1, 1, "x".repeat(3000))] });
    await Promise.all([wal.close(), wal.close()]);
    await durable;
    await assert.rejects(append(wal, { entries: [entry(2, 1)] }), WalClosedError);
    assert.equal(wal.status().state, "closed");
    assert.equal((await files.list(directory)).length, 1);
  });
});

suite("WriteAheadLog.open on damaged files", () => {
  test("a torn write at the end is removed, and the log continues there", async () => {
    const files = new SimFileSystem({ timers: new SimTimers(new SimScheduler()) });
    const { wal } = await openOrCreate(createDependencies(files));
    await append(wal, { entries: [entry(1, 1, "a")] });
    const end = wal.status().activeBytes;
    files.setFaultPolicy(({ kind }) =>
      kind === "datasync" ? { kind: "delay", millis: 1e9 } : undefined,
    );
    // Neither was acknowledged. The later one is complete, because disks do not write in order.
    for (const index of [2, 3]) wal.append({ entries: [entry(index, 1, "b")] }, () => undefined);
    files.setFaultPolicy(undefined);
    files.killProcess();
    const [path = ""] = await segmentPaths(files);
    files.flipBit(path, end + 30);
    const dependencies = createDependencies(files);
    const { wal: next, recovered } = await openOrCreate(dependencies);
    assert.deepEqual(recovered.entries, [entry(1, 1, "a")]);
    assert.equal(dependencies.events[0]?.kind, "tail-cut");
    await append(next, { entries: [entry(2, 1, "c")] });
    files.crash("drop-all");
    assert.equal(await tryOpen(files), "no hard state\nno snapshot\n1/1 normal a\n2/1 normal c");
  });

  test("damage to durable data is an error that names file, offset and checksums", async () => {
    const { files, paths } = await createClosedLog();
    const [path = ""] = paths;
    files.flipBit(path, 100);
    const error = await tryOpen(files);
    assert.ok(error instanceof WalCorruptError);
    assert.equal(error.path, path);
    assert.equal(error.offset, 72);
    assert.match(error.message, /at offset 72: the checksum is wrong \(crc is 0x[0-9a-f]{8}, exp/);
  });

  test("a segment that lost its end, though a later one exists, is an error", async () => {
    const { files, paths } = await createClosedLog();
    const [path = ""] = paths;
    const { records } = await inspectSegment(files, path);
    const last = records.findLast(({ type }) => type === "append");
    assert.ok(last !== undefined);
    const handle = await files.open(path, "write");
    handle.writeSync([new Uint8Array(files.contents(path).length - last.offset)], last.offset);
    await handle.close();
    const error = await tryOpen(files);
    assert.match(String(error), /records at the end of the segment before are missing/);
  });

  test("a missing segment, in the middle or at the beginning, is an error", async () => {
    const { files, paths } = await createClosedLog();
    for (const path of paths.slice(0, -1)) {
      const copy = files.clone(new SeededRandom(1n));
      await copy.remove(path);
      const error = await tryOpen(copy);
      // The first may be missing if a snapshot covers it; here it holds entry 4 too.
      assert.ok(error instanceof WalCorruptError, String(error));
    }
  });

  test("two segments with swapped names are an error", async () => {
    const { files, paths } = await createClosedLog();
    const [first = "", second = ""] = paths;
    await files.rename(first, `${directory}/x.wal`);
    await files.rename(second, first);
    await files.rename(`${directory}/x.wal`, second);
    const error = await tryOpen(files);
    assert.ok(error instanceof WalCorruptError, String(error));
    assert.match(error.message, /head does not match the name/);
  });

  test("a foreign file and one of another version have their own errors", async () => {
    const { files, paths } = await createClosedLog();
    const path = paths[0] ?? "";
    const handle = await files.open(path, "write");
    handle.writeSync([new TextEncoder().encode("SQLite format 3 and so on and on")], 0);
    assert.ok((await tryOpen(files)) instanceof WalForeignFileError);

    const payload = new Uint8Array(48);
    payload[0] = 2;
    const header = new DataView(new ArrayBuffer(recordHeaderBytes));
    const context = { salt: 0, previousCrc: 0, syncedBytes: 0, offset: 0 };
    writeRecordHeader(header, "segment-head", [payload], context);
    handle.writeSync([new Uint8Array(header.buffer), payload], 0);
    const error = await tryOpen(files);
    assert.ok(error instanceof WalVersionError, String(error));
    assert.equal(error.actualVersion, 2);
  });

  test("a value that contains the image of the log is not taken for records", async () => {
    const files = new SimFileSystem({ random: new SeededRandom(1n) });
    const { wal } = await openOrCreate(createDependencies(files), 1 << 16);
    await append(wal, { entries: [entry(1, 1, "a")] });
    await append(wal, { entries: [entry(2, 1, "b")] });
    const [path = ""] = await segmentPaths(files);
    const image = files.contents(path).slice(0, 400);
    await append(wal, { entries: [entry(3, 1, image)] });
    files.killProcess();
    // The record with the image and its sync mark are torn, the image itself is whole.
    const offset = wal.status().activeBytes;
    const copy = files.clone(new SeededRandom(1n));
    copy.flipBit(path, offset - 30);
    const handle = await copy.open(path, "write");
    handle.writeSync([new Uint8Array(24)], offset - 24);
    const outcome = await tryOpen(copy);
    assert.equal(outcome, "no hard state\nno snapshot\n1/1 normal a\n2/1 normal b");
  });
});

suite("WriteAheadLog.release", () => {
  test("removes the segments that a mark covers completely, and the rest is readable", async () => {
    const files = new SimFileSystem();
    const dependencies = createDependencies(files);
    const { wal } = await openOrCreate(dependencies);
    const entries = Array.from({ length: 7 }, (_, i) => entry(i + 1, 1, "x".repeat(1500)));
    for (const one of entries) {
      await append(wal, { entries: [one], hardState: hardState(1, one.index - 1) });
    }
    const firstIndexes = async (): Promise<readonly number[]> => {
      const paths = await segmentPaths(files);
      const segments = await Promise.all(paths.map((path) => inspectSegment(files, path)));
      return segments.map(({ head }) => head.nextIndex);
    };
    const before = await firstIndexes();
    assert.ok(before.length >= 3, before.join(" "));
    await markSnapshot(wal, mark(5, 1));
    await wal.release(5);
    const holder = before.findLast((first) => first <= 6) ?? 0;
    assert.deepEqual(
      await firstIndexes(),
      before.filter((first) => first >= holder),
    );
    files.crash("drop-all");
    const { recovered } = await openOrCreate(createDependencies(files));
    const expected = { snapshot: mark(5, 1), hardState: hardState(1, 6) };
    assert.equal(describe(recovered), describe({ ...expected, entries: entries.slice(5) }));
    const released = dependencies.events.filter(({ kind }) => kind === "segment-released");
    assert.equal(released.length, before.indexOf(holder));
  });

  test("rejects an index that no durable snapshot mark covers", async () => {
    const { wal } = await openOrCreate(createDependencies(new SimFileSystem()));
    await append(wal, { entries: [entry(1, 1)], hardState: hardState(1, 1) });
    const marked = markSnapshot(wal, mark(1, 1));
    assert.throws(() => wal.release(1), /durable snapshot/);
    await marked;
    await wal.release(1);
    await wal.close();
  });
});

suite("WriteAheadLog reports", () => {
  test("bytes, durations and events", async () => {
    const files = new SimFileSystem();
    const syncSeconds = new RecordingHistogram();
    const writeSeconds = new RecordingHistogram();
    const writtenBytes = new RecordingCounter();
    const logger = new RecordingLogger();
    const instruments = { syncSeconds, writeSeconds, writtenBytes };
    const onEvent = logWalEvents(logger);
    const dependencies = { ...createDependencies(files), instruments, onEvent };
    const { wal } = await openOrCreate(dependencies);
    for (let i = 1; i <= 3; i++) await append(wal, { entries: [entry(i, 1, "x".repeat(2000))] });
    await wal.close();
    assert.equal(syncSeconds.values.length, 3);
    assert.ok(writtenBytes.total > 6000);
    assert.ok(writeSeconds.values.length >= 3);
    assert.deepEqual(logger.messages(), [
      "recovered the log",
      "recovered the log",
      "began a log segment",
    ]);
    assert.deepEqual(wal.status(), {
      state: "closed",
      segments: 2,
      activeSequence: 1,
      activeBytes: wal.status().activeBytes,
      lastIndex: 3,
      snapshotIndex: 0,
      waiting: 0,
      syncMillis: 0,
    });
  });
});
