import assert from "node:assert/strict";
import { test } from "node:test";
import { findBacklog } from "../../src/aggregate/warnings.ts";
import { type Given, Harness } from "./harness.ts";

const rules = (more = "") =>
  `rules: [{ match: '{__name__=~"g|x_total"}', by: [job], interval: 20s${more} }]`;
const scrape = (job: string, pod: number, at: number): Given[] =>
  ["g", "x_total"].map((name) => [`${name}{job="${job}",pod="${pod}"}`, at, at]);

/** Plays 15 minutes from the aggregator's first start, beside a job that is on time. */
function play(text: string, samplesAt: (at: number) => Given[]) {
  const it = new Harness(text);
  it.aggregation.tracker.beganMillis = Infinity;
  const results = {};
  const causes = new Set<string>();
  for (let at = 3_605; at < 4_500; at += 10) {
    const samples = [...scrape("other", 1, at), ...(at > 3_660 ? samplesAt(at) : [])];
    for (const cause of Object.keys(it.add(samples))) causes.add(cause);
    if (at % 100 === 5) it.restart();
    Object.assign(results, it.close(at + 5));
    assert.equal(findBacklog(it.aggregation), undefined, "nobody is alerted");
  }
  const of = (name: string) =>
    Object.entries(results)
      .filter(([id]) => id.startsWith(`${name}{job=a}`))
      .map(([id, value]) => [Number(id.split("@")[1]), value]);
  return { gauge: of("g"), total: of("x_total"), causes: [...causes] };
}

for (const more of ["", ", replicaLabel: r"])
  test(`series that are always ten minutes late have results at their own times${more}`, () => {
    const late = play(rules(more), (at) => [
      ...scrape("a", 1, at - 600),
      ...scrape("a", 2, at - 630),
    ]);
    const ends = Array.from({ length: 39 }, (_, index) => 3_080 + 20 * index);
    assert.deepEqual(late.causes, []);
    assert.deepEqual(
      late.gauge.slice(2, 41),
      ends.map((end) => [end, 2 * (end - 5)]),
    );
    assert.deepEqual(
      late.total.slice(3, 42),
      ends.map((end) => [end, 2 * (end - 5) - 3_065 - 3_035]),
    );
  });

test("beside inputs on time, a late counter counts, and a late gauge passes", () => {
  const mixed = play(rules(), (at) => [...scrape("a", 1, at), ...scrape("a", 2, at - 600)]);
  assert.deepEqual(mixed.causes, []);
  assert.deepEqual(mixed.gauge.at(-1), [4_500, 4_495]);
  assert.deepEqual(mixed.total.at(-1), [4_500, 2 * (4_495 - 3_665)]);
});

test("a sample that receivers would take for too old is rejected", () => {
  const old = play(rules(), (at) => scrape("a", 1, at - 3_000));
  assert.deepEqual([old.causes, old.gauge], [["late"], []]);
});
