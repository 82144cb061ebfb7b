/** An application's metrics, recorded in its own registry. */
import type { JoinOptions } from "./options.ts";

/**
 * Each metric with its labels. Lock names are not a label, because their cardinality is unbounded.
 */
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
    this.#find(name)?.inc(labels, value);
  }

  set(name: GaugeName, labels: Labels, value: number): void {
    this.#find(name)?.set(labels, value);
  }

  /** Sets a gauge from `read` at each scrape. */
  follow(name: GaugeName, read: () => number): void {
    const gauge = this.#find(name);
    if (gauge !== undefined) gauge.collect = () => gauge.set({}, read());
  }

  #find(name: MetricName): Metric | undefined {
    if (this.#registry === undefined) return undefined;
    const known = this.#registry.getSingleMetric(name);
    if (known !== undefined) return toMetric(known);
    const metric = new Metric(name);
    this.#registry.registerMetric(metric);
    return metric;
  }
}

/**
 * A counter or a gauge, as registries read them. Which package the application's registry is from
 * is unknown.
 */
class Metric {
  name: string;
  readonly help: string;
  readonly type: "counter" | "gauge";
  readonly aggregator = "sum";
  collect: (() => void) | undefined;
  readonly #samples = new Map<string, { readonly labels: Labels; readonly value: number }>();

  constructor(name: MetricName) {
    this.name = name;
    this.help = appCatalogue[name].help;
    this.type = name.endsWith("_total") ? "counter" : "gauge";
  }

  inc(labels: Labels, value: number): void {
    this.set(labels, value + (this.#samples.get(keyOf(labels))?.value ?? 0));
  }

  set(labels: Labels, value: number): void {
    this.#samples.set(keyOf(labels), { labels, value });
  }

  reset(): void {
    this.#samples.clear();
  }

  get(): Promise<object> {
    this.collect?.();
    const { name, help, type, aggregator } = this;
    const values = Array.from(this.#samples.values(), ({ labels, value }) => ({
      labels: { ...labels },
      value,
    }));
    return Promise.resolve({ name, help, type, aggregator, values });
  }
}

function keyOf(labels: Labels): string {
  return Object.values(labels).join("\0");
}

/** A registered metric with one of our names was created by us, so its type is known. */
function toMetric(known: unknown): Metric {
  return known as Metric;
}
