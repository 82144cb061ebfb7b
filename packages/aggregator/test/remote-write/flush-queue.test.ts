import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  SeededRandom,
  SimClock,
  SimCrashedError,
  SimFileSystem,
  SimScheduler,
} from "../../../../test/support/sim/index.ts";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import type { Flush } from "../../src/index.ts";
import { writeFlush } from "../../src/storage/flush-file.ts";
import { FlushQueue, type FlushQueueOptions } from "../../src/storage/flush-queue.ts";

const directory = "/data/flushes";

function flush(endMillis: number, windowMillis: number = 10, bytes: number = 100): Flush {
  const random = new SeededRandom(BigInt(endMillis * 1000 + windowMillis));
  const requests = [random.nextBytes(bytes), random.nextBytes(bytes)];
  return { windowMillis, endMillis, requests, samples: 2 };
}

function open(
  files: SimFileSystem,
  options: FlushQueueOptions = { directory },
  logger: RecordingLogger = new RecordingLogger(),
): Promise<FlushQueue> {
  const clock = new SimClock(new SimScheduler(), { wallMillis: 1000 });
  return FlushQueue.open(options, { files, clock, logger });
}

/** Reads and drops all flushes, and returns them in order. */
async function drain(queue: FlushQueue, windowMillis?: number): Promise<readonly Flush[]> {
  const found: Flush[] = [];
  for (;;) {
    const next = await queue.next(windowMillis);
    if (next === undefined) return found;
    found.push(next);
    await queue.drop(next.windowMillis, next.endMillis);
  }
}

describe("FlushQueue", () => {
  test("returns the oldest flush of each window length until it is dropped", async () => {
    const queue = await open(new SimFileSystem(), {});
    for (const end of [20, 10, 30, 10]) assert.equal(await queue.push(flush(end)), false);
    await queue.push(flush(15, 5));
    assert.deepEqual([queue.samples, queue.sizeBytes, queue.ageMillis], [8, 800, 990]);
    assert.deepEqual(
      [10, 5, 7].map((length) => queue.oldestEndMillis(length)),
      [10, 15, undefined],
    );
    assert.deepEqual(await queue.next(), flush(10));
    assert.deepEqual(await queue.next(5), flush(15, 5));
    assert.equal(await queue.next(7), undefined);
    await queue.drop(10, 20);
    // A slow replica closes a window after the leader has sent it. The push must be ignored.
    await queue.push(flush(20));
    assert.deepEqual(await drain(queue), [flush(15, 5), flush(30)]);
    assert.deepEqual([queue.samples, queue.sizeBytes, queue.ageMillis], [0, 0, 0]);
  });

  test("reports full at its size limits, and loses nothing beyond them", async () => {
    const memory = await open(new SimFileSystem(), { memoryBytesMax: 300 });
    const disk = await open(new SimFileSystem(), {
      directory,
      memoryBytesMax: 300,
      diskBytesMax: 800,
    });
    const full: (readonly boolean[])[] = [];
    const ends = [10, 20, 30, 40, 50];
    for (const end of ends) {
      await memory.push(flush(end));
      assert.equal(await disk.push(flush(end)), true);
      full.push([memory.isFull, disk.isFull]);
    }
    const no = [false, false];
    const one = [true, false];
    const both = [true, true];
    assert.deepEqual(full, [no, one, one, both, both]);
    for (const queue of [memory, disk]) {
      assert.deepEqual(
        await drain(queue),
        ends.map((end) => flush(end)),
      );
      assert.equal(queue.isFull, false);
    }
  });

  test("keeps a flush in memory while the disk is full, and writes it when there is room", async () => {
    const files = new SimFileSystem({ capacityBytes: 40_000 });
    const logger = new RecordingLogger();
    const queue = await open(files, { directory, memoryBytesMax: 20_000 }, logger);
    assert.equal(await queue.push(flush(10, 10, 10_000)), true);
    assert.equal(await queue.push(flush(20, 10, 10_000)), false);
    assert.match(JSON.stringify(logger.records), /Cannot write.*ENOSPC/);
    assert.equal(queue.isFull, true);
    await queue.drop(10, 10);
    await queue.close();
    assert.equal(queue.isFull, false);
    files.killProcess();
    assert.deepEqual(await drain(await open(files)), [flush(20, 10, 10_000)]);
  });

  test("logs what is lost in a damaged file, and returns the intact requests", async () => {
    const files = new SimFileSystem();
    const queue = await open(files);
    for (const end of [10, 20, 30]) await queue.push(flush(end));
    files.flipBit(`${directory}/10-10.flush`, 36 + 50);
    const torn = await files.open(`${directory}/10-20.flush`, "write");
    await torn.truncate(36 + 199);
    files.flipBit(`${directory}/10-30.flush`, 9);
    files.killProcess();
    const logger = new RecordingLogger();
    const found = await drain(await open(files, { directory }, logger));
    assert.deepEqual(found, [
      { ...flush(10), requests: flush(10).requests.slice(1) },
      { ...flush(20), requests: flush(20).requests.slice(0, 1) },
    ]);
    assert.deepEqual(
      logger.records.map(({ fields }) => [fields["path"], fields["damagedRequests"]]),
      [
        [`${directory}/10-30.flush`, undefined],
        [`${directory}/10-10.flush`, 1],
        [`${directory}/10-20.flush`, 1],
      ],
    );
  });

  test("recovers pass-through flushes from the log and from files of their own, and removes both", async () => {
    const files = new SimFileSystem();
    await files.makeDirectory(directory);
    await writeFlush(files, `${directory}/0-1.flush`, flush(1, 0));
    const queue = await open(files);
    for (const end of [2, 3, 20_000, 20_001]) await queue.push(flush(end, 0));
    await queue.replace(flush(2, 0, 7));
    for (const end of [40_000, 40_001, 60_000, 80_000]) await queue.push(flush(end, 0));
    await (await files.open(`${directory}/originals-4`, "write")).truncate(0);
    // The last file ends within a record, as after a crash.
    await (await files.open(`${directory}/originals-5`, "write")).truncate(100);
    files.flipBit(`${directory}/originals-3`, 300);
    files.killProcess();
    const logger = new RecordingLogger();
    const found = await drain(await open(files, { directory }, logger));
    assert.deepEqual(found, [
      flush(1, 0),
      flush(2, 0, 7),
      ...[3, 20_000, 20_001, 40_000].map((end) => flush(end, 0)),
    ]);
    assert.deepEqual(
      logger.records.map(({ level, fields }) => [level, fields["path"], fields["after"]]),
      [
        ["error", `${directory}/originals-3`, "1970-01-01T00:00:40.000Z"],
        ["error", `${directory}/originals-4`, "1970-01-01T00:00:40.000Z"],
      ],
    );
    assert.deepEqual(await files.list(directory), []);
  });

  // The step of 600 puts two flushes into each file of the pass-through log.
  for (const [what, window, step] of [
    ["results", 10, 1],
    ["pass-through samples", 0, 600],
  ] as const) {
    test(`a power cut at any file operation loses no ${what} that were on disk`, async () => {
      let crashes = 0;
      // Begin at operation 3, because the first two create the parent directory.
      for (let at = 3; ; at += 1) {
        const files = new SimFileSystem({ random: new SeededRandom(BigInt(at)) });
        await files.makeDirectory("/data");
        await files.syncDirectory("/");
        let hasCrashed = false;
        files.setFaultPolicy(({ sequence }) => {
          if (sequence !== at) return undefined;
          hasCrashed = true;
          return { kind: "crash", when: at % 2 === 0 ? "before" : "after", damage: "random" };
        });
        const saved = new Set<number>();
        let last = 0;
        try {
          const queue = await open(files);
          for (let end = 10; end <= 60 && !hasCrashed; end += 10) {
            last = end;
            if (await queue.push(flush(end * step, window))) saved.add(end);
            if (end % 30 !== 0 || hasCrashed) continue;
            for (const each of saved) if (each < end) saved.delete(each);
            await queue.drop(window, (end - 10) * step);
          }
        } catch (error) {
          if (!(error instanceof SimCrashedError)) throw error;
        }
        if (!hasCrashed) break;
        crashes += 1;
        files.setFaultPolicy(undefined);
        const logger = new RecordingLogger();
        const found = await drain(await open(files, { directory }, logger));
        const ends = found.map(({ endMillis }) => endMillis / step);
        const context = `operation ${at}: found ${ends.join()}, saved ${[...saved].join()}`;
        // Every recovered flush must be whole. Extra ones are allowed, such as those that were
        // being dropped.
        assert.deepEqual(
          found,
          ends.map((end) => flush(end * step, window)),
          context,
        );
        assert.ok(
          [...saved].every((end) => ends.includes(end)),
          context,
        );
        assert.ok((ends.at(-1) ?? 0) <= last, context);
        // In the log, a record that a power cut has torn cannot be told from a damaged one.
        assert.ok(window === 0 || !logger.records.some(({ level }) => level === "error"), context);
      }
      assert.ok(crashes > (window === 0 ? 20 : 40), `${crashes} crashes`);
    });
  }
});
