import assert from "node:assert/strict";
import { test } from "node:test";
import { type AggregatorStatus, redactStatus, type SavingPoint } from "@quorate/placement";
import { RecordingLogger } from "../../../../test/support/platform/index.ts";
import { SimClock, SimScheduler, SimTimers } from "../../../../test/support/sim/index.ts";
import type { AggregationOptions } from "../../src/aggregate/aggregation.ts";
import { SavingsWatch, withPoint } from "../../src/savings/savings-watch.ts";
import { type Given, Harness } from "../aggregate/harness.ts";
import { rulesOf } from "../aggregate/rules-of.ts";

const sum = "{ name: sum, match: x_total, without: [pod], interval: 1m }";

/** The series of some pods, each with the further labels that `more` gives it. */
function pods(count: number, more = (_pod: number): string => "", first = 0): readonly string[] {
  const numbers = Array.from({ length: count }, (_, at) => first + at);
  return numbers.map((pod) => `x_total{job="shop",pod="${pod}"${more(pod)}}`);
}

const withAddress = (pod: number): string => `,pod_ip="10.0.0.${pod}",region="eu"`;

/** An aggregation and its watch, in virtual time. */
class Day {
  readonly harness: Harness;
  readonly logger = new RecordingLogger();
  isLeading = true;
  watch: SavingsWatch;
  seconds = 0;
  /** The text of the watch's file. */
  file = "{}";
  readonly #scheduler = new SimScheduler();
  readonly #clock = new SimClock(this.#scheduler, { wallMillis: 0 });
  #running = new AbortController();

  constructor(rules: string, options: Partial<AggregationOptions> = {}) {
    this.harness = new Harness(`rules: [${rules}]`, { passesOriginals: true, ...options });
    this.watch = this.#start();
  }

  restart(): void {
    this.#running.abort();
    this.#running = new AbortController();
    this.harness.restart();
    this.watch = this.#start();
  }

  /** Scrapes once a minute, without staleness markers. @returns The rules' figures, as text. */
  async scrape(series: readonly string[], minutes = 3): Promise<string> {
    for (let minute = 0; minute < minutes; minute++) {
      this.harness.add(series.map((each): Given => [each, this.seconds + 30, this.seconds]));
      this.seconds += 60;
      this.harness.close(this.seconds);
      await this.#scheduler.drainUntil(() => this.#clock.wallMillis() >= 1_000 * this.seconds);
    }
    const lines = this.watch.savings?.rules.map(({ rule, inputs, outputs, lostTo }) =>
      [rule, inputs, outputs, ...lostTo].join(" "),
    );
    return lines?.join("; ") ?? "not reported";
  }

  #start(): SavingsWatch {
    const watch = new SavingsWatch({
      clock: this.#clock,
      timers: new SimTimers(this.#scheduler),
      logger: this.logger,
      kept: {
        read: () => Promise.resolve(JSON.parse(this.file)),
        write: (fields) => Promise.resolve(Boolean((this.file = JSON.stringify(fields)))),
      },
      aggregation: () => this.harness.aggregation,
      isLeading: () => this.isLeading,
    });
    void watch.run(this.#running.signal);
    return watch;
  }
}

test("a label that ends a saving is named, and logged once, until the rule is mended", async () => {
  const day = new Day(sum);
  assert.equal(await day.scrape(pods(40)), "sum 40 1");
  assert.equal(await day.scrape(pods(40, withAddress)), "sum 40 40 pod_ip");
  const status = { receivers: [], savings: day.watch.savings } as unknown as AggregatorStatus;
  assert.doesNotMatch(JSON.stringify(redactStatus(status, "hidden")), /sum|pod_ip/);
  assert.equal(await day.scrape([]), "");
  assert.equal(await day.scrape(pods(40, withAddress), 10), "sum 40 40 pod_ip");
  assert.equal(day.logger.records.length, 1);
  assert.match(JSON.stringify(day.logger.records), /no longer saves.*"sum".*"pod_ip"/);
  const mended = `rules: [${sum.replace("[pod]", "[pod, pod_ip]")}]`;
  day.harness.rules = rulesOf(mended, day.harness.rules, day.seconds);
  day.harness.aggregation.binder.invalidate();
  assert.equal(await day.scrape(pods(40, withAddress)), "sum 40 1");
});

test("a label is named however it arrives", async () => {
  const slowly = new Day(sum);
  await slowly.scrape(pods(40));
  for (let done = 2; done < 40; done += 2)
    await slowly.scrape([...pods(done, withAddress), ...pods(40 - done, undefined, done)]);
  assert.equal(await slowly.scrape(pods(40, withAddress)), "sum 40 40 pod_ip");

  const beside = new Day(sum);
  await beside.scrape(pods(40));
  assert.equal(await beside.scrape([...pods(40), ...pods(40, withAddress, 40)]), "sum 80 41");
  assert.equal(await beside.scrape(pods(40, withAddress, 40)), "sum 40 40 pod_ip");
});

test("a restart and a new leader know what a rule used to save", async () => {
  const day = new Day(sum);
  day.isLeading = false;
  assert.equal(await day.scrape(pods(40)), "not reported");
  assert.equal(
    day.file,
    '{"[\\"sum\\",\\"without\\",\\"pod\\"]":{"saved":32,"labels":["__name__","job"]}}',
  );
  day.restart();
  await day.scrape(pods(40, withAddress));
  assert.equal(day.logger.records.length, 0);
  day.isLeading = true;
  assert.equal(await day.scrape(pods(40, withAddress)), "sum 40 40 pod_ip");
});

test("ordinary days lose no saving", async () => {
  const routes = (count: number, more = ""): readonly string[] =>
    Array.from({ length: 30 }, (_, route) => pods(count, () => `,route="${route}"${more}`)).flat();
  const single = Array.from({ length: 100 }, (_, at) => `x_total{job="mail",queue="${at}"}`);
  const renames = "{ name: sum, match: x_total, without: [], record: y_total, interval: 1m }";
  for (const [name, rule, before, after, expected] of [
    ["a rollout", sum, pods(40), pods(80), "sum 80 1"],
    ["one pod at night", sum, routes(5), routes(1), "sum 30 30"],
    ["a shared label", sum, routes(5), routes(1, ',region="eu"'), "sum 30 30"],
    ["a label for zones", sum, pods(90), pods(90, (pod) => `,zone="${pod % 3}"`), "sum 90 3"],
    ["a new job with one pod", sum, pods(40), [...pods(40), ...single], "sum 140 101"],
    ["a small rule", sum, pods(5), pods(5, withAddress), "sum 5 5"],
    ["a rule that never saved", sum, pods(40, withAddress), pods(50, withAddress), "sum 50 50"],
    ["a rule that renames", renames, pods(40), pods(40, withAddress), "sum 40 40"],
  ] as const) {
    const day = new Day(rule);
    await day.scrape(before);
    day.restart();
    assert.equal(await day.scrape(after), expected, name);
    assert.deepEqual(day.logger.records, [], name);
  }
});

test("each kind of rule counts the series that it takes and makes", async () => {
  const zones = pods(12, (pod) => `,zone="${pod % 4}"`);
  const pair = ["a", "b"].flatMap((replica) => pods(12, () => `,__replica__="${replica}"`));
  const rule = (keys: string): string => `{ name: a, match: x_total, interval: 1m, ${keys} }`;
  const second = "{ name: b, match: x_total, by: [job], record: all, interval: 1m }";
  for (const [rules, series, expected, saved] of [
    [rule("by: [zone]"), zones, "a 12 4", 8],
    [rule("by: [job]"), pair, "a 12 1", 11],
    [rule("by: [zone], record: r"), zones, "a 12 4", -4],
    [rule("by: [zone], record: 'r_${output}', outputs: [min, max]"), zones, "a 12 8", -8],
    [rule("by: [zone], record: r, over: rate(5m)"), zones, "a 12 4", -4],
    [rule("by: [zone], maxSeries: 2"), zones, "a 12 3", 9],
    [`${rule("by: [zone]")}, ${second}`, zones, "a 12 4; b 12 1", 7],
  ] as const) {
    const day = new Day(rules);
    assert.equal(await day.scrape(series, 7), expected, rules);
    assert.deepEqual([day.watch.savings?.inputs, day.watch.savings?.saved], [12, saved], rules);
  }
});

test("the figures of shard sets add up", async () => {
  const rule =
    "{ name: a, match: x_total, by: [zone], record: 'r_${output}', outputs: [min, max], interval: 1m }";
  const totals = { inputs: 0, outputs: 0 };
  for (const isFirst of [true, false]) {
    const has = (key: string): boolean => (key.includes("min") === key.endsWith("0")) === isFirst;
    const ownership = { ...new Day(rule).harness.aggregation.options.ownership, has, owns: has };
    const day = new Day(rule, { ownership });
    await day.scrape(pods(12, (pod) => `,zone="${pod % 4}"`));
    totals.inputs += day.watch.savings?.inputs ?? 0;
    totals.outputs += day.watch.savings?.outputs ?? 0;
  }
  assert.deepEqual(totals, { inputs: 12, outputs: 8 });
});

test("the rules that are named, and the history, are bounded", async () => {
  const numbers = Array.from({ length: 205 }, (_, at) => at);
  const many = new Day(
    numbers.map((at) => `{ name: r${at}, match: m${at}_total, by: [], interval: 1m }`).join(),
  );
  const figures = await many.scrape(
    numbers.map((at) => `m${at}_total{pod="1"}`),
    1,
  );
  assert.equal(figures.split("; ").length, 201);
  assert.match(figures, /\(other\) 5 5$/);

  const hourMillis = 3_600_000;
  let history: readonly SavingPoint[] = [];
  for (let atMillis = 0; atMillis <= 26 * hourMillis; atMillis += 30_000)
    history = withPoint(history, { atMillis, inputs: 2, saved: 1 });
  assert.deepEqual([history.length, history[0]?.atMillis], [107, 2 * hourMillis]);
});
