/**
 * vmagent judges the import of its stream aggregation. Both get the same requests, one with its
 * rules and the other with what `rules import` makes of them, and their receivers must get the same
 * samples.
 *
 * vmagent puts a sample into the window in which it arrives. So the samples of each second are sent
 * early in that second, and a run in which that took too long is no verdict and is repeated. The
 * aggregator goes by timestamps, and gets the requests afterwards.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../support/sim/index.ts";
import { uncompressSync } from "snappy";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { seed } from "../support/fuzz.ts";
import type { Matrix } from "../support/prometheus.ts";
import { agrees, assertNone, imported, type Point, pointsOf } from "../support/traffic/compare.ts";
import { type MetricName, metricTypes } from "../support/traffic/pod.ts";
import { type ScrapedSample, Scraper } from "../support/traffic/scraper.ts";
import { deliver } from "../support/traffic/sender.ts";
import { decodeSamples, encodeSamples, type Sample } from "../support/traffic/write-request.ts";

const binary = process.env["VMAGENT_BINARY"];
const skip = binary === undefined && "VMAGENT_BINARY names no vmagent";

const slotMillis = 1_000;
const windowMillis = 2_000;
const runMillis = 40_000;
const maxRuns = 5;
/** Stands for a staleness marker in a matrix. */
const marker = -Number.MAX_VALUE;

const ofWindow = [
  ...["avg", "min", "max", "last", "stddev", "stdvar", "quantiles(0, 0.25, 0.5, 0.99, 1)"],
  ...["sum_samples", "count_samples", "count_series", "unique_samples"],
];
/** After deduplication, vmagent's `last` of several series with the same time is any of them. */
const ofDeduplicated = ofWindow.filter((output) => output !== "last");
/** The outputs that keep state from window to window. */
const ofHistory = [
  ...["total", "total_prometheus", "increase", "increase_prometheus", "rate_sum", "rate_avg"],
  ...["sum_samples_total", "histogram_bucket"],
];
/** vmagent forgets no series, and both count first values from the start. */
const remembering = { staleness_interval: "1h", ignore_first_sample_interval: "0s" };
const pods = ["instance", "node", "pod"];
const gauges =
  '{__name__=~"memory_bytes|cache_hit_ratio|queue_items_count|worker_slots_total", cluster="one"}';
const counters =
  '{__name__=~"http_requests_total|jobs_processed|worker_slots_total", cluster="one"}';

const everyOutput = [
  { by: ["service", "zone"] },
  { without: pods },
  {},
  { by: ["code"], dedup_interval: "1s" },
].flatMap((grouping) => [
  { ...grouping, match: gauges, outputs: grouping.dedup_interval ? ofDeduplicated : ofWindow },
  { ...grouping, match: counters, outputs: ofHistory, ...remembering },
]);
const ofPair = { match: '{__name__=~"http_requests_total|memory_bytes", cluster="pair"}' };
const pairCounters = 'http_requests_total{cluster="pair"}';
const deduplicated = { ...ofPair, dedup_interval: "1s", drop_input_labels: ["replica"] };
const withOptions = [
  { ...deduplicated, without: pods, outputs: ofDeduplicated },
  { ...deduplicated, outputs: ["last"] },
  { ...deduplicated, match: pairCounters, by: ["service"], outputs: ofHistory, ...remembering },
  { ...deduplicated, dedup_interval: "2s", outputs: ["count_samples", "sum_samples"] },
  { ...ofPair, drop_input_labels: ["replica", ...pods], outputs: ["max", "count_samples"] },
  {
    match: ['up{zone="a" or service="mail"}', 'up{node=~"node-[01]"}'],
    by: ["cluster"],
    outputs: ["count_samples"],
  },
  {
    match: "request_duration_seconds_sum",
    input_relabel_configs: [
      { action: "keep", source_labels: ["zone"], regex: "a|" },
      { action: "drop", source_labels: ["node"], regex: "node-0" },
      { action: "labeldrop", regex: "(instance|pod)" },
    ],
    outputs: ["sum_samples"],
    output_relabel_configs: [
      { target_label: "job", replacement: "rollup" },
      {
        source_labels: ["__name__"],
        regex: "(.+):.+",
        target_label: "__name__",
        replacement: "s:$1",
      },
    ],
  },
  { match: "tick", outputs: ["count_samples"] },
];
const keepingNames = {
  ...{ match: "request_duration_seconds_bucket", without: pods, outputs: ["total"] },
  ...{ keep_metric_names: true, ...remembering },
};

for (const keepInput of [false, true]) {
  const title = `with keepInput ${keepInput}, QUORATE_FUZZ_SEED=${seed}`;
  test(`imported rules give vmagent's samples, ${title}`, { skip }, async (context) => {
    const rules = [...everyOutput, ...withOptions, ...(keepInput ? [] : [keepingNames])].map(
      (rule) => ({ ...rule, interval: `${windowMillis / 1_000}s` }),
    );
    let points: readonly Point[] | undefined;
    for (let count = 0; points === undefined && count < maxRuns; count++)
      points = await run(rules, keepInput);
    assert.ok(points !== undefined, `in ${maxRuns} runs, the machine was too busy to keep time`);
    const byName = new Map<string, Point[]>();
    for (const point of points) {
      const [, name = ""] = /__name__="(.*?)"/.exec(point.labels) ?? [];
      const kind = name.replace(/^\w+:2s/, "*:2s");
      byName
        .set(kind, byName.get(kind) ?? [])
        .get(kind)
        ?.push(point);
    }
    for (const output of [...ofWindow, ...ofHistory].map((each) => each.replace(/\(.*/, "")))
      assert.ok(byName.has(`*:2s_${output}`), `neither has results for ${output}`);
    for (const [name, all] of byName) {
      const wrong = all.filter((point) => !agrees(point));
      await context.test(name, () => assertNone(wrong, all));
    }
    context.diagnostic(`${points.length} samples compared`);
  });
}

/** @returns Undefined if a request may have reached vmagent in the wrong second. */
async function run(
  rules: readonly object[],
  keepInput: boolean,
): Promise<readonly Point[] | undefined> {
  await using ours = await startReceiver();
  await using theirs = await startReceiver();
  await using vmagent = await startVmagent(rules, keepInput, theirs.url);
  // vmagent's first window is longer than the others.
  const beginMillis = (Math.ceil(Date.now() / windowMillis) + 1) * windowMillis;
  const endMillis = beginMillis + runMillis;
  const traffic = new Traffic(beginMillis);
  const messages: Uint8Array[] = [];
  for (let slot = beginMillis; slot < endMillis + windowMillis; slot += slotMillis) {
    const ticks = ["tick", "tock"].map((name) => {
      return { labels: { __name__: name }, atMillis: slot, value: 1 };
    });
    const message = encodeSamples([...ticks, ...traffic.until(slot + slotMillis)]);
    messages.push(message);
    await pause(slot + 0.4 * slotMillis - Date.now());
    await deliver(vmagent.url, message);
    if (Date.now() > slot + 0.95 * slotMillis) return undefined;
  }
  await using aggregator = await AggregatorProgram.start({
    rules: imported({ kind: "VMAgent", spec: { streamAggrConfig: { keepInput, rules } } }),
    flags: [`--remote-write-url=${ours.url}`, "--originals=send", "--settling=1ms"],
  });
  for (const message of messages) await deliver(aggregator.url, message);
  await until(120_000, "the last window", async () => {
    const isDone = [ours, theirs].every(({ samples }) =>
      ["tick:2s_count_samples", "tock"].every((name) =>
        samples.some(({ labels, atMillis }) => labels["__name__"] === name && atMillis > endMillis),
      ),
    );
    return isDone || (await pause(100, undefined));
  });
  // A late flush of vmagent has taken samples of the next second with it.
  const expected = matrixOf(theirs.samples);
  const ticks = expected.get('__name__="tick:2s_count_samples"') ?? [];
  if ([...ticks].some(([, count]) => count !== windowMillis / slotMillis)) return undefined;
  // This sender is behind, so the outputs that lack a sample wait for it, and follow later than
  // `tick`.
  const deadlineMillis = Date.now() + 60_000;
  for (; ; await pause(2_000)) {
    const found = atWindowEnds(matrixOf(ours.samples));
    const points = pointsOf(found, expected).filter(
      (point) => point.atMillis <= endMillis && !isKnownDifference(point, found, expected),
    );
    if (points.every((point) => point.found !== undefined) || Date.now() > deadlineMillis)
      return points;
  }
}

/**
 * Whether the manual names a difference. Those change no `increase()` or `sum_over_time()` of
 * vmagent's results.
 */
function isKnownDifference(point: Point, found: Matrix, expected: Matrix): boolean {
  const { labels, atMillis } = point;
  const isStart = atMillis % windowMillis === 1;
  if ((atMillis % slotMillis !== 0 && !isStart) || labels === '__name__="tock"') return false;
  // Results end with a marker.
  if (point.found === marker && point.expected === undefined) return true;
  // vmagent may send the sum of no samples.
  const counts = expected.get(labels.replace('_sum_samples"', '_count_samples"'));
  if (point.expected === 0 && counts?.has(atMillis) === false)
    return (point.found ?? marker) === marker;
  if (!isTotal(labels)) return false;
  // A total begins with the value that it had before its first window.
  if (isStart) {
    const before = expected.get(labels)?.get(atMillis - 1) ?? 0;
    return point.expected === undefined && agrees({ ...point, expected: before });
  }
  // It is 0 while a counter has had only NaN, and vmagent has not begun it.
  const hasBegun = [...(expected.get(labels)?.keys() ?? [])].some((at) => at <= atMillis);
  if (point.found === 0 && !hasBegun) return true;
  // A total ends with its series, and has no result in a window without samples. vmagent repeats
  // it.
  const isRepeated = (key: string): boolean =>
    Object.is(expected.get(key)?.get(atMillis), expected.get(key)?.get(atMillis - windowMillis));
  const [, last] = [...(found.get(labels) ?? [])].findLast(([at]) => at <= atMillis) ?? [];
  const sumOfSamples = labels
    .replace(/_(sum_samples_total|total|total_prometheus|histogram_bucket)"/, '_sum_samples_total"')
    .replace(/,vmrange=".*?"/, "");
  const isSilent = point.found === undefined && isRepeated(sumOfSamples);
  return (last === marker || isSilent) && isRepeated(labels);
}

/**
 * Whether a series is an output that is a total. Pass-through series have a pod and their own name.
 */
function isTotal(labels: string): boolean {
  const isOutput = labels.includes(":2s") || !labels.includes(',pod="');
  return isOutput && /_(total|total_prometheus|bucket)"/.test(labels);
}

/**
 * A total whose samples break off within a window has the time of the last one. Moves such results
 * to the end of their window, where vmagent has them.
 */
function atWindowEnds(matrix: Matrix): Matrix {
  return new Map(
    [...matrix].map(([labels, values]) => {
      if (!isTotal(labels)) return [labels, values];
      const moved = new Map(values);
      for (const [atMillis, value] of values) {
        const endMillis = Math.ceil(atMillis / windowMillis) * windowMillis;
        if (atMillis % windowMillis <= 1 || (moved.get(endMillis) ?? marker) !== marker) continue;
        moved.delete(atMillis);
        moved.set(endMillis, value);
      }
      return [labels, new Map([...moved].sort(([a], [b]) => a - b))];
    }),
  );
}

function matrixOf(samples: readonly Sample[]): Matrix {
  const matrix = new Map<string, Map<number, number>>();
  for (const { labels, atMillis, value } of samples) {
    const key = Object.entries(labels)
      .map(([name, text]) => `${name}="${text}"`)
      .sort()
      .join();
    const values = matrix.get(key) ?? new Map<number, number>();
    const number = value === "stale" ? marker : value;
    assert.equal(values.get(atMillis) ?? number, number, `two values of {${key}} at ${atMillis}`);
    matrix.set(key, values.set(atMillis, number));
  }
  return matrix;
}

/**
 * One cluster has one scraper. The other has two, of which the one whose samples are the later
 * dies.
 */
class Traffic {
  readonly #one: Scraper;
  readonly #pair: Scraper;
  readonly #deathMillis: number;
  readonly #withoutB = new Set<string>();
  #waiting: readonly ScrapedSample[] = [];

  constructor(beginMillis: number) {
    const random = new SeededRandom(BigInt(seed));
    // All intervals divide the window, or the run would depend on when it begins.
    const common = { beginMillis, services: { cart: 4, mail: 2 }, lifeScrapes: 20 };
    const metrics = Object.keys(metricTypes) as MetricName[];
    const scraper = (cluster: string, scrapeMillis: readonly number[]): Scraper =>
      new Scraper({ ...common, cluster, scrapeMillis, metrics }, random.split(cluster));
    this.#one = scraper("one", [400, 500, 1_000, 2_000]);
    this.#pair = scraper("pair", [400, 1_000]);
    this.#deathMillis = beginMillis + runMillis / 2;
  }

  /**
   * Returns the samples before `endMillis`. Their timestamps are odd, so that none is on the edge
   * of a window; among samples with one timestamp, the greatest is last.
   */
  until(endMillis: number): readonly Sample[] {
    const scraped = [this.#one, this.#pair].flatMap((each) => each.scrapeUntil(endMillis));
    const all = [...this.#waiting, ...scraped];
    this.#waiting = all.filter(({ atMillis }) => atMillis >= endMillis);
    const due = all.filter(({ atMillis }) => atMillis < endMillis);
    const keyOf = ({ labels }: Sample): string => JSON.stringify(labels);
    // Where a counter falls as its replica changes, the aggregator waits for the next sample.
    const unsteady = new Set(due.filter((each) => each.isReset).map(keyOf));
    for (const sample of endMillis > this.#deathMillis ? due : [])
      if (sample.value !== "stale" && !unsteady.has(keyOf(sample)))
        this.#withoutB.add(keyOf(sample));
    return due
      .flatMap((sample): Sample[] => {
        const { labels, atMillis } = sample;
        // An infinite counter spoils vmagent's total for good.
        const isSpoiling = labels["__name__"] === "jobs_processed" && /Inf/.test(`${sample.value}`);
        const value = isSpoiling ? Number.NaN : sample.value;
        if (labels["cluster"] === "one") return [{ labels, atMillis: atMillis + 1, value }];
        const a = { labels: { ...labels, replica: "a" }, atMillis: atMillis + 1, value };
        const laterMillis = Math.min(atMillis + 101, endMillis - 1);
        const b = { labels: { ...labels, replica: "b" }, atMillis: laterMillis, value };
        return this.#withoutB.has(keyOf(sample)) ? [a] : [a, b];
      })
      .sort((a, b) => a.atMillis - b.atMillis || rankOf(a) - rankOf(b));
  }
}

function rankOf({ value }: Sample): number {
  if (value === "stale" || Number.isNaN(value)) return marker;
  return Math.max(marker, Math.min(value, Number.MAX_VALUE));
}

interface Server extends AsyncDisposable {
  readonly url: string;
}

async function startVmagent(
  rules: readonly object[],
  keepInput: boolean,
  receiverUrl: string,
): Promise<Server> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-vmagent-"));
  const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  await writeFile(join(directory, "rules.yml"), JSON.stringify(rules));
  const program = new ChildProgram(binary ?? "", [
    ...[`-httpListenAddr=${new URL(url).host}`, `-remoteWrite.url=${receiverUrl}`],
    ...["-remoteWrite.forcePromProto", "-remoteWrite.queues=1"],
    `-remoteWrite.streamAggr.config=${join(directory, "rules.yml")}`,
    `-remoteWrite.streamAggr.keepInput=${keepInput}`,
    `-remoteWrite.tmpDataPath=${join(directory, "data")}`,
  ]);
  const close = async (): Promise<void> => {
    await program[Symbol.asyncDispose]();
    await rm(directory, { recursive: true, force: true });
  };
  const isUp = () => fetch(`${url}/health`).catch(() => pause(100, undefined));
  await until(60_000, "vmagent", isUp).catch(async (error: unknown) => {
    await close();
    throw error;
  });
  return { url, [Symbol.asyncDispose]: close };
}

async function startReceiver(): Promise<Server & { readonly samples: readonly Sample[] }> {
  const samples: Sample[] = [];
  const server = createServer((request, response) => {
    request.toArray().then(
      (chunks) => {
        samples.push(...decodeSamples(uncompressSync(Buffer.concat(chunks)) as Buffer));
        response.writeHead(204).end();
      },
      () => response.destroy(),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/write`;
  return { url, samples, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}
