import { readdir, readFile } from "node:fs/promises";
import { createHistogram } from "node:perf_hooks";
import { collectDefaultMetrics, Gauge, type Registry } from "prom-client";
import type { processMetrics } from "./catalogue/process-metrics.ts";
import { EventLoopSampler } from "./event-loop-sampler.ts";
import type { Instruments, MetricRegistry } from "./metric-registry.ts";

const refreshMillis = 10_000;
const eventLoopSampleMillis = 100;
/** prom-client's own timer for the event loop cannot be turned off, only put off. */
const neverMillis = 2 ** 31 - 1;

/** Adds `process_*` and `nodejs_*`. */
export function collectProcessMetrics(
  { prometheus }: MetricRegistry,
  sampler: EventLoopSampler = new EventLoopSampler(eventLoopSampleMillis),
): void {
  collectDefaultMetrics({ register: prometheus, eventLoopMonitoringPrecision: neverMillis });
  // prom-client names three gauges like counters. They are kept for existing queries, but declared
  // untyped.
  for (const name of ["handles", "requests", "resources"].map((kind) => `nodejs_active_${kind}`)) {
    const deprecated = { type: "untyped", help: `Deprecated: the sum of ${name}.` };
    Object.assign(prometheus.getSingleMetric(`${name}_total`) ?? {}, deprecated);
  }
  reportLag(prometheus, sampler);
}

/** Fills prom-client's gauges of the event loop's lag with the samples since the last scrape. */
function reportLag(prometheus: Registry, sampler: EventLoopSampler): void {
  // It takes only whole numbers from 1.
  const nanos = createHistogram();
  sampler.onSample(({ delayMillis, skippedCount }) => {
    for (let left = skippedCount; left > 0; left -= 1) nanos.record(1);
    nanos.record(Math.max(1, Math.round(delayMillis * 1e6)));
  });
  // A scrape collects this gauge first, and that sets the others.
  const first = prometheus.getSingleMetric("nodejs_eventloop_lag_seconds");
  if (first === undefined || !("collect" in first)) return;
  const collectOwn = first.collect;
  const collect = (): void => {
    if (typeof collectOwn === "function") collectOwn.call(first);
    const { min, max, mean, stddev, count } = nanos;
    const percentiles = [50, 90, 99].map((rank) => [`p${rank}`, nanos.percentile(rank)] as const);
    for (const [name, value] of [...Object.entries({ min, max, mean, stddev }), ...percentiles]) {
      const gauge = prometheus.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`);
      if (gauge instanceof Gauge) gauge.set(count === 0 ? 0 : value / 1e9);
    }
    nanos.reset();
  };
  Object.assign(first, { collect });
}

/**
 * Updates etcd's `os_fd_*` outside the scrape, at most every ten seconds, because listing thousands
 * of file descriptors takes milliseconds.
 */
export function countFileDescriptors(
  registry: MetricRegistry,
  instruments: Pick<Instruments<typeof processMetrics>, "os_fd_used" | "os_fd_limit">,
): void {
  let refreshedMillis = Number.NEGATIVE_INFINITY;
  const refresh = (): void => {
    if (performance.now() - refreshedMillis < refreshMillis) return;
    refreshedMillis = performance.now();
    // This folder exists only on Linux. Elsewhere the gauges stay 0.
    readdir("/proc/self/fd").then(
      (names) => instruments.os_fd_used.set(names.length),
      () => undefined,
    );
    readFile("/proc/self/limits", "utf8").then(
      (text) =>
        instruments.os_fd_limit.set(Number(/^Max open files\s+(\d+)/m.exec(text)?.[1] ?? 0)),
      () => undefined,
    );
  };
  refresh();
  registry.onCollect(refresh);
}
