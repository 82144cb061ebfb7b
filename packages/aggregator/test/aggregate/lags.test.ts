import assert from "node:assert/strict";
import { test } from "node:test";
import type { CompiledRules } from "@quorate/rules";
import { findBacklog, findFastRules } from "../../src/aggregate/warnings.ts";
import { type Given, Harness } from "./harness.ts";
import { rulesOf } from "./rules-of.ts";

const rule = (more = "", job = "a") =>
  `{ name: ${job}, match: '{__name__=~"g|x_total",job="${job}"}', without: [pod], interval: 20s${more} }`;
const rules = (more = "") => rulesOf(`rules: [${rule(more)}]`);
const scrape = (at: number, more = ""): Given[] =>
  ["g", "x_total"].map((name) => [`${name}{job="a",pod="1"${more}}`, at, at * at]);
const pair = (at: number): Given[] => [...scrape(at, ',r="a"'), ...scrape(at + 2, ',r="b"')];
const delta = (at: number): Given[] => [
  ['x_total{job="a",pod="1"}', at, at, { kind: "delta", deltaId: 2 ** 52 }],
];

/** Plays ten minutes. @param backSeconds - The sender is cut off from 60 s until then. */
function play(compiled: CompiledRules, samplesAt: (at: number) => Given[], backSeconds: number) {
  const it = new Harness(compiled);
  const results = {};
  const queue = [] as Given[];
  const waits = [0];
  for (let at = 5; at < 600; at += 10) {
    queue.push(...samplesAt(at));
    if (at < 60 || at > backSeconds) assert.deepEqual(it.add(queue.splice(0, 16)), {});
    if (at % 100 === 5) it.restart();
    Object.assign(results, it.close(at + 5));
    waits.push(findBacklog(it.aggregation)?.waitedMillis ?? 0);
  }
  return { results, isReported: Math.max(...waits) > 0, waitedAtEnd: waits.at(-1) };
}

for (const [name, compiled, samplesAt, isReported] of [
  ["an HA pair", rules(", replicaLabel: r"), pair, true],
  [
    "a job beside a new rule",
    rulesOf(`rules: [${rule()}, ${rule("", "b")}]`, rules(), 120),
    scrape,
    true,
  ],
  ["OTLP deltas", rules(), delta, false],
] as const)
  test(`the backlog of ${name} gives the results of samples on time`, () => {
    const timely = play(compiled, samplesAt, 0);
    assert.equal(timely.isReported, false);
    assert.deepEqual(play(compiled, samplesAt, 400), { ...timely, isReported });
  });

test("a gauge that has vanished stays in the windows that lag across a change of rules", () => {
  const compiled = rulesOf(`rules: [${rule()}, ${rule("", "b")}]`, rules(), 120);
  const gauges = (at: number): Given[] =>
    (at < 60 ? [1, 2] : [1]).map((pod) => [`g{job="a",pod="${pod}"}`, at, pod]);
  assert.deepEqual(play(compiled, gauges, 200).results, play(compiled, gauges, 0).results);
});

test("a total of deltas is flat in hindsight while nothing has happened", () => {
  const it = new Harness(rules());
  it.add(delta(5));
  it.close(60);
  assert.equal(it.aggregation.hasLag, false, "no results are overdue");
  it.add(delta(65));
  assert.deepEqual(Object.values(it.close(80)), [5, 5, 70]);
});

test("a few series that end without a marker are no backlog", () => {
  const others = (at: number) =>
    Array.from({ length: 60 }, (_, id) => scrape(at, `,id="${id}"`)).flat();
  const it = new Harness(rules());
  for (let at = 5; at < 300; at += 10) it.add([...others(at), ...(at < 60 ? scrape(at) : [])]);
  it.close(300);
  assert.deepEqual([it.aggregation.hasLag, findBacklog(it.aggregation)], [true, undefined]);
});

test("a rule that is faster than the scrapes of its counters is named", () => {
  for (const [seconds, expected] of [
    [20, /^$/],
    [40, /^The rule "a" has an interval of 20s, but "x_total" is scraped about every 41s, [^\n]+$/],
  ] as const) {
    const it = new Harness(rules());
    it.add([1, 2, 3].flatMap((count) => scrape(count * seconds)));
    assert.match(findFastRules(it.aggregation, 3_000 * seconds).join("\n"), expected);
    assert.deepEqual(findFastRules(it.aggregation, 1e6), [], "series that are gone");
  }
});

test("an output that has ended and resumed within a backlog emits its marker in between", () => {
  const it = new Harness(rules());
  const gauge = (at: number, value: Given[2] = at): Given => ['g{job="a",pod="1"}', at, value];
  it.add([5, 15, 25, 35].map((at) => gauge(at)));
  it.close(120);
  it.add([gauge(45, "stale"), ...[65, 75, 85, 95, 105, 115, 125, 135].map((at) => gauge(at))]);
  const results = Object.entries(it.close(140)).map(
    ([id, value]) => `${id.split("@")[1]} ${value}`,
  );
  assert.deepEqual(results.slice(0, 2), ["60 stale", "80 75"]);
});
