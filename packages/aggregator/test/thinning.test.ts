/** What receivers get under a thinning rule. Times are seconds after the beginning of a minute. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Placement, Shard } from "@quorate/placement";
import { type CompiledRules, prometheusMetric } from "@quorate/rules";
import { decodeLabels, isStaleMarker } from "@quorate/samples";
import { custom } from "../../samples/test/observe.ts";
import { SeededRandom, SimFileSystem } from "../../../test/support/sim/index.ts";
import type { Use } from "../src/model/routed-part.ts";
import { seriesIn } from "../src/model/queued-series.ts";
import { batchOf, type Given, type Value } from "./aggregate/harness.ts";
import { rulesOf } from "./aggregate/rules-of.ts";
import { createBed } from "./pipeline-bed.ts";
import { type Instance, Replicas } from "./replicas.ts";

const thinning = "thinning: [{ interval: 1m }]";
const beginSeconds = 1_800_000_000;
const scrapes = Array.from({ length: 12 }, (_, index) => 15 * index);

interface Play {
  readonly maxSeries?: number;
  readonly use?: Use;
  readonly placement?: Placement;
  /** Makes each request arrive at its first timestamp, and lets the time run on until this one. */
  readonly until?: number;
}

/** Writes each list as one request. @returns The times of what is sent, by series. */
async function play(
  rules: string | CompiledRules,
  requests: readonly (readonly Given[])[],
  { maxSeries = 100, use = "all", placement, until }: Play = {},
) {
  const { scheduler, clock, settle, open, lead } = createBed({
    rules: typeof rules === "string" ? rulesOf(rules) : rules,
    wallMillis: 1_000 * beginSeconds,
    passesOriginals: true,
    maxSeries,
    ...(placement && { placement, shardSet: 1 }),
  });
  const waitUntil = (at: number) =>
    scheduler.advanceAndDrain(
      Math.max(0, Math.round(1_000 * (beginSeconds + at)) - clock.wallMillis()),
    );
  let mostKept = 0;
  const log = await open(new SimFileSystem());
  const leader = await lead(log);
  for (const samples of requests) {
    if (until !== undefined) await waitUntil(samples[0]?.[1] ?? 0);
    const shifted = samples.map(([id, at, value]): Given => [id, beginSeconds + at, value]);
    await settle(leader.writePart(batchOf(shifted), use));
    const kept = [...log.state.leftOut.values()].reduce((sum, each) => sum + each.samples, 0);
    mostKept = Math.max(mostKept, kept);
  }
  if (until !== undefined) await waitUntil(until);
  const flushes = await settle(Array.fromAsync(log.queue.all()));
  leader.end();
  const sent: Record<string, (number | string)[]> = {};
  for (const { key, samples } of flushes.flatMap((each) => [...seriesIn(each.requests)])) {
    for (const [atMillis, value] of samples) {
      const at = atMillis / 1_000 - beginSeconds;
      const isMarker = typeof value === "number" && isStaleMarker(value);
      (sent[prometheusMetric(decodeLabels(key)).id] ??= []).push(isMarker ? `stale ${at}` : at);
    }
  }
  return { sent, tally: leader.senders.tally, mostKept, keptAtEnd: log.state.leftOut.size };
}

function scrapesOf(ids: readonly string[], times = scrapes, value: Value = 1) {
  return times.map((at) => ids.map((id): Given => [id, at, value]));
}

test("the first sample of each interval is kept, and the others count as accepted", async () => {
  const requests = scrapesOf(["a", "b_total"]);
  // A sender that catches up has several samples of a series in one request.
  for (const each of [requests, [requests.flat()]]) {
    const { sent, tally } = await play(thinning, each);
    assert.deepEqual(sent, { a: [0, 60, 120], b_total: [0, 60, 120] });
    assert.deepEqual([tally.samples, tally.rejected.repeated], [24, 0]);
  }
});

test("native histograms are thinned, and so is a value that hashes like a marker", async () => {
  const bits = new DataView(new ArrayBuffer(8));
  bits.setBigUint64(0, 0x3ff0_0000_0000_4002n);
  for (const value of [custom([0.5, 2], [1]), bits.getFloat64(0)])
    assert.deepEqual((await play(thinning, scrapesOf(["a"], scrapes, value))).sent, {
      a: [0, 60, 120],
    });
});

test("exceptions keep all samples, by name and by label", async () => {
  const rules = `thinning: [{ interval: 1m, match: '{env!="dev"}', except: [a, 'b{job=~"f.+"}'] }]`;
  const ids = ["a", 'b{job="fast"}', 'b{job="slow"}', "b", 'c{job="fast"}', 'c{env="dev"}'];
  const { sent } = await play(rules, scrapesOf(ids));
  assert.deepEqual(
    ids.map((id) => sent[id]?.length),
    [12, 12, 3, 3, 3, 12],
  );
});

test("a series that stands in for a result is not thinned, but an input that is kept is", async () => {
  const rules = `${thinning}
rules:
  - { match: 'a_total{job="x"} or untyped', without: [pod], interval: 15s }
  - { match: b_total, by: [], interval: 15s, record: all }`;
  const ids = ["b_total", 'a_total{job="x",pod="1"}', 'untyped{pod="1"}', 'a_total{job="y"}'];
  const { sent } = await play(rules, scrapesOf(ids), { maxSeries: 1 });
  assert.deepEqual(
    ids.map((id) => sent[id]?.length),
    [3, 12, 12, 3],
  );
});

test("a marker passes, and so does the sample with which its series returns", async () => {
  const requests = scrapes.map((at): Given[] => [["a", at, at === 15 || at === 165 ? "stale" : 1]]);
  const { sent } = await play(thinning, requests);
  assert.deepEqual(sent, { a: [0, "stale 15", 30, 60, 120, "stale 165"] });
});

test("retries add nothing, and a late sample passes only into an interval without one", async () => {
  const sentOf = async (times: number[]) => (await play(thinning, scrapesOf(["a"], times))).sent;
  assert.deepEqual(await sentOf([...scrapes, ...scrapes]), { a: [0, 60, 120] });
  assert.deepEqual(await sentOf([0, 75, 60, 120]), { a: [0, 75, 120] });
  assert.deepEqual(await sentOf([0, 60, 180, 120]), { a: [0, 60, 180, 120] });
});

test("the rule begins and ends by the samples' timestamps", async () => {
  const begun = rulesOf(thinning, rulesOf("rules: []"), beginSeconds + 30);
  const { sent } = await play(rulesOf("thinning: []", begun, beginSeconds + 140), scrapesOf(["a"]));
  assert.deepEqual(sent, { a: [0, 15, 60, 120, 150, 165] });
});

test("the buckets of a target keep the same scrapes in any shard set, and targets take turns", async () => {
  const targets = Array.from({ length: 20 }, (_, index) => `instance="10.0.0.${index}:80"`);
  const keptOf = async (labels: string) => {
    const ids = targets.map((target) => `time_bucket{${target},${labels}}`);
    const { sent } = await play(thinning, scrapesOf(ids), { use: "originals" });
    return ids.map((id) => sent[id]);
  };
  const kept = await keptOf('le="1"');
  assert.deepEqual(await keptOf('le="+Inf"'), kept);
  // Mimir would otherwise take a scraper of an HA pair for dead.
  assert.deepEqual(new Set(kept.flat()), new Set(scrapes));
});

test("each scraper of an HA pair keeps its own samples", async () => {
  const requests = scrapes.flatMap((at): Given[][] => [
    [['a{prometheus_replica="0"}', at, 1]],
    [['a{prometheus_replica="1"}', at + 7, 1]],
  ]);
  assert.deepEqual(Object.values((await play(thinning, requests)).sent), [
    [0, 60, 120],
    [7, 67, 127],
  ]);
});

test("a change of leader and a restart neither add nor lose a sample", async () => {
  const world = new Replicas();
  await world.setRules(thinning);
  const a = await world.start("a");
  const b = await world.start("b");
  const first = 60 * Math.ceil(a.clock.wallMillis() / 60_000);
  const scrape = async (to: Instance, times: readonly number[]) => {
    for (const at of times) {
      await world.wait(Math.max(0, first + at - to.clock.wallMillis() / 1_000));
      await world.settle(to.write([["x", first + at, at]]));
    }
    await world.wait(5);
  };
  await scrape(a, [0, 15]);
  a.kill();
  await world.wait(12);
  await scrape(b, [15, 30, 45, 60, 75]);
  const files = b.kill();
  await world.wait(12);
  await scrape(await world.start("b", { files }), [90, 105, 120, 135]);
  assert.deepEqual([...(world.received.get("x")?.values() ?? [])], [0, 60, 120]);
});

test("the last sample of a series that falls silent is sent one interval later, and only once", async () => {
  const sentOf = async (times: number[], until: number, value: Value = 1) =>
    (await play(thinning, scrapesOf(["a"], times, value), { until })).sent["a"];
  assert.deepEqual(await sentOf([0, 5], 64), [0]);
  assert.deepEqual(await sentOf([0, 5], 66), [0, 5]);
  assert.deepEqual(await sentOf([0, 5], 66, custom([0.5, 2], [1])), [0, 5]);
  // An SDK exports a gauge on a steady step for as long as it changes.
  assert.deepEqual(await sentOf([0, 10, 20, 30, 40, 50, 60, 70, 80], 400), [0, 60, 80]);
  assert.deepEqual(await sentOf([0, 20, 10, 20, 0], 400), [0, 20]);
  assert.deepEqual(await sentOf([0, 5, 200, 5, 205], 400), [0, 5, 200, 205]);
});

test("of a request, only the series that fall silent get another sample", async () => {
  const requests = scrapes.map((at): Given[] => [
    ["goes_on", at, 1],
    ...(at <= 30 ? [["silent", at, at] as const] : []),
    ...(at <= 45 ? [["ends", at, at === 45 ? "stale" : 1] as const] : []),
  ]);
  const { sent } = await play(thinning, requests, { until: 170 });
  assert.deepEqual(sent, { goes_on: [0, 60, 120], silent: [0, 30], ends: [0, "stale 45"] });
  const atOnce = await play(thinning, [requests.flat()], { until: 70 });
  assert.deepEqual(atOnce.sent, { ...sent, goes_on: [0, 60, 120, 165] });
  assert.equal(atOnce.keptAtEnd, 0);
});

test("a last sample outlives the rule", async () => {
  const rules = rulesOf("thinning: []", rulesOf(thinning), beginSeconds + 10);
  const requests = [...scrapesOf(["a", "b"], [0, 5]), ...scrapesOf(["b"], [15])];
  assert.deepEqual((await play(rules, requests, { until: 70 })).sent, { a: [0, 5], b: [0, 15] });
});

test("pods that live five minutes, with jitter and missed scrapes, get at most 1.2 samples a minute", async () => {
  const random = new SeededRandom(1n);
  const ids = Array.from({ length: 20 }, (_, pod) => `a{instance="pod-${pod}"}`);
  const requests = Array.from({ length: 21 }, (_, scrape) =>
    ids.flatMap((id): Given[] => {
      const at = 15 * scrape + random.nextInt(3) / 128;
      if (scrape === 20) return [[id, at, "stale"]];
      return random.chance(0.1) ? [] : [[id, at, scrape]];
    }),
  );
  const { sent, keptAtEnd } = await play(thinning, requests, { until: 500 });
  const valuesOf = (id: string) => sent[id]?.filter((each) => typeof each === "number") ?? [];
  assert.ok(ids.flatMap(valuesOf).length <= 1.2 * 5 * ids.length);
  for (const id of ids) {
    const times = requests.flat().flatMap(([each, at]) => (each === id ? [at] : []));
    // A pod that misses a whole minute of scrapes has fallen silent, which may add a sample.
    const silences = times.filter((at, index) => at - (times[index - 1] ?? at) >= 60).length;
    const { length } = valuesOf(id);
    assert.ok(length >= 4 && length <= 1.2 * 5 + silences, `${id}: ${valuesOf(id).join()}`);
  }
  assert.equal(keptAtEnd, 0);
});

test("only the newest scrape is kept, however fast a sender catches up", async () => {
  assert.equal((await play(thinning, scrapesOf(["a", "b"]))).mostKept, 2);
});

test("before its series move, a shard set sends what it has kept, and then thins nothing", async () => {
  const cutMillis = 1_000 * (beginSeconds + 320);
  const instance = (id: string, shardSet: number, shard: Shard) => {
    return { id, url: `http://${id}:1`, isolationGroup: id, weight: 1, shardSet, shards: [shard] };
  };
  const placement = {
    ...{ shardCount: 1, replicas: 1, windowMillis: 10_000, lastShardSet: 2 },
    instances: [
      instance("a", 1, { id: 0, state: "leaving", cutoverMillis: 0, cutoffMillis: cutMillis }),
      instance("b", 2, { id: 0, state: "initializing", cutoverMillis: cutMillis, source: "a" }),
    ],
  };
  const requests = [...scrapesOf(["a", "b"], [0, 15]), ...scrapesOf(["b"], [30, 45])];
  const { sent, keptAtEnd } = await play(thinning, requests, { placement, until: 46 });
  assert.deepEqual([sent, keptAtEnd], [{ a: [0, 15], b: [0, 15, 30, 45] }, 0]);
});

for (const event of ["a change of leader", "a restart", "a clean restart", "a copy of the state"])
  test(`a last sample is sent after ${event}, and no other`, async () => {
    const world = new Replicas();
    await world.setRules(thinning);
    const a = await world.start("a");
    let next = event === "a change of leader" ? await world.start("b") : undefined;
    const first = 60 * Math.ceil(a.clock.wallMillis() / 60_000);
    const push = async (to: Instance, at: number, ids: readonly string[]) => {
      await world.wait(Math.max(0, first + at - to.clock.wallMillis() / 1_000));
      await world.settle(to.write(ids.map((id) => [id, first + at, at])));
    };
    await push(a, 0, ["pushed", "scraped"]);
    await push(a, 5, ["pushed", "scraped"]);
    if (event === "a copy of the state") next = await world.start("b");
    await world.wait(5);
    if (event === "a clean restart") await world.settle(a.replica.close());
    const files = a.kill();
    await world.wait(12);
    next ??= await world.start("a", { files });
    for (const at of [35, 50, 65, 80, 95, 110, 125]) await push(next, at, ["scraped"]);
    await world.wait(5);
    const valuesOf = (id: string) => [...(world.received.get(id)?.values() ?? [])];
    assert.deepEqual(valuesOf("pushed"), [0, 5]);
    assert.deepEqual(valuesOf("scraped"), [0, 65, 125]);
  });
