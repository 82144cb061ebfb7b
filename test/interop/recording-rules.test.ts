/**
 * Prometheus judges the import of recording rules: it evaluates their expressions on the raw
 * series, and the aggregator must have the same value, or none, at the end of every window.
 *
 * The traffic is what senders have kept, and windows close by their time, so nothing depends on
 * speed. Pods restart, go and lack labels; scrapes fail; requests overtake each other.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { SeededRandom } from "../support/sim/index.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { until } from "../support/deadline.ts";
import { type Matrix, Prometheus } from "../support/prometheus.ts";
import { agrees, assertNone, imported, type Point, pointsOf } from "../support/traffic/compare.ts";
import { Scraper } from "../support/traffic/scraper.ts";
import { deliver, Sender } from "../support/traffic/sender.ts";
import { encodeSamples, type Labels, type Sample } from "../support/traffic/write-request.ts";

const seed = Number(process.env["QUORATE_FUZZ_SEED"] ?? 1);
const second = 1_000;
const minute = 60 * second;
// All intervals of scrapes divide 21 minutes, so that a seed gives the same traffic at any time.
const beginMillis = (Math.floor(Date.now() / (21 * minute)) - 4) * 21 * minute;
const endMillis = beginMillis + 18 * minute;
const deathMillis = beginMillis + 6 * minute + second;
const offsetMillis = 3 * minute;
/** How long an output whose inputs have all fallen silent waits for a backlog, before it ends. */
const backlogMillis = 45 * minute;
const windows = {
  firstMillis: beginMillis + 3 * minute,
  lastMillis: endMillis - 5 * minute,
  stepMillis: 30 * second,
};

const pods = "without (instance, node, pod)";
const ofOne = [
  ...["sum", "min", "max", "avg", "count", "stddev", "stdvar"].flatMap((operator) => [
    `${operator} by (service, zone) (memory_bytes{one})`,
    `${operator} ${pods} (cache_hit_ratio{one})`,
    `${operator} by (code, zone) (rate(http_requests_total{one}[2m]))`,
  ]),
  ...["avg", "min", "max", "sum", "count", "last"].flatMap((name) => [
    `sum by (zone) (${name}_over_time(queue_items_count{one}[2m]))`,
    `${name}_over_time(cache_hit_ratio{one}[2m]) `,
  ]),
  ...["rate", "irate", "increase"].flatMap((name) => [
    `${name}(http_requests_total{one, code=~"5.."}[2m])`,
    `sum by (le) (${name}(request_duration_seconds_bucket{one, zone!="a"}[2m]))`,
    `${name}(jobs_processed{one}[2m])`,
  ]),
  "sum by (service) (delta(worker_slots_total{one}[2m]))",
  'sum(http_requests_total{one, zone=~"|a"})',
  "queue_items_count{one}",
  "max(max by (zone) (memory_bytes{one}))",
];
const ofPair = [
  "sum by (service) (memory_bytes{pair})",
  "count by (service) (memory_bytes{pair})",
  "sum(rate(http_requests_total{pair}[2m]))",
];

test(`recording rules give Prometheus' values, QUORATE_FUZZ_SEED=${seed}`, async (context) => {
  const configuration = { storage: { tsdb: { out_of_order_time_window: "10m" } } };
  await using raw = await Prometheus.start(configuration);
  await using results = await Prometheus.start(configuration);
  const isOld = (await raw.version()).startsWith("2.");
  // A range of Prometheus 2 includes its start. No sample has an odd time.
  const rangeMillis = 2 * minute - (isOld ? 1 : 0);
  const cases = casesOf(rangeMillis);
  await using aggregator = await AggregatorProgram.start({
    rules: rulesOf(cases),
    flags: [`--remote-write-url=${results.url}/api/v1/write`, "--originals=drop", "--lateness=5s"],
  });
  // Aggregation begins with the first whole window after the first sample, and must cover all that
  // Prometheus gets.
  const first = { labels: { __name__: "memory_bytes" }, atMillis: beginMillis - minute };
  await post(aggregator.url, [{ ...first, value: "stale" }], { cluster: "one" });
  await send(aggregator.url, raw.url);
  // A marker moves the senders' clock past that wait.
  const marker = { labels: { __name__: "up" }, atMillis: endMillis + backlogMillis + minute };
  await post(aggregator.url, [{ ...marker, value: "stale" }], {});
  await until(120_000, "the last window", async () => {
    const status = (await (await fetch(`${aggregator.url}/status`)).json()) as {
      windows: { sentUntil: string | null }[];
    };
    // Windows that wait longer go with a later flush.
    const sentMillis = Date.parse(status.windows[0]?.sentUntil ?? "") - offsetMillis;
    return sentMillis >= windows.lastMillis + backlogMillis || (await pause(100, undefined));
  });

  let compared = 0;
  let skipped = 0;
  for (const { record, judgedBy, replicas } of cases) {
    await context.test(`${judgedBy} ${JSON.stringify(replicas) ?? ""}`, async () => {
      // A sample at the very end of a window is in the next one, except in a range.
      const query = judgedBy.replace(/\}(?!\[)/, "} offset 1ms");
      const all = pointsOf(
        await results.evaluate(`${record} * 1`, windows),
        await raw.evaluate(`(${query}) * 1`, windows),
      );
      const [, counters] = /\b(?:rate|increase)\((.*?\})/.exec(judgedBy) ?? [];
      const samples = isOld && counters !== undefined ? await raw.samples(counters) : new Map();
      // For Prometheus 2, one value deviates by 0 even if it is not finite.
      const isOfOne = ({ found, expected }: Point): boolean =>
        isOld && /^std.*cache_hit_ratio/.test(judgedBy) && Number.isNaN(found) && expected === 0;
      const points = all.filter(
        (point) => !isOfOne(point) && !beginsNearZero(samples, point, rangeMillis),
      );
      const isExact = !replicas || "dedupInterval" in replicas || counters === undefined;
      const wrong = points.filter((point) => !agrees(point) && (isExact || !isTakeover(point)));
      assert.ok(points.length > 0, "the traffic has nothing for it");
      assertNone(wrong, points);
      compared += points.length;
      skipped += all.length - points.length;
    });
  }
  context.diagnostic(`${compared} values agree; for ${skipped}, Prometheus 2 is no judge`);
});

interface Case {
  readonly record: string;
  readonly expr: string;
  readonly labels?: object;
  readonly judgedBy: string;
  /** What a person adds to the imported rule for an HA pair. */
  readonly replicas?: object;
}

function casesOf(rangeMillis: number): readonly Case[] {
  const spell = (text: string): string =>
    text.replace(/\{(one|pair)/, '{cluster="$1"').replace("[2m]", `[${rangeMillis}ms]`);
  const of = (text: string, more = {}) => ({ expr: spell(text), judgedBy: spell(text), ...more });
  const buckets = "sum by (le, zone) (increase(request_duration_seconds_bucket{one}[2m]))";
  const labelled = spell(`label_replace(${buckets}, "team", "web", "", "")`);
  const cases = [
    of(buckets, { labels: { team: "web" }, judgedBy: labelled }),
    of('sum without (le) (r0{le="+Inf", team="web"})', {
      judgedBy: `sum without (le) (${labelled.replace("{", '{le="+Inf", ')})`,
    }),
    ...ofOne.map((text) => of(text)),
    ...[{}, { dedupInterval: "1s" }].flatMap((more) =>
      ofPair.map((text) => of(text, { replicas: { replicaLabel: "replica", ...more } })),
    ),
  ];
  return cases.map((each, index) => ({ ...each, record: `r${index}` }));
}

function rulesOf(cases: readonly Case[]): object {
  const rules = cases.map(({ record, expr, labels }) => ({ record, expr, labels }));
  const group = { name: "all", interval: "30s", query_offset: `${offsetMillis}ms`, rules };
  const file = imported({ groups: [group] });
  return { rules: file.rules.map((rule, index) => ({ ...rule, ...cases[index]?.replicas })) };
}

/**
 * One cluster has one scraper. The other has two, of which one dies; Prometheus gets its series
 * once.
 */
async function send(aggregatorUrl: string, prometheusUrl: string): Promise<void> {
  const random = new SeededRandom(BigInt(seed));
  const common = { beginMillis, services: { cart: 4, mail: 2 }, lifeScrapes: 30 };
  const one = new Sender(
    {
      ...common,
      cluster: "one",
      scrapeMillis: [7, 10, 15, 15, 30, 90].map((seconds) => seconds * second),
      address: "127.0.0.2",
      aheadMillis: 0,
      delayMillis: 30 * second,
      aggregatorUrl,
      prometheusUrl,
    },
    random.split("one"),
  );
  const metrics = ["http_requests_total", "memory_bytes"] as const;
  const pair = new Scraper(
    { ...common, cluster: "pair", scrapeMillis: [10 * second], metrics },
    random.split("pair"),
  );
  // Prometheus 2 and 3 disagree about a sample that is exactly five minutes old.
  const all = pair.scrapeUntil(endMillis).map(({ atMillis, ...rest }) => {
    return { ...rest, atMillis: atMillis % windows.stepMillis === 0 ? atMillis + 2 : atMillis };
  });
  // The replica that dies sees the end of series that end just then. Else they would be off for
  // five minutes.
  const lasts = new Set(new Map(all.map((each) => [JSON.stringify(each.labels), each])).values());
  const isEnd = (sample: (typeof all)[number]) => sample.value === "stale" || lasts.has(sample);
  for (let nowMillis = beginMillis; nowMillis < endMillis; nowMillis += 10 * second) {
    const samples = all.filter(
      ({ atMillis }) => atMillis < nowMillis && atMillis >= nowMillis - 10 * second,
    );
    const beforeDeath = samples.filter(
      (each) => each.atMillis <= deathMillis + (isEnd(each) ? 20 * second : 0),
    );
    await Promise.all([
      one.advance(nowMillis),
      post(prometheusUrl, samples, {}),
      post(aggregatorUrl, beforeDeath, { replica: "a" }),
      post(aggregatorUrl, samples, { replica: "b" }),
    ]);
  }
}

async function post(url: string, samples: readonly Sample[], labels: Labels): Promise<void> {
  if (samples.length === 0) return;
  const own = samples.map((each) => ({ ...each, labels: { ...each.labels, ...labels } }));
  await deliver(url, encodeSamples(own));
}

/**
 * Without `dedupInterval`, the other replica is followed from its second scrape after the death.
 * For one range the rates are near the right ones: neither lost nor counted twice.
 */
function isTakeover({ atMillis, found = 0, expected = 0 }: Point): boolean {
  const isNear = found > expected / 1.5 && found < expected * 1.5;
  return isNear && atMillis >= deathMillis && atMillis <= deathMillis + 2.5 * minute;
}

/**
 * Whether one of the counters behind a result begins late in the range, with a value that it gains
 * in 0.5 to 1.1 intervals. Prometheus 2 extrapolates that back to 0, and Prometheus 3 by half an
 * interval.
 */
function beginsNearZero(counters: Matrix, point: Point, rangeMillis: number): boolean {
  const startMillis = point.atMillis - rangeMillis;
  const wanted = point.labels.split(",").filter((label) => /^(?!team=)./.test(label));
  return [...counters].some(([labels, samples]) => {
    if (!wanted.every((label) => labels.split(",").includes(label))) return false;
    const range = [...samples].filter(([at]) => at > startMillis && at <= point.atMillis);
    const [firstMillis, first] = range[0] ?? [0, 0];
    const [lastMillis, last] = range.at(-1) ?? [0, 0];
    const growth = range.slice(1).reduce((sum, [, value], index) => {
      const before = range[index]?.[1] ?? 0;
      return value < before ? sum + before : sum;
    }, last - first);
    const intervals = (first / growth) * (range.length - 1);
    const isLate =
      (firstMillis - startMillis) * (range.length - 1) > 1.09 * (lastMillis - firstMillis);
    return isLate && intervals > 0.49 && intervals < 1.11;
  });
}
