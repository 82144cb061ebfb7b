import assert from "node:assert/strict";
import { test } from "node:test";
import * as zlib from "node:zlib";
import { unpack } from "../src/unpack.ts";
import { zstdFrames } from "../src/zstd-frames.ts";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
/** A Zstandard frame: the magic number, the frame header, then each block with its header. */
const plain = hex("28b52ffd 2002 110000 7570");
const repeated = hex("28b52ffd 0000 1a0000 61 090000 62");
const checked = hex("28b52ffd642c004d00001063630100272ac0020c78047e");
const skippable = hex("5a2a4d18 01000000 ff");
const all = Buffer.concat([plain, skippable, repeated, checked]);

test("zstdFrames finds each frame, and rejects one that is cut off", () => {
  assert.deepEqual(zstdFrames(all), [plain, repeated, checked]);
  for (const frame of [plain, repeated, checked, skippable])
    for (let end = 1; end < frame.length; end++)
      assert.throws(() => zstdFrames(frame.subarray(0, end)), /cut off/);
  assert.throws(() => zstdFrames(Buffer.from("hello")), /magic number/);
  assert.throws(() => zstdFrames(Buffer.alloc(1_001 * plain.length, plain)), RangeError);
});

test("unpack decompresses all zstd frames, or rejects the encoding if Node lacks zstd", () => {
  if (!("zstdDecompressSync" in zlib)) {
    assert.throws(() => unpack(all, "zstd", 999), { status: 415, message: /snappy, gzip or/ });
    return;
  }
  assert.equal(String(unpack(all, "zstd", 306)), `upaaab${"c".repeat(300)}`);
  assert.throws(() => unpack(all, "zstd", 305), { status: 413 });
  assert.throws(() => unpack(all.subarray(0, -5), "zstd", 999), { status: 400 });
});
