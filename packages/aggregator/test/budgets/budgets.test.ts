import assert from "node:assert/strict";
import { test } from "node:test";
import type { Placement } from "@quorate/placement";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels, hashedLayoutOf, readInput, seriesLayout } from "@quorate/samples";
import type { Emit } from "../../src/aggregate/aggregation.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import { Budgets } from "../../src/budgets/budgets.ts";
import { gatePassThrough } from "../../src/budgets/gates.ts";
import { InputGuard } from "../../src/budgets/input-guard.ts";
import { spreadOfLabels } from "../../src/model/ownership.ts";
import { seriesIn } from "../../src/model/queued-series.ts";
import { flushOf } from "../../src/pipeline/result-flush.ts";
import { countRefused } from "../../src/pipeline/sent-results.ts";
import { batchOf, Harness, type Value } from "../aggregate/harness.ts";
import { rulesOf } from "../aggregate/rules-of.ts";

const idOf = (key: string): string => prometheusMetric(decodeLabels(key)).id;
const users = (job: string, end: number, begin = 0): string[] =>
  Array.from({ length: end - begin }, (_, at) => `x_total{job="${job}",user="${begin + at}"}`);

/** One instance with budgets, on a clock that the test moves. */
function instance(
  rules: string,
  { maxSeries = 100_000, shardSet = 0 } = {},
  placement?: Placement,
) {
  let seconds = 60;
  const clock = { wallMillis: () => 1_000 * seconds, monotonicMillis: () => 1_000 * seconds };
  const ownership = { placement, shardSet };
  const current = () => new Map([["default", harness.rules]]);
  const budgets = new Budgets({ maxSeries, clock, ownership, rules: current });
  const guard = new InputGuard(budgets);
  const admitsInput = guard.admits.bind(guard);
  const harness: Harness = new Harness(rules, { passesOriginals: true, maxSeries, admitsInput });
  const ingester = new Ingester(harness.aggregation);
  /** @returns The series that pass through. */
  const write = (
    series: readonly string[],
    value: Value = 1,
    tenant = "",
    at = seconds,
  ): string[] => {
    const batch = batchOf(series.map((each) => [each, at, value]));
    const arrival = { tenant, receivedMillis: 1_000 * seconds, canRepeat: true };
    const origin = { tenant, isDivided: placement !== undefined };
    const ingested = gatePassThrough(budgets, batch, ingester.ingest(batch, arrival), origin);
    const bytes = ingested.passThrough.finish()?.bytes ?? new Uint8Array();
    const passed: string[] = [];
    readInput(
      { format: "prometheus-1", source: "", receivedMillis: 0, bytes },
      { series: (key) => passed.push(idOf(key)), sample: () => {}, histogram: () => {} },
    );
    return passed;
  };
  const wait = (time: number, meanwhile = (): unknown => undefined): void => {
    for (const end = seconds + time; seconds < end; seconds += 10) {
      meanwhile();
      budgets.maintain();
    }
  };
  /** @returns The last result of each output series in the windows that have ended. */
  const close = (): Map<string, unknown> => {
    const results = new Map<string, unknown>();
    const { aggregation } = harness;
    for (let due; (due = aggregation.nextDue(() => 1_000 * seconds));) {
      const { windowMillis, endMillis } = due;
      Array.from(aggregation.prepareClose(windowMillis, endMillis));
      const close = (emit: Emit) =>
        aggregation.close(windowMillis, endMillis, emit, undefined, true);
      const steps = flushOf({ budgets, results: close }, due);
      let step;
      while (!(step = steps.next()).done);
      for (const { key, samples } of seriesIn(step.value.results?.requests ?? []))
        results.set(idOf(key), samples.at(-1)?.[1]);
      countRefused(aggregation, step.value.refused ?? []);
    }
    return results;
  };
  const change = (text: string, inSeconds = 0): void => {
    harness.rules = rulesOf(text, harness.rules, seconds + inSeconds);
    harness.aggregation.binder.invalidate();
    budgets.invalidate();
  };
  return { budgets, clock, harness, write, wait, close, change };
}

const perJob = "budgets: [{ name: jobs, match: '{job!=\"\"}', per: job, share: 100 }]";

test("past its share a pool keeps its known series, and other series are not touched", () => {
  const { write, budgets } = instance(perJob);
  const known = users("a", 100);
  assert.deepEqual(write(users("a", 500)), known);
  write(['y{job="a"}']);
  const others = [...users("b", 100), ...users("", 300).map((id) => id.replace('job="",', ""))];
  assert.deepEqual(write([...users("a", 900, 500), ...known, ...others]), [...known, ...others]);
  const [a, b] = budgets.status((metric) => (metric === "x_total" ? "user" : ""));
  assert.deepEqual([a?.series, a?.rejectedSamples, b?.exceeded], [100, 801, undefined]);
  assert.deepEqual([a?.exceeded?.metric, a?.exceeded?.label], ["x_total", "user"]);
});

test("a pool borrows up to its limit and the total, and a share is granted even then", () => {
  const { write } = instance(`budgets:
    - { total: 500 }
    - { name: rest, per: job, share: 100 }
    - { name: a, match: '{job="a"}', share: 100, limit: 150 }`);
  const admitted = ["a", "b", "c"].map((job) => write(users(job, 1_000)).length);
  assert.deepEqual(admitted, [150, 350, 100]);
});

test("tenants have pools and series of their own", () => {
  const { write } = instance(`budgets:
    - { name: each, per: __tenant__, share: 10 }
    - { name: large, tenant: t1, share: 30 }`);
  const admitted = ["t1", "t2", "t3", ""].map((each) => write(users("a", 50), 1, each).length);
  assert.deepEqual(admitted, [30, 10, 10, 10]);
});

test("staleness markers make room, and so does silence, but an outage does not", () => {
  const { write, wait } = instance(perJob);
  write(users("a", 150));
  assert.deepEqual(write(users("a", 150), "stale"), users("a", 100));
  assert.equal(write(users("a", 300, 200)).length, 100);
  assert.equal(write(users("a", 400, 300)).length, 0);
  wait(3_600);
  assert.equal(write(users("a", 400, 300)).length, 0);
  wait(320, () => write(users("b", 1)));
  assert.equal(write(users("a", 500, 300)).length, 100);
});

test("a full pool passes the scraper's reports on a new target, and no metric that resembles them", () => {
  const { write } = instance(perJob);
  write(users("a", 100));
  const reports = ['up{job="a"}', 'scrape_samples_scraped{A="1",job="a"}'];
  assert.deepEqual(
    write([...reports, 'uptime{job="a"}', 'scrape_mine{job="a"}', 'u{job="a"}']),
    reports,
  );
});

test("a pool at its share loses nothing in any number of rollouts, in bounded memory", () => {
  const { write, budgets } = instance(perJob, { maxSeries: 300 });
  for (const version of [1, 2, 1, 3, 4, 5, 6, 7, 2, 7]) {
    const series = users("a", 100 * version + 100, 100 * version);
    assert.deepEqual([write(series), write(series, "stale")], [series, series], `${version}`);
  }
  assert.ok(budgets.ledger.places.size <= 400);
});

test("samples that arrive after their markers pass, and take no room", () => {
  const { write } = instance(perJob);
  write(users("a", 100), "stale", "", 60);
  assert.equal(write(users("a", 100), 1, "", 59).length, 100);
  assert.equal(write(users("a", 200, 100)).length, 100);
});

test("series that end in turns and return together get one further share", () => {
  const { write } = instance(perJob);
  for (const end of [100, 200, 300, 400, 500])
    for (const value of [1, "stale"] as const) write(users("a", end, end - 100), value);
  assert.equal(write(users("a", 500)).length, 200);
});

test("a pool at its share loses nothing when rules begin, regroup and end", () => {
  const { write, wait, close, change, budgets } = instance(perJob);
  const series = users("a", 100).map((id) => id.replace(",", ',node="n",pod="p",'));
  const run = (seconds: number) => wait(seconds, () => [write(series), close()]);
  for (const label of ["pod", "node", "", "pod", "", "node"]) {
    change(`rules: [${label && `{ match: x_total, without: [${label}] }`}]`, 60);
    run(180);
  }
  run(360);
  const [pool] = budgets.status();
  assert.deepEqual([pool?.series, pool?.rejectedSamples], [100, 0]);
  assert.deepEqual(write(['y{job="a"}']), []);
});

test("series return after a failed scrape, but need room after the rollback of a rule", () => {
  const { write, wait, change } = instance(perJob);
  write(users("a", 100));
  write(users("a", 100), "stale");
  assert.equal(write(users("a", 150).reverse()).length, 150);
  write(users("b", 300));
  change("rules: [{ match: 'x_total{job=\"b\"}', without: [user], type: gauge }]", 60);
  wait(60);
  write(users("b", 300));
  change("rules: []", 60);
  wait(60);
  assert.equal(write(users("b", 300).reverse()).length, 100);
});

test("a new or lowered budget cuts off no series, and a deleted one limits none", () => {
  const { write, wait, change } = instance("rules: []");
  change(perJob, 60);
  write(users("a", 300));
  wait(60);
  assert.deepEqual(write(users("a", 400).reverse()).reverse(), users("a", 300));
  change("budgets: [{ name: other, share: 5 }]");
  assert.deepEqual(write(users("a", 400)), users("a", 300));
  change("budgets: []");
  assert.equal(write(users("a", 400)).length, 400);
});

test("output series count, and only those with a place are sent", () => {
  const { write, wait, close } = instance(
    `${perJob}\nrules: [{ match: x_total, by: [job, user] }]`,
  );
  write(users("a", 300));
  wait(60);
  const first = [...close().keys()];
  write(users("a", 600).reverse());
  wait(60);
  assert.equal(first.length, 100);
  assert.deepEqual([...close().keys()], first);
});

test("a rule that removes the label sums all inputs at once, and marks only admitted series stale", () => {
  const { write, wait, close, change } = instance(perJob);
  write(users("a", 1_000));
  change("rules: [{ match: x_total, without: [user], type: gauge }]", 60);
  wait(60);
  assert.deepEqual(write(users("a", 1_000, 95)), users("a", 100, 95));
  write(users("a", 2_000, 1_000));
  wait(60);
  assert.deepEqual(close(), new Map([['x_total{job="a"}', 1_905]]));
});

test("one pool's inputs leave a fifth of --max-series to the others", () => {
  const rules = `${perJob}\nrules: [{ match: x_total, by: [job] }]`;
  const { write, harness } = instance(rules, { maxSeries: 5_000 });
  write(users("a", 9_000));
  assert.equal(harness.aggregation.seriesCount, 4_000);
  write([...users("b", 500), ...users("a", 9_000)]);
  assert.equal(harness.aggregation.seriesCount, 4_500);
});

test("shard sets together grant a whole share, however the hashes fall, and little more", () => {
  const numbers = [1, 2, 3, 4];
  const instances = numbers.map((shardSet) => ({
    ...{ id: `${shardSet}`, url: "", isolationGroup: "", weight: 1, shardSet },
    shards: [{ id: shardSet - 1, state: "available", cutoverMillis: 0 } as const],
  }));
  const placement = { instances, shardCount: 4 } as Partial<Placement> as Placement;
  const rules = "budgets: [{ name: jobs, per: job, share: 2000 }]";
  const sets = numbers.map((shardSet) => instance(rules, { shardSet }, placement));
  const admitted = (series: readonly string[]): number => {
    const layout = hashedLayoutOf(batchOf(series.map((each) => [each, 0, 0])));
    const shardOf = (at: number) =>
      spreadOfLabels(layout, at * seriesLayout.stride + seriesLayout.hash) % 4;
    return sets.flatMap(({ write }, shard) =>
      write(series.filter((_, at) => shardOf(at) === shard)),
    ).length;
  };
  for (const job of "abcde") assert.equal(admitted(users(job, 2_000)), 2_000, job);
  const exploded = admitted(users("f", 8_000));
  assert.ok(exploded >= 2_000 && exploded <= 2_500, String(exploded));
});

test("a replica admits the leader's series, from its changes or from a checkpoint", () => {
  const leader = instance(perJob);
  const follower = instance(perJob);
  const restarted = instance(perJob);
  const { ledger } = leader.budgets;
  ledger.changed = [];
  const all = users("a", 3_000);
  const admitted = leader.write(all);
  follower.budgets.ledger.applyChanges(ledger.takeChanges() ?? assert.fail("no changes"));
  restarted.budgets.ledger.adopt(ledger.save([...ledger.pools.values()]), () => true);
  for (const { write } of [follower, restarted])
    assert.deepEqual(write(all.toReversed()).reverse(), admitted);
  leader.write(all);
  assert.equal(ledger.takeChanges(), undefined);
});

test("a companion needs room in its pool, and otherwise its total takes the increase", () => {
  for (const [totals, companions] of [
    [100, 0],
    [70, 30],
  ] as const) {
    const { write, wait, close, budgets } = instance(
      `${perJob}\nrules: [{ match: x_total, without: [pod] }]`,
    );
    const pod = (name: string) =>
      users("a", totals).map((id) => id.replace(",", `,pod="${name}",`));
    const flushes = [];
    for (let minute = 0; minute < 9; minute++) {
      write([...pod("1"), ...(minute < 4 || minute > 6 ? pod("2") : [])], minute);
      wait(60);
      flushes.push(close());
    }
    const [pool] = budgets.status();
    assert.deepEqual(
      [flushes[7]?.size, pool?.series, pool?.rejectedSamples],
      [totals + companions, totals, 0],
    );
    const whole = [...(flushes[8]?.values() ?? [])].filter((total) => total === 2 * 8);
    assert.equal(whole.length, totals - companions);
  }
});

test("the buckets of a histogram get companions all or none", () => {
  const { write, wait, close } = instance(
    `${perJob}\nrules: [{ match: h_bucket, without: [pod] }]`,
  );
  const pod = (name: string) =>
    Array.from({ length: 70 }, (_, le) => `h_bucket{job="a",le="${le}",pod="${name}"}`);
  for (let minute = 0; minute < 9; minute++) {
    write([...pod("1"), ...(minute < 4 || minute > 6 ? pod("2") : [])], minute);
    wait(60);
    const results = close();
    if (minute > 0) assert.deepEqual([results.size, new Set(results.values()).size], [70, 1]);
  }
});
