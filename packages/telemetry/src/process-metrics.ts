import { readdir, readFile } from "node:fs/promises";
import { collectDefaultMetrics, Gauge } from "prom-client";
import type { processMetrics } from "./catalogue/process-metrics.ts";
import type { Instruments, MetricRegistry } from "./metric-registry.ts";

const refreshMillis = 10_000;
/** prom-client's default of 10 ms would wake an idle process a hundred times a second. */
const eventLoopSampleMillis = 100;

/** Adds `process_*` and `nodejs_*`. */
export function collectProcessMetrics({ prometheus }: MetricRegistry): void {
  collectDefaultMetrics({
    register: prometheus,
    eventLoopMonitoringPrecision: eventLoopSampleMillis,
  });
  // prom-client names three gauges like counters. They are kept for existing queries, but declared
  // untyped.
  for (const name of ["handles", "requests", "resources"].map((kind) => `nodejs_active_${kind}`)) {
    const deprecated = { type: "untyped", help: `Deprecated: the sum of ${name}.` };
    Object.assign(prometheus.getSingleMetric(`${name}_total`) ?? {}, deprecated);
  }
  // Node measures the time between samples, so an idle process would report the interval as lag.
  for (const statistic of ["min", "max", "mean", "p50", "p90", "p99"]) {
    const gauge = prometheus.getSingleMetric(`nodejs_eventloop_lag_${statistic}_seconds`);
    if (!(gauge instanceof Gauge)) continue;
    const set: (seconds: number) => void = gauge.set.bind(gauge);
    // prom-client passes labels, of which there are none, before the value.
    gauge.set = (...given: readonly unknown[]) =>
      set(Math.max(0, Number(given.at(-1)) - eventLoopSampleMillis / 1_000));
  }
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
