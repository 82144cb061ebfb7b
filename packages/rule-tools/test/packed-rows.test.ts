import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { PackedRows } from "../src/suggest/packed-rows.ts";

test("packed rows come back as they were added, whatever their sizes and numbers", async () => {
  const cell = fc.oneof(fc.nat(300), fc.nat(2 ** 31 - 1));
  await fc.assert(
    fc.property(fc.array(fc.array(cell, { maxLength: 200 })), (rows) => {
      const packed = new PackedRows();
      for (const row of rows) packed.add(row);
      const isOdd = (each: number): boolean => each % 2 === 1;
      const read: number[][] = [];
      packed.forEach((cells, size) => read.push([...cells.subarray(0, size)]));
      assert.deepEqual(read, rows);
      const { cells, ends } = packed.unpack(isOdd);
      assert.deepEqual(
        [...ends].map((end, row) => [...cells.subarray(ends[row - 1] ?? 0, end)]),
        rows.map((row) => row.filter(isOdd)),
      );
    }),
  );
});
