import assert from "node:assert/strict";
import { test } from "node:test";
import { compareAlerts, compareValues, type Curve } from "../src/verify/compare.ts";
import { comparisonOf, lookbackOf, queryOf, withChoices } from "../src/verify/query-text.ts";

/** A value for each of 101 steps of a second; NaN is none. */
type Shape = (step: number) => number;
const allowance = {
  startMillis: 0,
  endMillis: 100_000,
  stepMillis: 1_000,
  delayMillis: 4_000,
  tolerance: 0.05,
};
const none = Number.NaN;
const burst =
  (from: number, to: number, high: number, low = 0): Shape =>
  (step) =>
    step >= from && step <= to ? high : low;

function curves(shape: Shape, labels = {}): Curve[] {
  const all = Array.from({ length: 101 }, (_, step) => [1_000 * step, shape(step)] as const);
  const points = all.filter(([, value]) => !Number.isNaN(value));
  return points.length === 0 ? [] : [{ labels, points }];
}

test("compareValues tells faults from delay and noise", () => {
  const cases: Record<string, [Shape, Shape, string]> = {
    "within the tolerance": [() => 100, () => 96, "agrees"],
    delayed: [burst(30, 60, 9), burst(34, 64, 9), "agrees"],
    "a shorter and higher burst": [burst(30, 48, 1 / 285), burst(32, 47, 1 / 240), "agrees"],
    "a spike between two results": [burst(30, 31, 9), () => 0, "agrees"],
    "a series that begins later": [burst(30, 60, 9, none), burst(34, 64, 9, none), "agrees"],
    "a new total's start": [
      burst(30, 60, 9, none),
      (step) => (step === 30 ? 0 : burst(30, 60, 9, none)(step)),
      "agrees",
    ],
    infinite: [burst(30, 60, Infinity), burst(32, 62, Infinity), "agrees"],
    "a much higher burst of the same area": [burst(30, 41, 2), burst(33, 40, 3), "agrees"],
    "half of a jagged curve": [(step) => step % 3, (step) => (step % 3) / 2, "differs"],
    "too late": [burst(30, 60, 9), burst(35, 65, 9), "differs"],
    doubled: [() => 100, () => 200, "differs"],
    swinging: [() => 100, (step) => (step % 2 ? 67 : 133), "differs"],
    "half an incident": [burst(30, 60, 7), burst(30, 60, 3.5), "differs"],
    "an invented spike": [() => 1, burst(30, 30, 9, 1), "differs"],
    "a hole": [() => 1, burst(30, 30, none, 1), "differs"],
    missing: [() => 0, () => none, "differs"],
    "a missing sparse series": [(step) => (step % 3 ? none : 1), () => none, "differs"],
    invented: [() => none, () => 0, "differs"],
    "infinite on one side": [() => 1, () => Infinity, "differs"],
    nothing: [() => none, () => none, "empty"],
  };
  for (const [name, [raw, aggregated, verdict]] of Object.entries(cases)) {
    const sides = { raw: curves(raw), aggregated: curves(aggregated) };
    assert.equal(compareValues(sides, allowance).verdict, verdict, name);
  }
});

test("compareValues says when and by how much, the worst first", () => {
  const raw = [...curves(() => 1, { a: "1", b: "2" }), ...curves(() => 1, { pod: "lost" })];
  const aggregated = curves(burst(30, 39, 2, 1), { b: "2", a: "1" });
  const [first, second] = compareValues({ raw, aggregated }, allowance).differences;
  assert.deepEqual([first?.labels, first?.aggregated], [{ pod: "lost" }, undefined]);
  assert.deepEqual(second, {
    labels: { a: "1", b: "2" },
    fromMillis: 30_000,
    toMillis: 39_000,
    durationMillis: 10_000,
    atMillis: 30_000,
    raw: 1,
    aggregated: 2,
    share: 0.5,
  });
});

test("compareAlerts counts an episode as one-sided only if the other side is not near", () => {
  const cases: Record<string, [Shape, Shape, known: string, unknown: string]> = {
    delayed: [burst(30, 40, 200), burst(34, 44, 200), "both", "both"],
    missed: [burst(30, 60, 200), burst(30, 60, 90), "rawOnly", "rawOnly"],
    false: [() => 0, burst(30, 60, 200), "aggregatedOnly", "aggregatedOnly"],
    "near the threshold": [burst(30, 60, 101), burst(30, 60, 99), "near", "rawOnly"],
    "nearly long enough": [burst(30, 40, 200), burst(32, 40, 200), "near", "near"],
    "far too short": [burst(30, 70, 200), burst(32, 40, 200), "rawOnly", "rawOnly"],
    pending: [burst(30, 39, 200), () => 0, "", ""],
  };
  const above = (shape: Shape): Curve[] => curves((step) => (shape(step) > 100 ? 1 : none));
  for (const [name, [raw, aggregated, ...expected]] of Object.entries(cases)) {
    const known = {
      operator: ">",
      value: 100,
      raw: curves(raw),
      aggregated: curves(aggregated),
    } as const;
    const sides = { raw: above(raw), aggregated: above(aggregated) };
    const kinds = [known, undefined].map((threshold) => {
      const { verdict: _, ...lists } = compareAlerts(
        sides,
        { forMillis: 10_000, threshold },
        allowance,
      );
      return Object.entries(lists)
        .flatMap(([kind, list]) => list.map(() => kind))
        .join();
    });
    assert.deepEqual(kinds, expected, name);
  }
});

test("an expression becomes a query without being parsed", () => {
  for (const [text, expected] of [
    [
      'rate(x{a="$a:80",b=~"[[b]]|c",c!="$c"}[$__rate_interval])',
      'rate(x{a=~".*:80",b=~"(?:.*)|c",c=~".*"}[60s])',
    ],
    ['f(x{a="#"}[$__range]) / $__range_s # why', 'f(x{a="#"}[300s]) / 300'],
    ['label_replace(x, "a", "$1", "b", "(.*)")', 'label_replace(x, "a", "$1", "b", "(.*)")'],
    ["topk($k, x)", "topk(100000, x)"],
    ["sum by ($label) (x)", undefined],
  ] as const) {
    const query = queryOf(text, 15_000);
    assert.equal(query && withChoices(query), expected);
  }
  assert.deepEqual(comparisonOf("(a or b) >= 1e-3"), {
    left: "(a or b)",
    operator: ">=",
    value: 0.001,
  });
  for (const text of ["a and b > 1", "a > bool 1", "a > b", "a > e"])
    assert.equal(comparisonOf(text), undefined, text);
  assert.equal(lookbackOf('f(g(x{a="[9d]"}[1m] offset 2m)[4m:1s]) / g(y[30s])'), 420_000);
});
