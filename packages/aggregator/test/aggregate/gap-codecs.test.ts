import assert from "node:assert/strict";
import { test } from "node:test";
import { noBuckets } from "@quorate/samples";
import { type Gap, GapTable } from "../../src/aggregate/gap-table.ts";
import { gapsCodec } from "../../src/storage/gap-codecs.ts";

test("gaps of counters and of histograms are read as they were written", () => {
  const times = { fromMillis: 5_000, toMillis: 65_000, intervalMillis: 10_000 };
  const counts = { count: 3, sum: 0, zeroCount: 3, positive: noBuckets, negative: noBuckets };
  const histogram = {
    ...counts,
    kind: "delta",
    hasReset: false,
    schema: 1,
    zeroThreshold: 0,
  } as const;
  const gaps = new Map<number, Gap>([
    [7, { ...times, increase: 1.5, isLate: true, series: "", histogram: undefined }],
    [2, { ...times, increase: 3, isLate: false, series: "a", histogram }],
  ]);
  for (let row = 100; row < 20_000; row += 100)
    gaps.set(row, {
      ...times,
      series: "",
      histogram: undefined,
      increase: row,
      fromMillis: row % 300,
      isLate: row > 900,
    });
  const table = new GapTable();
  for (const [row, gap] of gaps) table.set(row, gap);
  const copy = table.copy();
  table.delete(7);
  copy.delete(500);
  gaps.delete(500);
  const read = gapsCodec.read(structuredClone(gapsCodec.write(copy)));
  const plain = (gap: Gap | undefined): unknown => JSON.parse(JSON.stringify(gap));
  assert.deepEqual([read.size, copy.size], [gaps.size, gaps.size]);
  for (const [row, gap] of gaps) assert.deepEqual(plain(read.get(row)), plain(gap), `row ${row}`);
});
