/** A small fleet with every kind of metric, and what Prometheus sends about it. */
import type { Labels, MetricType, Sample } from "../../../support/traffic/write-request.ts";

/** The beginning, in seconds since 1970. All other times count from it. */
export const beginSeconds = 1_600_002_000;
export const scrapeSeconds = 15;
export const lastSecond = 720;
/** One instance of each job restarts then, just after a scrape, and all gauges jump. */
const restartSecond = 540;

/** How a user reads a series: by `sum`, `sum(rate())`, `histogram_quantile`, or as a quantile. */
export type Reading = "value" | "rate" | "buckets" | "quantile";

export interface Metric {
  readonly name: string;
  readonly reading: Reading;
  /** The labels that tell the series of one instance apart, and the size of each series. */
  readonly parts: readonly (readonly [labels: Labels, size: number])[];
}

const partsBy = (label: string, sizes: Readonly<Record<string, number>>): Metric["parts"] =>
  Object.entries(sizes).map(([value, size]) => [{ [label]: value }, size]);
const single = (size: number): Metric["parts"] => [[{}, size]];

/** Several names mislead, as `node_vmstat_pgfault` and `jvm_threads_count` do. */
export const metrics: readonly Metric[] = [
  { name: "http_requests_total", reading: "rate", parts: partsBy("code", { 200: 9, 500: 1 }) },
  { name: "http_open_connections", reading: "value", parts: partsBy("code", { 101: 4, 200: 7 }) },
  {
    name: "http_latency_seconds_bucket",
    reading: "buckets",
    parts: partsBy("le", { "0.1": 5, "0.5": 8, "2": 9.5, "+Inf": 10 }),
  },
  { name: "http_latency_seconds_sum", reading: "rate", parts: single(3) },
  { name: "http_latency_seconds_count", reading: "rate", parts: single(10) },
  { name: "app_page_faults", reading: "rate", parts: single(40) },
  { name: "app_threads_count", reading: "value", parts: single(12) },
  {
    name: "app_pause_seconds",
    reading: "quantile",
    parts: partsBy("quantile", { "0.5": 0.01, "0.99": 0.2 }),
  },
  { name: "app_pause_seconds_sum", reading: "rate", parts: single(0.1) },
  { name: "app_pause_seconds_count", reading: "rate", parts: single(2) },
  { name: "old_errors", reading: "rate", parts: single(5) },
  { name: "old_sessions_count", reading: "value", parts: single(30) },
];

export const metadata: Readonly<Record<string, MetricType>> = {
  http_requests_total: "counter",
  http_open_connections: "gauge",
  http_latency_seconds: "histogram",
  app_page_faults: "counter",
  app_threads_count: "gauge",
  app_pause_seconds: "summary",
  old_errors: "unknown",
  old_sessions_count: "unknown",
};

export const targetLabels = ["job", "instance"] as const;
const targets = ["cart", "shop"].flatMap((job) =>
  ["a", "b", "c"].map((instance) => ({ job, instance })),
);

/** The samples that a scraper takes from one second until before another. */
export function scrapes(scraper: number, from: number, to: number): readonly Sample[] {
  return Array.from({ length: to - from }, (_, at) => scrape(scraper, from + at)).flat();
}

/**
 * The samples that a scraper takes in a second. Each target has its own offset in the scrape
 * interval, and each scraper of a pair has other offsets.
 */
function scrape(scraper: number, second: number): readonly Sample[] {
  return targets.flatMap((target, index) => {
    const offset = (2 * index + 7 * scraper) % scrapeSeconds;
    if (second % scrapeSeconds !== offset) return [];
    const startSecond = restartSecond + ((2 * index) % scrapeSeconds);
    const hasRestarted = target.instance === "a" && second > startSecond;
    const ageSeconds = hasRestarted ? second - startSecond : 100_000 + second;
    const level = second > restartSecond ? 1.5 : 1;
    return metrics.flatMap(({ name, reading, parts }) =>
      parts.map(([labels, size]) => {
        const isCounter = reading === "rate" || reading === "buckets";
        // Later targets are slower, so that the quantiles of a sum depend on each of its inputs.
        const own = labels["le"] === "0.1" ? size - index / 2 : size;
        return {
          labels: { __name__: name, ...target, ...labels },
          atMillis: 1_000 * (beginSeconds + second) + 300,
          value: own * (index + 1) * (isCounter ? ageSeconds : level),
        };
      }),
    );
  });
}
