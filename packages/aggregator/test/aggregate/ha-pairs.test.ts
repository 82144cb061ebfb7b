import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const rules = (seconds: number) =>
  `rules: [{ name: x, match: x_total, without: [pod], replicaLabel: r, interval: ${seconds}s }]`;

test("a switch to a scraper whose clock is a minute ahead is no counter reset", () => {
  const it = new Harness(rules(20));
  for (let at = 5; at < 240; at += 10) {
    if (at < 120) it.add([['x_total{pod="1",r="a"}', at, 1e7 + at]]);
    it.add([['x_total{pod="1",r="b"}', at + 60, 1e7 + at]]);
  }
  assert.equal(it.close(300)["x_total @300"], 230);
});

test("a counter that returns lower after its marker was reset, also if the other scraper reads it", () => {
  const it = new Harness(rules(60));
  const a = 'x_total{pod="1",r="a"}';
  const b = 'x_total{pod="1",r="b"}';
  it.add([
    [a, 5, 90],
    [a, 15, 100],
    [a, 25, "stale"],
    [b, 35, 60],
    [b, 45, 70],
  ]);
  assert.equal(it.close(60)["x_total @60"], 10 + 70);
});

test("a scraper whose clock is ahead still lags after both have failed a scrape", () => {
  const it = new Harness(rules(60));
  const a = 'x_total{pod="1",r="a"}';
  const b = 'x_total{pod="1",r="b"}';
  it.add([
    [a, 5, 990],
    [b, 10, 965],
    [a, 15, 1_000],
    [b, 20, "stale"],
    [a, 25, "stale"],
    [b, 30, 985],
    [b, 40, 995],
    [b, 50, 1_005],
  ]);
  assert.equal(it.close(60)["x_total @60"], 15);
});

test("a longer interval continues the series without a marker or a 0", () => {
  const it = new Harness(rulesOf(rules(60), rulesOf(rules(20)), 60));
  for (let at = 5; at < 120; at += 10) it.add([['x_total{pod="1",r="a"}', at, at]]);
  it.close(60);
  assert.deepEqual(Object.keys(it.close(120)), ["x_total @120"]);
});

test("a changed rule continues from the counters' last values, whichever version closes first", () => {
  for (const [before, after] of [
    [20, 60],
    [60, 20],
  ] as const) {
    const it = new Harness(rulesOf(rules(after), rulesOf(rules(before)), 60));
    for (let at = 5; at < 120; at += 10)
      it.add([
        ['x_total{pod="1",r="a"}', at, at],
        ['x_total{pod="1",r="b"}', at + 3, at + 3],
      ]);
    for (const end of [60, 80, 100]) it.close(end);
    assert.equal(it.close(120)["x_total @120"], 50 + 60);
  }
});
