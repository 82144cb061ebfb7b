/** A pod, and what its `/metrics` shows. Values are multiples of 1/8, so that any sum is exact. */
import type { SeededRandom } from "../sim/index.ts";
import type { Labels } from "./write-request.ts";

/** The metrics of each pod. Three of them have names that suggest another type. */
export const metricTypes = {
  http_requests_total: "counter",
  jobs_processed: "counter",
  request_duration_seconds: "histogram",
  memory_bytes: "gauge",
  cache_hit_ratio: "gauge",
  queue_items_count: "gauge",
  worker_slots_total: "gauge",
} as const;

export type MetricName = keyof typeof metricTypes;

/** One line of `/metrics`. */
export interface Reading {
  readonly labels: Labels;
  readonly value: number;
  /** A counter that is lower than at its last reading. */
  readonly isReset: boolean;
}

const bounds = [0.125, 0.5, 2, Infinity];
const notFinite = [Number.NaN, Infinity, -Infinity];

export class Pod {
  readonly labels: Labels;
  readonly #random: SeededRandom;
  readonly #counters = new Map<string, number>();
  /** The value last read of each counter; it outlives restarts. */
  readonly #lastRead = new Map<string, number>();
  /** The scrapes' worth of work that a counter has behind it when it is first read. */
  #age: number;

  /** @param isOld - Whether it has run for days. */
  constructor(labels: Labels, random: SeededRandom, isOld: boolean) {
    this.labels = labels;
    this.#random = random;
    this.#age = isOld ? 10_000 : 0;
  }

  restart(): void {
    this.#counters.clear();
    this.#age = 0;
  }

  /** Works until the next scrape, and shows one metric. */
  read(name: MetricName): readonly Reading[] {
    const random = this.#random;
    const gauge = (value: number): Reading[] => [
      { labels: { __name__: name }, value, isReset: false },
    ];
    switch (name) {
      case "http_requests_total":
        return ["/cart", "/pay"].flatMap((route) => {
          const good = this.#add({ __name__: name, code: "200", route }, random.nextInt(50));
          // A client library makes a series when it first counts in it.
          const bad = { __name__: name, code: "500", route };
          const errors = random.chance(0.1) ? random.between(1, 3) : 0;
          const isShown = errors > 0 || this.#counters.has(JSON.stringify(bad));
          return isShown ? [good, this.#add(bad, errors)] : [good];
        });
      case "jobs_processed":
        if (random.chance(0.03)) return gauge(random.pick(notFinite));
        return [this.#add({ __name__: name }, random.nextInt(20))];
      case "request_duration_seconds":
        return this.#observe(name);
      case "cache_hit_ratio":
        return gauge(random.chance(0.08) ? random.pick(notFinite) : random.nextInt(9) / 8);
      case "queue_items_count":
        // The queue exists only now and then.
        return random.chance(0.2) ? [] : gauge(random.nextInt(100));
      case "memory_bytes":
        return gauge(random.between(2 ** 20, 2 ** 30));
      case "worker_slots_total":
        return gauge(random.between(-4, 16));
    }
  }

  #observe(name: string): readonly Reading[] {
    const random = this.#random;
    const durations = Array.from({ length: random.nextInt(12) }, () => {
      return random.pick([0.125, 0.125, 0.25, 0.5, 1, 4]);
    });
    const buckets = bounds.map((bound) => {
      const labels = { __name__: `${name}_bucket`, le: bound === Infinity ? "+Inf" : `${bound}` };
      return this.#add(labels, durations.filter((duration) => duration <= bound).length);
    });
    const sum = durations.reduce((total, duration) => total + duration, 0);
    return [
      ...buckets,
      this.#add({ __name__: `${name}_sum` }, sum),
      this.#add({ __name__: `${name}_count` }, durations.length),
    ];
  }

  #add(labels: Labels, growth: number): Reading {
    const key = JSON.stringify(labels);
    const value = (this.#counters.get(key) ?? this.#age * (growth + 1)) + growth;
    const isReset = value < (this.#lastRead.get(key) ?? 0);
    this.#counters.set(key, value);
    this.#lastRead.set(key, value);
    return { labels, value, isReset };
  }
}
