import assert from "node:assert/strict";
import * as fc from "fast-check";
import { compressSync, uncompressSync } from "snappy";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { uncompressSnappy } from "../src/snappy.ts";

/** Generates texts whose pieces repeat at many distances and lengths. */
const texts = fc
  .tuple(
    fc.array(fc.uint8Array({ minLength: 1, maxLength: 400, size: "max" }), { minLength: 1 }),
    fc.array(fc.tuple(fc.nat(), fc.nat(400), fc.nat(40)), { maxLength: 60, size: "max" }),
  )
  .map(([pieces, uses]) =>
    Buffer.concat(
      uses.flatMap(([which, length, times]) =>
        Array<Uint8Array>(times).fill(
          pieces[which % pieces.length]?.subarray(0, length) ?? Buffer.of(),
        ),
      ),
    ),
  );

function outcomeOf(read: () => Uint8Array | string): Buffer | "rejected" {
  try {
    return Buffer.from(read());
  } catch {
    return "rejected";
  }
}

fuzz(
  "uncompressSnappy gives what the library gives, also for damaged input and into used memory",
  { inputs: fc.tuple(texts, fc.array(fuzzDamage, { maxLength: 2 })), runs: 500 },
  ([text, damages]) => {
    const packed = damages.reduce<Buffer>(damage, compressSync(text));
    const used = (size: number) => new Uint8Array(size).fill(0xaa).buffer;
    const ours = outcomeOf(() => uncompressSnappy(packed, 2 ** 24, used));
    assert.deepEqual(
      ours,
      outcomeOf(() => uncompressSync(packed, { asBuffer: true })),
    );
  },
);
