/** An application's metrics, recorded in its own prom-client registry. */
import { Counter, Gauge } from "prom-client";
import type { JoinOptions } from "./options.ts";

/** Each metric with its labels. Lock names are not a label, because their cardinality is unbounded. */
export const appCatalogue: Readonly<
  Record<MetricName, { readonly help: string; readonly labelNames: readonly string[] }>
> = {
  quorate_client_registered: {
    help: "Whether the instance is registered.",
    labelNames: ["service"],
  },
  quorate_client_leader: { help: "Whether this process leads.", labelNames: ["election"] },
  quorate_client_locks_total: { help: "Locks that were taken.", labelNames: [] },
  quorate_client_lock_wait_seconds_total: {
    help: "Time that was spent waiting for those locks.",
    labelNames: [],
  },
  quorate_client_losses_total: {
    help: "Locks and leaderships that were lost against the program's will.",
    labelNames: ["kind"],
  },
  quorate_client_requests_total: {
    help: "Attempts of fetch, by whether the instance responded.",
    labelNames: ["service", "outcome"],
  },
  quorate_client_catalog_age_seconds: {
    help: "Time since the store last confirmed the instances that fetch uses.",
    labelNames: [],
  },
};

type CounterName = `quorate_client_${"locks" | "lock_wait_seconds" | "losses" | "requests"}_total`;
type GaugeName = `quorate_client_${"registered" | "leader" | "catalog_age_seconds"}`;
type MetricName = CounterName | GaugeName;
type Labels = Readonly<Record<string, string>>;

/** Records metrics if there is a registry. Applications that share a registry share its metrics. */
export class AppMetrics {
  readonly #registry: JoinOptions["metrics"];

  constructor(registry: JoinOptions["metrics"]) {
    this.#registry = registry;
    // Start counters at 0, or rate() would miss their first increase.
    for (const kind of ["lock", "leadership"]) this.add("quorate_client_losses_total", { kind }, 0);
    this.add("quorate_client_locks_total", {}, 0);
    this.add("quorate_client_lock_wait_seconds_total", {}, 0);
  }

  add(name: CounterName, labels: Labels, value: number = 1): void {
    if (this.#registry !== undefined) this.#find(name, Counter).inc(labels, value);
  }

  set(name: GaugeName, labels: Labels, value: number): void {
    if (this.#registry !== undefined) this.#find(name, Gauge).set(labels, value);
  }

  /** Sets a gauge from `read` at each scrape. */
  follow(name: GaugeName, read: () => number): void {
    if (this.#registry === undefined) return;
    const gauge = this.#find(name, Gauge);
    Object.assign(gauge, { collect: () => gauge.set(read()) });
  }

  #find<Metric extends Counter | Gauge>(
    name: MetricName,
    Kind: new (settings: { name: string; help: string; registers: [] }) => Metric,
  ): Metric {
    const known = this.#registry?.getSingleMetric(name);
    if (known !== undefined) return toKind<Metric>(known);
    const metric = new Kind({ name, ...appCatalogue[name], registers: [] });
    this.#registry?.registerMetric(metric);
    return metric;
  }
}

/** A registered metric with one of our names was created by us, so its type is known. */
function toKind<Metric>(known: object): Metric {
  return known as Metric;
}
