import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FixedWidthReader,
  FixedWidthWriter,
  joinChunks,
  type FixedWidthErrors,
} from "@quorate/encoding";
import { fc } from "../../../test/support/property.ts";

const errors: FixedWidthErrors = {
  truncated: (left, expected) => new RangeError(`${left} left, expected ${expected}`),
  leftOver: (left) => new RangeError(`${left} left over`),
  notSafe: (value) => new RangeError(`${value} is not safe`),
};

test("fields are little-endian and as wide as their names say", () => {
  const writer = new FixedWidthWriter(0);
  writer.u8(1);
  writer.u16(0x0203);
  writer.u32(0x04050607);
  writer.u64(0x08090a0b0c0d0e0fn);
  writer.safeInteger(2 ** 53 - 1);
  writer.bytes(Uint8Array.of(7, 8));
  assert.equal(
    Buffer.from(joinChunks(writer.finish())).toString("hex"),
    "01" + "0302" + "07060504" + "0f0e0d0c0b0a0908" + "ffffffffffff1f00" + "0708",
  );
});

test("what was written is read, however long and wherever it lies", async () => {
  const field = fc.oneof(
    fc.record({ kind: fc.constant("u8" as const), value: fc.nat(0xff) }),
    fc.record({ kind: fc.constant("u16" as const), value: fc.nat(0xffff) }),
    fc.record({ kind: fc.constant("u32" as const), value: fc.nat(0xffffffff) }),
    fc.record({ kind: fc.constant("safeInteger" as const), value: fc.maxSafeNat() }),
    fc.record({ kind: fc.constant("u64" as const), value: fc.bigInt(0n, 2n ** 64n - 1n) }),
    fc.record({
      kind: fc.constant("bytes" as const),
      value: fc.constantFrom(0, 1, 2047, 2048, 5000).map((size) => new Uint8Array(size).fill(size)),
    }),
  );
  await fc.assert(
    fc.property(fc.array(field), fc.nat(100), (fields, capacity) => {
      const writer = new FixedWidthWriter(capacity);
      for (const { kind, value } of fields) {
        if (kind === "u64") writer.u64(value);
        else if (kind === "bytes") writer.bytes(value);
        else writer[kind](value);
      }
      const bytes = Buffer.concat([Buffer.alloc(3), ...writer.finish()]).subarray(3);
      const reader = new FixedWidthReader(bytes, errors);
      for (const { kind, value } of fields) {
        if (kind === "bytes") assert.deepEqual([...reader.bytes(value.length)], [...value]);
        else assert.equal(reader[kind](), value);
      }
      reader.end();
    }),
  );
});

test("long bytes are not copied", () => {
  const writer = new FixedWidthWriter(8);
  const long = new Uint8Array(2048);
  writer.u8(1);
  writer.bytes(long);
  writer.u8(2);
  assert.deepEqual(writer.finish(), [Uint8Array.of(1), long, Uint8Array.of(2)]);
  assert.equal(writer.finish()[1], long);
});

test("damaged bytes give the errors of the format", () => {
  const reader = new FixedWidthReader(new Uint8Array(9).fill(0xff), errors);
  assert.equal(reader.u8(), 255);
  assert.throws(() => reader.end(), { message: "8 left over" });
  assert.throws(() => reader.bytes(9), { message: "8 left, expected 9" });
  assert.throws(() => reader.safeInteger(), { message: /^18446744073709552000 is not safe/ });
  assert.throws(() => reader.u8(), { message: "0 left, expected 1" });
});
