import assert from "node:assert/strict";
import { test } from "node:test";
import { rateText } from "../src/page/format.ts";

/** What a page shows in its first two minutes, for a counter that rises in bursts. */
function shown(perSecond: number, gapSeconds: number, firstSeconds: number): readonly string[] {
  const readings = Array.from({ length: 61 }, (_, poll) => {
    const bursts = Math.floor((2 * poll - firstSeconds) / gapSeconds) + 1;
    return [2_000 * poll, perSecond * gapSeconds * bursts] as const;
  });
  return [...new Set(readings.map((_, at) => rateText(readings.slice(0, at + 1))))];
}

test("a rate is a dash until it is known, wherever the first burst falls", () => {
  for (const gapSeconds of [2, 10, 30])
    for (let first = 1; first <= gapSeconds; first += 1)
      assert.deepEqual(shown(20, gapSeconds, first), ["–", "20"], `${gapSeconds} s, ${first} s`);
  for (const first of [1, 59]) assert.deepEqual(shown(20, 60, first).slice(0, 2), ["–", "20"]);
});

test("a counter that stands still has the rate 0 in the end", () => {
  assert.deepEqual(shown(0, 10, 1), ["–", "0"]);
});

test("a counter that stops has the rate 0 as soon as it has missed two bursts", () => {
  const readings = Array.from(
    { length: 61 },
    (_, poll) => [2_000 * poll, 300 * Math.floor(Math.min(poll, 30) / 5)] as const,
  );
  const after = (seconds: number): string => rateText(readings.slice(0, 31 + seconds / 2));
  assert.deepEqual([after(0), after(20), after(22), after(60)], ["30", "30", "0", "0"]);
});
