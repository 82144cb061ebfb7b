import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { Scratch } from "../src/scratch.ts";
import { unpack } from "../src/unpack.ts";

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
/** A Zstandard frame: the magic number, the frame header, then each block with its header. */
const plain = hex("28b52ffd 2002 110000 7570");
const repeated = hex("28b52ffd 0000 1a0000 61 090000 62");
const checked = hex("28b52ffd642c004d00001063630100272ac0020c78047e");
const skippable = hex("5a2a4d18 01000000 ff");
const all = Buffer.concat([plain, skippable, repeated, checked]);

const scratches = [undefined, new Scratch()];
const packers = [
  ["zstd", zstdCompressSync],
  ["gzip", gzipSync],
] as const;

test("unpack rejects a zstd frame that is cut off, and bytes that are no frame", () => {
  const rejects = (bytes: Buffer): void => {
    for (const scratch of scratches)
      assert.throws(() => unpack(bytes, "zstd", 999, scratch), { status: 400 });
  };
  for (const frame of [plain, repeated, checked, skippable])
    for (let end = 1; end < frame.length; end++) {
      rejects(frame.subarray(0, end));
      rejects(Buffer.concat([plain, frame.subarray(0, end)]));
    }
  rejects(Buffer.from("hello"));
  rejects(Buffer.concat([all, Buffer.from("hello")]));
});

test("unpack decompresses all zstd frames", () => {
  for (const scratch of scratches) {
    assert.equal(String(unpack(all, "zstd", 306, scratch)), `upaaab${"c".repeat(300)}`);
    assert.throws(() => unpack(all, "zstd", 305, scratch), { status: 413 });
    assert.throws(() => unpack(all.subarray(0, -5), "zstd", 999, scratch), { status: 400 });
  }
});

test("unpack decompresses all members of gzip, and rejects one that is cut off", () => {
  const members = Buffer.concat([gzipSync("up"), gzipSync("down")]);
  for (const scratch of scratches) {
    assert.equal(String(unpack(members, "gzip", 6, scratch)), "updown");
    assert.throws(() => unpack(members, "gzip", 5, scratch), { status: 413 });
    assert.throws(() => unpack(members.subarray(0, -1), "gzip", 6, scratch), { status: 400 });
  }
});

test("unpack uses the scratch memory for zstd and gzip, as far as the result fits", () => {
  for (const [encoding, pack] of packers) {
    const scratch = new Scratch();
    const room = unpack(pack("first"), encoding, 5, scratch).buffer;
    for (const size of [0, 700_000, 3, room.byteLength, room.byteLength + 1]) {
      const content = Buffer.alloc(size, `${size} bytes`);
      const unpacked = unpack(pack(content), encoding, size + 1, scratch);
      assert.ok(content.equals(unpacked), `${size} bytes of ${encoding}`);
      if (size > 0) assert.equal(unpacked.buffer === room, size <= room.byteLength);
    }
  }
});
