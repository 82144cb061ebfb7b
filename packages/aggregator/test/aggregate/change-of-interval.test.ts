/**
 * The bounds that the manual and `rules apply` state for `rate()` after a change of a rule's
 * interval.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

type Point = readonly [seconds: number, value: number];

/** The total of a counter that rises by 1 a second, around a cut-over at 0. */
function totalOf(before: number, after: number): readonly Point[] {
  const text = (seconds: number) =>
    `rules: [{ name: x, match: x_total, without: [pod], interval: ${seconds}s }]`;
  const cutover = 10 * before * after;
  const harness = new Harness(rulesOf(text(after), rulesOf(text(before)), cutover));
  const results = [];
  for (let seconds = cutover - 500; seconds < cutover + 400; seconds++) {
    harness.add([['x_total{pod="a"}', seconds + 0.5, 1e6 + seconds]]);
    results.push(...Object.entries(harness.close(seconds)));
  }
  return results.map(([key, value]) => [Number(/[\d.]+$/.exec(key)?.[0]) - cutover, Number(value)]);
}

/**
 * PromQL's `rate()`, which extrapolates to an end of the range only across 1.1 average intervals.
 */
function rateOf(total: readonly Point[], begin: number, end: number): number {
  const points = total.filter(([seconds]) => seconds > begin && seconds <= end);
  const increase = points.reduce(
    (sum, [, value], at) => sum + Math.max(0, value - (points[at - 1]?.[1] ?? value)),
    0,
  );
  const first = points[0]?.[0] ?? 0;
  const last = points.at(-1)?.[0] ?? 0;
  const average = (last - first) / (points.length - 1);
  const reach = (gap: number) => (gap < 1.1 * average ? gap : average / 2);
  return (
    ((increase / (last - first)) * (last - first + reach(first - begin) + reach(end - last))) /
    (end - begin)
  );
}

for (const [before, after, percent] of [
  [15, 60, 22],
  [60, 15, 21],
  [1, 60, 25],
  [46, 60, 15],
] as const) {
  test(`rate() over 4m is up to ${percent} % low after a change from ${before}s to ${after}s`, () => {
    const total = totalOf(before, after);
    const rates = Array.from({ length: 300 }, (_, at) => rateOf(total, at - 240.01, at - 0.01));
    assert.equal(Math.round(100 * (1 - Math.min(...rates))), percent);
  });
}
