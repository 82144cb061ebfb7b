import assert from "node:assert/strict";
import { test } from "node:test";
import { compareValues, type Curve } from "../src/verify/compare.ts";

/** A value for each second of an hour; NaN is none. */
type Shape = (second: number) => number;

const allowance = {
  startMillis: 0,
  endMillis: 3_600_000,
  stepMillis: 15_000,
  delayMillis: 120_000,
  tolerance: 0.05,
};
const none = Number.NaN;

function curvesOf(shape: Shape): Curve[] {
  const points = Array.from({ length: 241 }, (_, at) => [15_000 * at, shape(15 * at)] as const);
  const shown = points.filter(([, value]) => !Number.isNaN(value));
  return shown.length === 0 ? [] : [{ labels: {}, points: shown }];
}

function compare(raw: Shape, aggregated: Shape): ReturnType<typeof compareValues> {
  return compareValues({ raw: curvesOf(raw), aggregated: curvesOf(aggregated) }, allowance);
}

function excursion(from: number, seconds: number, inside: number, outside: number): Shape {
  return (second) => (second >= from && second < from + seconds ? inside : outside);
}

/** A counter that rises by one a second for some time. */
function counter(from: number, seconds: number): Shape {
  return (second) => Math.min(seconds, Math.max(0, second - from));
}

/** What a result shows: the last scrape of the last window of a minute. */
function coarser(shape: Shape): Shape {
  return (second) => shape(60 * Math.floor(second / 60) - 15);
}

/** The slope that `rate()` takes, between the first and the last sample in the range. */
function rate(total: Shape, rangeSeconds: number, intervalSeconds: number): Shape {
  const seconds = rangeSeconds - intervalSeconds;
  return (second) => (total(second) - total(second - seconds)) / seconds;
}

test("compareValues finds what the raw data show for a delay and the results lack", () => {
  const cases: Record<string, [Shape, Shape]> = {
    "an outage": [excursion(900, 180, 0, 1), () => 1],
    "two minutes of errors": [rate(counter(900, 120), 60, 15), () => 0],
    "an infinite value": [excursion(900, 180, Infinity, 1), () => 1],
    "a series that appears": [excursion(900, 180, 1, none), () => none],
    "most of a peak": [excursion(900, 180, 100, 10), excursion(900, 180, 20, 10)],
    "one of two outages": [
      (second) => excursion(900, 180, 0, 1)(second % 1_800),
      excursion(900, 180, 0, 1),
    ],
  };
  for (const [name, [raw, aggregated]] of Object.entries(cases))
    assert.equal(compare(raw, aggregated).verdict, "differs", name);
});

test("compareValues says when the results lack an outage", () => {
  assert.deepEqual(compare(excursion(900, 180, 0, 1), () => 1).differences, [
    {
      labels: {},
      fromMillis: 900_000,
      toMillis: 1_065_000,
      durationMillis: 180_000,
      atMillis: 900_000,
      raw: 0,
      aggregated: 1,
      share: 1,
    },
  ]);
});

test("compareValues names the peak of errors that the results lack", () => {
  assert.equal(compare(rate(counter(900, 120), 60, 15), () => 0).differences[0]?.raw, 1);
});

test("compareValues accepts coarser and later results, whatever an event's length and phase", () => {
  for (const from of [900, 915, 930, 945])
    for (let seconds = 15; seconds <= 360; seconds += 15) {
      const gauge = excursion(from, seconds, 0, 1);
      const appearing = excursion(from, seconds, 1, none);
      const total = counter(from, seconds);
      const cases: Record<string, [Shape, Shape]> = {
        gauge: [gauge, coarser(gauge)],
        appearing: [appearing, coarser(appearing)],
        "rate over 4m": [rate(total, 240, 15), rate(coarser(total), 240, 60)],
        "rate over 5m": [rate(total, 300, 15), rate(coarser(total), 300, 60)],
      };
      for (const [name, [raw, aggregated]] of Object.entries(cases))
        assert.deepEqual(compare(raw, aggregated).differences, [], `${name}: ${from}+${seconds} s`);
    }
});
