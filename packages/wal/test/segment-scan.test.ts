import assert from "node:assert/strict";
import { describe as suite, test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { toLogIndex } from "@quorate/raft";
import { SimFileSystem } from "../../../test/support/sim/index.ts";
import { encodeSegmentHead } from "../src/payloads.ts";
import {
  paddingBytes,
  readRecord,
  recordHeaderBytes,
  writeRecordHeader,
  type RecordType,
} from "../src/record.ts";
import { lengthWithoutZeros, type SegmentBytes } from "../src/segment-bytes.ts";
import { scanSegment } from "../src/segment-scan.ts";
import {
  append,
  createDependencies,
  entry,
  metadata,
  openOrCreate,
  segmentPaths,
} from "./harness.ts";
import { inspectSegment } from "./inspect-segment.ts";

const salt = 0x12345678;

/** Builds a segment record by record. */
class SegmentBuilder {
  readonly bytes = new Uint8Array(4096);
  /** The offsets of the records, starting with the head. */
  readonly offsets: number[] = [];
  end = 0;
  #crc = 0;

  constructor() {
    const fields = { hardState: undefined, snapshot: undefined };
    const head = { salt, sequence: 0, metadata, nextIndex: toLogIndex(1), ...fields };
    this.add("segment-head", encodeSegmentHead(head), 0);
  }

  add(type: RecordType, payload: Uint8Array, syncedBytes: number, previousCrc = this.#crc): this {
    const offset = this.end;
    const header = new DataView(this.bytes.buffer, offset, recordHeaderBytes);
    const ownSalt = type === "segment-head" ? 0 : salt;
    const context = { salt: ownSalt, previousCrc, syncedBytes, offset };
    this.#crc = writeRecordHeader(header, type, [payload], context);
    this.bytes.set(payload, offset + recordHeaderBytes);
    this.offsets.push(offset);
    this.end = offset + recordHeaderBytes + payload.length + paddingBytes(payload.length);
    return this;
  }

  scan(): string {
    let count = 0;
    const { end, durableBytes, tail } = scanSegment(
      "segment",
      contentOf(this.bytes),
      () => count++,
    );
    return `${count} records to ${end}, durable to ${durableBytes}, ${tail.kind}`;
  }
}

function contentOf(bytes: Uint8Array): SegmentBytes {
  return { bytes, writtenEnd: lengthWithoutZeros(bytes) };
}

const payload = new Uint8Array(20).fill(1);

suite("readRecord", () => {
  test("a record is valid only with its salt and at its offset", () => {
    const { bytes, offsets } = new SegmentBuilder().add("append", payload, 0);
    const at = offsets[1] ?? 0;
    const found = readRecord(bytes, at, salt);
    assert.ok(!("kind" in found));
    assert.deepEqual(found.payload, payload);
    const salted = readRecord(bytes, at, salt + 1);
    assert.ok("kind" in salted && salted.problem === "the checksum is wrong");
    const moved = new Uint8Array(4096);
    moved.set(bytes.subarray(at, at + 200), at + 8);
    const misplaced = readRecord(moved, at + 8, salt);
    assert.ok("kind" in misplaced && misplaced.problem === "the record belongs to another offset");
  });

  test("bytes after the payload must be zeros", () => {
    const { bytes, end, offsets } = new SegmentBuilder().add("append", payload, 0);
    bytes[end - 1] = 1;
    const found = readRecord(bytes, offsets[1] ?? 0, salt);
    assert.ok("kind" in found && found.problem === "the padding is not zero");
  });

  test("it never reads or allocates beyond the file, whatever length the header claims", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 120 }),
        fc.nat(100),
        fc.nat(2 ** 32 - 1),
        (bytes, offset, length) => {
          const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
          if (offset + 8 <= bytes.length) {
            view.setUint32(offset, length, true);
            view.setUint32(offset + 4, 0x4c575102, true);
          }
          assert.ok("kind" in readRecord(bytes, Math.min(offset, bytes.length), 0));
        },
      ),
      { numRuns: 500, seed: 1 },
    );
  });
});

test("lengthWithoutZeros finds the last byte that is not zero, wherever it is", () => {
  const bytes = new Uint8Array(3 * 4096 + 5);
  assert.equal(lengthWithoutZeros(bytes), 0);
  for (const last of [0, 1, 4, 5, 4095, 4096, 4100, 4101, 8192, 8197, bytes.length - 1]) {
    bytes[last] = 1;
    assert.equal(lengthWithoutZeros(bytes), last + 1);
  }
  assert.equal(lengthWithoutZeros(bytes.subarray(0, 0)), 0);
});

suite("scanSegment", () => {
  test("reads all records up to the zeros after the last one", () => {
    const segment = new SegmentBuilder()
      .add("append", payload, 0)
      .add("sync-mark", new Uint8Array(0), 112);
    assert.equal(segment.scan(), "2 records to 144, durable to 112, clean");
  });

  test("a good record that does not follow the one before ends the log", () => {
    const segment = new SegmentBuilder().add("append", payload, 0).add("append", payload, 0, 7);
    assert.equal(segment.scan(), "1 records to 120, durable to 72, torn");
  });

  test("damage is a torn tail unless a later good record says that it was durable", () => {
    // Records at 72, 120 and 168; the first is damaged.
    const cases = [
      { synced: [0, 0, 0], expected: "torn" },
      { synced: [72, 72, 72], expected: "torn" },
      { synced: [72, 72, 73], expected: "corrupt" },
      { synced: [72, 120, 120], expected: "corrupt" },
    ] as const;
    for (const { synced, expected } of cases) {
      const segment = new SegmentBuilder();
      for (const bytes of synced) segment.add("append", payload, bytes);
      segment.bytes[100] = 9;
      assert.equal(segment.scan(), `0 records to 72, durable to 72, ${expected}`, synced.join());
    }
  });

  test("a damaged record does not count as proof", () => {
    const segment = new SegmentBuilder().add("append", payload, 0).add("append", payload, 120);
    segment.bytes[100] = 9;
    segment.bytes[150] = 9;
    assert.equal(segment.scan(), "0 records to 72, durable to 72, torn");
  });

  test("a record that proves durability is found even if it ends in zeros at the end of the file", () => {
    const segment = new SegmentBuilder();
    segment.add("append", new Uint8Array(4096 - 72 - 2 * recordHeaderBytes), 0);
    segment.add("sync-mark", new Uint8Array(0), segment.end);
    assert.equal(segment.end, 4096);
    segment.bytes.fill(0, 72, 96);
    assert.equal(segment.scan(), "0 records to 72, durable to 72, corrupt");
  });

  test("many false headers of long records cannot delay a start", () => {
    const bytes = new Uint8Array(1 << 22);
    bytes.set(new SegmentBuilder().bytes.subarray(0, 72));
    const view = new DataView(bytes.buffer);
    for (let offset = 72; offset < bytes.length - 32; offset += 24) {
      view.setUint32(offset, bytes.length - offset - 32, true);
      view.setUint32(offset + 4, 0x4c575102, true);
      view.setUint32(offset + 16, 1 << 22, true);
      view.setUint32(offset + 20, offset, true);
    }
    const { tail } = scanSegment("segment", contentOf(bytes), () => undefined);
    // Counts as corrupt after checksums over 8 times the file, not 170,000 times.
    assert.equal(tail.kind, "corrupt");
  });
});

suite("segments of a log", () => {
  test("have different salts", async () => {
    const files = new SimFileSystem();
    const { wal } = await openOrCreate(createDependencies(files));
    for (let i = 1; i < 9; i++) await append(wal, { entries: [entry(i, 1, "x".repeat(1500))] });
    await wal.close();
    const paths = await segmentPaths(files);
    const heads = await Promise.all(paths.map((path) => inspectSegment(files, path)));
    const salts = new Set(heads.map(({ head }) => head.salt));
    assert.ok(paths.length > 2);
    assert.equal(salts.size, paths.length);
    assert.ok(!salts.has(0));
  });
});
