import assert from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const cutover = 120;
const rule = (more: string, interval = 20) =>
  `rules: [{ name: r, match: '{__name__=~"g|x_total"}', interval: ${interval}s, ${more} }]`;

/** The results of one metric from the cut-over on, each after the time of its flush. */
function play(name: string, before: string, after: string): readonly string[] {
  const it = new Harness(rulesOf(after, rulesOf(before), cutover), { passesOriginals: true });
  const results = [];
  for (let at = 5; at < cutover + 60; at += 10) {
    it.add([[`${name}{job="a",pod="1",r="a",zone="z"}`, at, name === "g" ? 1 : at]]);
    const closed = Object.entries(it.close(at + 5));
    if (at + 5 >= cutover)
      results.push(...closed.map(([id, value]) => `${at + 5}: ${id} ${value}`));
    it.restart();
  }
  return results;
}

for (const more of ["by: [job]", "by: [job], replicaLabel: r"])
  test(`with "${more}", the marker comes with the last result if the inputs resume`, () => {
    assert.deepEqual(play("g", rule(more), "rules: []"), [
      "120: g{job=a} @120 1",
      "120: g{job=a} @120.001 stale",
    ]);
    assert.deepEqual(play("x_total", rule(more), "rules: []"), [
      "120: x_total{job=a} @120 110",
      "120: x_total{job=a} @120.001 stale",
    ]);
  });

test("a result with a name of its own stays for its last window", () => {
  assert.deepEqual(play("g", rule("by: [job], record: own"), "rules: []"), [
    "120: own{job=a} @120 1",
    "140: own{job=a} @140 stale",
  ]);
});

for (const interval of [10, 20, 60])
  test(`results with other labels and an interval of ${interval}s take over at one timestamp`, () => {
    const results = play("g", rule("by: [job]"), rule("by: [zone]", interval));
    const first = (pattern: RegExp) => results.find((each) => pattern.test(each))?.split(" @")[1];
    assert.equal(first(/job.*stale/), `${cutover + interval} stale`);
    assert.equal(first(/zone/), `${cutover + interval} 1`);
    assert.equal(results.filter((each) => each.includes("job")).length, 2);
  });

test("a total goes on through a new interval, without a marker or a 0", () => {
  assert.deepEqual(play("x_total", rule("by: [job]"), rule("by: [job]", 30)), [
    "120: x_total{job=a} @120 110",
    "150: x_total{job=a} @150 140",
    "180: x_total{job=a} @180 170",
  ]);
});
