import assert from "node:assert/strict";
import { test } from "node:test";
import { databaseOf, readerOf } from "./snapshot-setting.ts";

test("BoltWriter makes trees of any size in which every branch has two children or more", () => {
  // Four of these keys fill a page, so that 130 rows make four levels.
  const rows = Array.from({ length: 130 }, (_, at) => {
    return [Buffer.from(String(at).padStart(1_000, "0")), Buffer.of(at)] as const;
  });
  for (let count = 0; count <= rows.length; count++) {
    const file = databaseOf({ key: rows.slice(0, count) });
    assert.deepEqual([...readerOf(file).rows("key")], rows.slice(0, count));
    for (let at = 0; at < file.length; at += 4096 * (1 + file.readUInt32LE(at + 12))) {
      const isBranch = file.readUInt16LE(at + 8) === 1;
      assert.ok(!isBranch || file.readUInt16LE(at + 10) >= 2, `${count} rows, page ${at / 4096}`);
    }
  }
});
