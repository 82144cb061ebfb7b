/** Each kind of rule and output, on the real clock. A window has two scrapes. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../../support/deadline.ts";
import type { Labels } from "../../support/traffic/write-request.ts";
import { podLabels, summed } from "../aggregator/contenders.ts";
import { requestSeries } from "../aggregator/series-load.ts";
import { version1 } from "./encodings.ts";
import { loadOf, type Relay, startRelay } from "./relay.ts";
import { type Heading, type Setting, stage, times, type Work } from "./stage.ts";

interface RuleRow extends Omit<Heading, "unit"> {
  /** What our rule has besides its selector, its interval and the labels that it removes. */
  readonly ours: object;
  /** The same for vmagent. */
  readonly theirs: object;
  /** Replaces our whole file. */
  readonly file?: (interval: string) => object;
  /** Makes the series of a request from those of the usual load. */
  readonly relabel?: (labels: Labels, index: number) => Labels;
  readonly kind?: "histogram";
  /** @default 4,000 series, scraped each second */
  readonly load?: { readonly size: number; readonly scrapeSeconds: number };
}

const total = { outputs: ["total"] };
const eachSeries = { without: undefined };
const bounds = ["0.005", "0.01", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "+Inf"];

/** A row of outputs that both programs call by the same names. */
function outputs(name: string, names: readonly string[], more: object = {}): RuleRow {
  const ours = { outputs: names, dropInputs: true, ...more };
  return { name, ours, theirs: { outputs: names } };
}

/** Turns each two series into the two copies of one. */
function asPair({ method, ...labels }: Labels): Labels {
  return { ...labels, prometheus_replica: `scraper-${method}` };
}

const rows: readonly RuleRow[] = [
  {
    // At the small size, these are 2,000 samples a second.
    ...{ name: "rule-light-load", required: 3, requiredMemory: 2 },
    ours: eachSeries,
    theirs: { ...total, ...eachSeries, keep_metric_names: true },
    load: { size: 10_000, scrapeSeconds: 5 },
  },
  { name: "rule-sum", ours: {}, theirs: total },
  outputs("rule-gauges", ["min", "max", "avg", "stddev"], { type: "gauge" }),
  outputs("rule-increase-and-rate", ["increase", "total", "rate_sum"]),
  outputs("rule-samples", ["last", "sum_samples", "count_samples"]),
  outputs("rule-distinct", ["count_series", "unique_samples"]),
  outputs("rule-quantiles", ["quantiles(0.5, 0.99)"]),
  outputs("rule-histogram-bucket", ["histogram_bucket"]),
  {
    name: "rule-range-function",
    ours: { over: "rate(4s)", record: "requests:rate", dropInputs: true },
    theirs: { outputs: ["rate_sum"] },
  },
  {
    ...{ name: "rule-classic-histogram", ours: {}, theirs: total },
    relabel: ({ code: _code, method: _method, ...labels }, index) => {
      return { ...labels, __name__: `${summed}_bucket`, le: bounds[index % bounds.length] ?? "" };
    },
  },
  { name: "rule-native-histogram", ours: {}, theirs: total, kind: "histogram" },
  {
    ...{ name: "rule-ha-pair", ours: {}, relabel: asPair },
    theirs: { ...total, drop_input_labels: ["prometheus_replica"], dedup_interval: "1s" },
  },
  {
    name: "rule-dedup-interval",
    ours: { dedupInterval: "2s" },
    theirs: { ...total, dedup_interval: "2s" },
  },
  { name: "rule-cap", beside: "vmagent, no cap", ours: { maxSeries: 50 }, theirs: total },
  {
    ...{ name: "rule-m3-rollup", ours: {}, theirs: { outputs: ["sum_samples"] } },
    file: (interval) => {
      const rollup = { newName: "requests:sum", excludeBy: podLabels, aggregation: ["Sum"] };
      const targets = [{ pipeline: [{ rollup }], storagePolicies: [`${interval}:40d`] }];
      const filter = `__name__:${summed}`;
      return {
        rollupRules: [{ name: "sum", filter, targets }],
        mappingRules: [{ name: "drop", filter, dropPolicy: "drop_must" }],
      };
    },
  },
  {
    ...{ name: "rule-thinning", ours: {} },
    theirs: { ...eachSeries, outputs: ["last"], keep_metric_names: true },
    file: (interval) => ({ thinning: [{ interval }] }),
  },
];

function scrapeSecondsOf({ load }: RuleRow, { isQuick }: Setting): number {
  return isQuick ? 1 : (load?.scrapeSeconds ?? 1);
}

function start(row: RuleRow, setting: Setting, stack: AsyncDisposableStack): Promise<Relay> {
  const scrapeSeconds = scrapeSecondsOf(row, setting);
  const interval = `${2 * scrapeSeconds}s`;
  const rule = { match: `{__name__=~"${summed}.*"}`, interval, without: podLabels };
  const ours = {
    rules: row.file?.(interval) ?? { rules: [{ ...rule, ...row.ours }] },
    flags: [`--lateness=${scrapeSeconds}s`],
  };
  const theirs = { rules: [{ ...rule, ...row.theirs }] };
  return startRelay(setting.isOurs, stack, setting.isOurs ? ours : theirs);
}

function scraping(row: RuleRow, relay: Relay, setting: Setting): Work {
  const { relabel, kind } = row;
  const load = loadOf(setting);
  const encoders = times(load.requests, (request) =>
    relabel === undefined && kind === undefined
      ? (scrape: number) => load.remoteWrite(request, scrape)
      : version1(load.labelsOf(request).map(relabel ?? ((own) => own)), kind ?? "sample"),
  );
  const scrapeMillis = 1_000 * scrapeSecondsOf(row, setting);
  const firstMillis = Date.now();
  return {
    // The requests are spread over the interval, as those of a Prometheus are.
    step: async (scrape) => {
      for (const [request, encode] of encoders.entries()) {
        await relay.write(encode(scrape));
        const dueMillis = firstMillis + scrapeMillis * (scrape + (request + 1) / encoders.length);
        await pause(Math.max(0, dueMillis - Date.now()));
      }
      return requestSeries * encoders.length;
    },
    check: (samples) => hasResults(relay, samples),
    steps: setting.isQuick ? { warm: 2, measured: 4 } : { warm: 8, measured: 8 },
  };
}

async function hasResults(relay: Relay, samples: number): Promise<void> {
  await relay.untilAggregated(samples);
  await until(10_000, "results", async () => relay.receivers[0]?.samples || undefined);
  // Samples that no rule has taken would all have passed through.
  const share = (relay.receivers[0]?.samples ?? 0) / samples;
  assert.ok(share < 0.9, `${share} of the samples were sent`);
}

/** A stage for each rule. */
export const ruleStages = rows.map((row) =>
  stage({
    ...{ beside: "vmagent", size: row.load?.size ?? 4_000, isPaced: true },
    start: (setting, stack) => start(row, setting, stack),
    rows: [{ ...row, unit: "sample", work: (relay, setting) => scraping(row, relay, setting) }],
  }),
);
