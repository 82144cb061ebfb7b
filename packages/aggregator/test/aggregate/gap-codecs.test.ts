import assert from "node:assert/strict";
import { test } from "node:test";
import { noBuckets } from "@quorate/samples";
import type { Gap } from "../../src/aggregate/kinds/accumulator.ts";
import { gapsCodec, missedCodec } from "../../src/storage/gap-codecs.ts";

test("gaps of counters and of histograms, and missed samples, are read as they were written", () => {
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
  const read = gapsCodec.read(structuredClone(gapsCodec.write(gaps)));
  assert.deepEqual(JSON.parse(JSON.stringify([...read])), JSON.parse(JSON.stringify([...gaps])));
  const missed = new Map([[15_000, 2]]).set(12_000, 0);
  assert.deepEqual(missedCodec.read(missedCodec.write(missed)), missed);
  assert.throws(() => missedCodec.read([15_000]), /expected a number/);
});
