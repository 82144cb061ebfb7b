/**
 * No ordinary variation of the samples takes the aggregator over 1.5 times the counted work for the
 * same bytes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { compressSync } from "snappy";
import { encode } from "../../packages/samples/test/messages.ts";
import { CountedPrograms } from "../work/counted-programs.ts";
import { send, startAggregator } from "../work/set-up.ts";

const rule = { match: '{__name__=~"app_.+"}', without: ["instance", "pod"], interval: "8s" };
const usual = {
  pods: 20,
  requestSeries: 2_000,
  labels: (_pod: number): object => ({}),
  points: (timestamp: number, value: number, _at: number): object => ({
    samples: [{ timestamp, value }],
  }),
  arrange: (series: { labels: object[] }[], _scrape: number): unknown[] => series,
  tenants: [""],
  rules: { rules: [rule] } as object,
};
const range = (length: number) => Array.from({ length }, (_, at) => at);

const variations: Record<string, Partial<typeof usual>> = {
  "a long label": { labels: (pod) => ({ id: `/kubepods.slice/${pod}`.padEnd(190, "0") }) },
  "thirty labels": {
    labels: () => Object.fromEntries(range(20).map((at) => [`label_${at}`, "some-value"])),
  },
  "labels beyond ASCII": { labels: () => ({ city: "Zürich", team: "決済チーム" }) },
  "a label that sorts before the name": { labels: () => ({ Region: "eu-west-1" }) },
  "an empty label": { labels: (pod) => (pod % 5 === 0 ? { shard: "" } : {}) },
  "labels that are not sorted": {
    arrange: (all) =>
      all.map(({ labels, ...rest }) => ({
        ...rest,
        labels: [labels[0], ...labels.slice(1).reverse()],
      })),
  },
  "requests of 100 series": { requestSeries: 100 },
  "another order in each scrape": {
    arrange: (all, scrape) => all.map((_, at) => all[(at * (1_001 + 1_010 * scrape)) % all.length]),
  },
  "a timestamp for each series": {
    points: (time, value, at) => usual.points(time - at, value, at),
  },
  "one late sample": {
    points: (time, value, at) =>
      usual.points(at === 399 && value % 2 === 1 ? time - 2_300 : time, value, at),
  },
  exemplars: {
    points: (timestamp, value, at) => ({
      ...usual.points(timestamp, value, at),
      exemplars: [{ labels: [{ name: "trace_id", value: "a".repeat(32) }], timestamp, value }],
    }),
  },
  "native histograms": {
    points: (timestamp, value, at) => {
      if (at % 10 > 0) return usual.points(timestamp, value, at);
      const buckets = {
        positiveSpans: [{ length: 20 }],
        positiveDeltas: [value, ...Array(19).fill(0)],
      };
      return {
        histograms: [{ timestamp, schema: 3, countInt: 20 * value, sum: value, ...buckets }],
      };
    },
  },
  tenants: { tenants: ["a", "b", "c", "d"] },
  budgets: { rules: { rules: [rule], budgets: [{ name: "jobs", per: "job", share: 100_000 }] } },
  "a rule without a metric's name": { rules: { rules: [{ ...rule, match: '{code="200"}' }] } },
  "ten times the series": { pods: 200 },
};

/** Each pod has 400 series of 40 names, and a quarter of them is summed. */
async function count({
  pods,
  requestSeries,
  labels,
  points,
  arrange,
  tenants,
  rules,
}: typeof usual) {
  await using programs = new CountedPrograms();
  using aggregator = await startAggregator(programs, rules, ["--originals=send", "--lateness=3s"]);
  const labelsOf = (pod: number, at: number) =>
    Object.entries({
      __name__: `${at < 100 ? "app" : "other"}_step${Math.floor(at / 10)}_requests_total`,
      ...{ cluster: "prod-eu-west-1", code: at < 100 ? "200" : "500", container: "application" },
      ...{ instance: `10.0.0.${pod}:8080`, job: "checkout", namespace: "production" },
      ...{ pod: `checkout-7d9c6b5f4-${pod}`, prometheus: "monitoring/k8s" },
      ...{ route: `/api/orders/${at % 10}`, ...labels(pod) },
    })
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, value]) => ({ name, value }));
  let bytes = 0;
  const scrapeWindow = async (first: number): Promise<void> => {
    bytes = 0;
    for (let scrape = first; scrape < first + 4; scrape++) {
      await programs.pass(2_000 - (programs.nowMillis % 2_000));
      const series = range(pods).flatMap((pod) =>
        range(400).map((at) => ({
          labels: labelsOf(pod, at),
          ...points(programs.nowMillis, scrape, at),
        })),
      );
      for (let left = arrange(series, scrape), at = 0; left.length > 0; at++) {
        const body = encode("WriteRequest", { timeseries: left.splice(0, requestSeries) });
        const tenant = tenants[at % tenants.length];
        const headers = {
          "content-encoding": "snappy",
          ...(tenant && { "x-scope-orgid": tenant }),
        };
        await programs.finish(
          send("POST", `${aggregator.url}/api/v1/write`, compressSync(body), headers),
        );
        bytes += body.length;
      }
    }
  };
  for (const first of [1, 5]) await scrapeWindow(first);
  const { total, functions } = await programs.count(1, () => scrapeWindow(9));
  const largest = Object.entries(functions).slice(0, 10);
  return {
    work: total / bytes,
    largest: largest.map(([name, work]) => `${(work / bytes).toFixed(1)} ${name}`),
  };
}

const base = await count(usual);
for (const [name, variation] of Object.entries(variations))
  test(name, async () => {
    const { work, largest } = await count({ ...usual, ...variation });
    console.log(
      `${name}: ${(work / base.work).toFixed(2)} of ${base.work.toFixed(1)} tokens a byte`,
    );
    assert.ok(work <= 1.5 * base.work, largest.join("\n"));
  });
