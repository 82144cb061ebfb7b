/**
 * A Prometheus that scrapes pods in Kubernetes, as a function of a seed.
 *
 * Pods come, restart and go; scrapes fail; some pods lack a label. A series that is missing from a
 * scrape gets a staleness marker, but some pods vanish without any, as when Prometheus restarts.
 *
 * All timestamps are even. A query at an odd time therefore has no sample on the edge of a range or
 * of the lookback, which Prometheus 2 includes and Prometheus 3 does not.
 */
import type { SeededRandom } from "../sim/index.ts";
import { type MetricName, Pod } from "./pod.ts";
import type { Labels, Sample } from "./write-request.ts";

export interface ScrapedSample extends Sample {
  /** A counter that is lower than in its last sample. */
  readonly isReset: boolean;
  /** The interval of its pod. */
  readonly scrapeMillis: number;
}

export interface ScraperOptions {
  /** The value of the label `cluster`. */
  readonly cluster: string;
  readonly beginMillis: number;
  /** Each pod has one of these, in multiples of 20 ms; a scrape may be late by a tenth of it. */
  readonly scrapeMillis: readonly number[];
  readonly metrics: readonly MetricName[];
  /** The most pods that each service has at a time. */
  readonly services: Readonly<Record<string, number>>;
  /** How many scrapes a pod lives for, and runs for between restarts, on average; even. */
  readonly lifeScrapes: number;
  /**
   * The time from which all series have the external label `region`. No staleness marker ends the
   * old series.
   */
  readonly relabelMillis?: number;
}

/** The place of a pod. */
interface Target {
  readonly service: string;
  pod: Pod;
  scrapeMillis: number;
  dueMillis: number;
  /** The series of the last scrape. */
  shown: ReadonlyMap<string, Labels>;
}

export class Scraper {
  readonly #options: ScraperOptions;
  readonly #random: SeededRandom;
  readonly #targets: readonly Target[];
  #pods = 0;

  constructor(options: ScraperOptions, random: SeededRandom) {
    this.#options = options;
    this.#random = random;
    this.#targets = Object.entries(options.services).flatMap(([service, count]) =>
      Array.from({ length: count }, () => this.#newTarget(service, options.beginMillis, true)),
    );
  }

  /** The samples of all scrapes that are due before a time, oldest first. */
  scrapeUntil(endMillis: number): readonly ScrapedSample[] {
    const samples: ScrapedSample[] = [];
    for (const target of this.#targets)
      while (target.dueMillis < endMillis) samples.push(...this.#scrape(target));
    return samples.sort((one, other) => one.atMillis - other.atMillis);
  }

  #newTarget(service: string, fromMillis: number, isOld: boolean): Target {
    const random = this.#random;
    const { cluster } = this.#options;
    this.#pods += 1;
    const labels = {
      ...{ cluster, container: "app", instance: `10.4.0.${this.#pods}:8080`, job: "pods" },
      ...{ namespace: "shop", node: `node-${random.nextInt(5)}`, service },
      pod: `${service}-${cluster}-${this.#pods}`,
      ...(random.chance(0.7) ? { zone: random.pick(["a", "b"]) } : {}),
    };
    const pod = new Pod(labels, random.split(labels.pod), isOld);
    const scrapeMillis = random.pick(this.#options.scrapeMillis);
    // Without an offset, samples fall on the edges of windows.
    const offsetMillis = random.chance(0.3) ? 0 : 2 * random.nextInt(scrapeMillis / 2);
    const intervals = Math.ceil((fromMillis - offsetMillis) / scrapeMillis);
    const dueMillis = intervals * scrapeMillis + offsetMillis;
    return { service, pod, scrapeMillis, dueMillis, shown: new Map() };
  }

  #scrape(target: Target): readonly ScrapedSample[] {
    const random = this.#random;
    const { metrics, lifeScrapes, relabelMillis = Infinity } = this.#options;
    const { pod, dueMillis, scrapeMillis, shown } = target;
    const atMillis = dueMillis + (random.chance(0.3) ? 2 * random.nextInt(scrapeMillis / 20) : 0);
    const isGone = random.chance(1 / lifeScrapes);
    const isUp = !random.chance(0.04);
    if (random.chance(1 / lifeScrapes)) pod.restart();
    const up = { labels: { __name__: "up" }, value: isUp ? 1 : 0, isReset: false };
    const readings = isGone ? [] : [up, ...(isUp ? metrics.flatMap((name) => pod.read(name)) : [])];
    target.shown = new Map(readings.map(({ labels }) => [JSON.stringify(labels), labels]));
    const markers = [...shown]
      .filter(([key]) => !target.shown.has(key))
      .map(([, labels]) => ({ labels, value: "stale" as const, isReset: false }));
    target.dueMillis += scrapeMillis;
    if (isGone) {
      const pauseMillis = random.nextInt(lifeScrapes / 2) * Math.min(...this.#options.scrapeMillis);
      Object.assign(target, this.#newTarget(target.service, target.dueMillis + pauseMillis, false));
      if (random.chance(0.2)) return [];
    }
    const external = atMillis < relabelMillis ? {} : { region: "eu" };
    return [...readings, ...markers].map(({ labels, ...rest }) => {
      return { ...rest, atMillis, scrapeMillis, labels: { ...labels, ...pod.labels, ...external } };
    });
  }
}
