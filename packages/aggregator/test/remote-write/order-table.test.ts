import assert from "node:assert/strict";
import { test } from "node:test";
import { OrderTable, word } from "../../src/remote-write/pass-through/order-table.ts";

/** Looks a series up and gives it a request number. @returns The number that it had. */
function note(table: OrderTable, series: number, request: number, second = 0, entriesMax = 1e6) {
  table.reserve(1, second, entriesMax);
  const at = table.obtain(Math.imul(series, 0x9e37_79b1), series);
  const { words } = table.entries;
  const before = words[at + word.request];
  words[at + word.request] = request;
  words[at + word.second] = second;
  return before;
}

test("a table that grows keeps the latest of each series, also in a checkpoint made meanwhile", () => {
  const table = new OrderTable();
  const expected = new Map<number, number>();
  for (let request = 1; request < 30_000; request++) {
    const series = request % 3 === 0 ? (request * 7_919) % (request - 1) : request;
    assert.equal(note(table, series, request), expected.get(series) ?? 0);
    expected.set(series, request);
    if (request % 1_499 !== 0) continue;
    const copy = new OrderTable();
    copy.restore([...table.save()], 0);
    assert.ok([...expected].every(([each, last]) => note(copy, each, last) === last));
  }
});

test("a full table drops the series that have ended, and all if too many are recent", () => {
  const table = new OrderTable();
  for (let series = 0; series < 50_000; series++) note(table, series, 1, series, 8_192);
  assert.deepEqual([note(table, 49_500, 2, 50_000), note(table, 0, 2, 50_000)], [1, 0]);
  for (let series = 0; series < 50_000; series++) note(table, -series, 1, 50_000, 8_192);
  assert.ok(table.entries.words.byteLength <= 32 * 8_192);
});
