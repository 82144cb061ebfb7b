import assert from "node:assert/strict";
import { test } from "node:test";
import { unpack } from "../src/unpack.ts";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
/** A Zstandard frame: the magic number, the frame header, then each block with its header. */
const plain = hex("28b52ffd 2002 110000 7570");
const repeated = hex("28b52ffd 0000 1a0000 61 090000 62");
const checked = hex("28b52ffd642c004d00001063630100272ac0020c78047e");
const skippable = hex("5a2a4d18 01000000 ff");
const all = Buffer.concat([plain, skippable, repeated, checked]);

test("unpack rejects a zstd frame that is cut off, and bytes that are no frame", () => {
  const rejects = (bytes: Buffer): void =>
    assert.throws(() => unpack(bytes, "zstd", 999), { status: 400 });
  for (const frame of [plain, repeated, checked, skippable])
    for (let end = 1; end < frame.length; end++) {
      rejects(frame.subarray(0, end));
      rejects(Buffer.concat([plain, frame.subarray(0, end)]));
    }
  rejects(Buffer.from("hello"));
  rejects(Buffer.concat([all, Buffer.from("hello")]));
});

test("unpack decompresses all zstd frames", () => {
  assert.equal(String(unpack(all, "zstd", 306)), `upaaab${"c".repeat(300)}`);
  assert.throws(() => unpack(all, "zstd", 305), { status: 413 });
  assert.throws(() => unpack(all.subarray(0, -5), "zstd", 999), { status: 400 });
});
