/** A Prometheus that scrapes pods, and delivers to each target until that has taken everything. */
import type { Input } from "@quorate/aggregator";
import { type SeededRandom, SimClock } from "@quorate/platform/sim";

import { Outbox } from "../../support/traffic/outbox.ts";
import { metricTypes } from "../../support/traffic/pod.ts";
import { Scraper, type ScraperOptions } from "../../support/traffic/scraper.ts";
import { encodeMetadata, encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import { Losses } from "./aggregator-losses.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** Two counters and two gauges; the names of two suggest the other type. */
export const scrapedMetrics = [
  "http_requests_total",
  "jobs_processed",
  "cache_hit_ratio",
  "queue_items_count",
] as const;

/** What a sender writes to: a replica, or the load balancer in front of routers. */
export interface SenderTarget {
  readonly name: string;
  take(input: Omit<Input, "receivedMillis">, answer: (isTaken: boolean) => void): void;
}

/** What all senders have in common. */
export interface SenderOptions {
  readonly targets: readonly SenderTarget[];
  readonly beganMillis: number;
  /** The longest that a sample is kept, so that others may overtake it. */
  readonly delayMillis: number;
  /** Gets the samples that are lost on the way to any replica; undefined if none are to be lost. */
  readonly lost: Set<Sample> | undefined;
  /** Replaces settings of the scraper. @default none */
  readonly scraper?: Partial<ScraperOptions>;
  /** The interval at which the types of metrics are sent in a request of their own. @default only once, with a sample */
  readonly metadataMillis?: number;
  /** The number of series in the first request. Each shard set must get one, to begin when the others do. @default 1 */
  readonly greetingSeries?: number;
  /** Selects the scraped samples that are sent. @default all */
  readonly keeps?: (sample: Sample) => boolean;
  /** How long a request may take. @default 5000 */
  readonly timeoutMillis?: number;
}

const tickMillis = 400;

export class AggregatorSender {
  readonly #name: string;
  readonly #options: SenderOptions;
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  readonly #clock: SimClock;
  #isStopped = false;

  constructor(name: string, options: SenderOptions, surroundings: Surroundings) {
    this.#name = name;
    this.#options = options;
    this.#surroundings = surroundings;
    this.#random = surroundings.random.split(name);
    this.#clock = new SimClock(surroundings.world.scheduler);
  }

  /** Scrapes until the run is to end. @param samples - Gets everything that is sent */
  async run(samples: Sample[]): Promise<void> {
    const { signal, world } = this.#surroundings;
    const { targets, beganMillis, delayMillis, lost } = this.#options;
    const [cluster, random] = [this.#name, this.#random];
    const scraper = new Scraper(
      {
        ...{ cluster, beginMillis: beganMillis, metrics: scrapedMetrics },
        ...{ scrapeMillis: [500, 1_000, 1_700, 3_000], lifeScrapes: random.pick([10, 40]) },
        services: { cart: 2, [`mail-${cluster}`]: 1 },
        relabelMillis: beganMillis + random.nextInt(80_000),
        ...this.#options.scraper,
      },
      random.split("scraper"),
    );
    // Whichever sender a replica hears first, it begins at the same time.
    const first = Array.from({ length: this.#options.greetingSeries ?? 1 }, (_, place) => {
      return {
        labels: { __name__: "up", job: `${cluster}-${place}` },
        atMillis: beganMillis,
        value: 1,
      };
    });
    samples.push(...first);
    const greeting = Buffer.concat([encodeMetadata(metricTypes), encodeSamples(first)]);
    const outboxes = targets.map((target) => {
      const outbox = new Outbox(random.split(`outbox ${target.name}`), delayMillis);
      this.#deliver(target, greeting, outbox).catch((error: unknown) => world.fail(error));
      return { outbox, losses: lost && new Losses(random.split(`losses ${target.name}`), lost) };
    });
    while (!signal.aborted) {
      await pause(world.outsideTimers, tickMillis, signal);
      const scraped = scraper
        .scrapeUntil(this.#clock.wallMillis())
        .filter(this.#options.keeps ?? (() => true));
      samples.push(...scraped);
      for (const { outbox, losses } of outboxes)
        outbox.push(scraped.filter((sample) => losses?.passes(sample) ?? true));
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #deliver(to: SenderTarget, greeting: Uint8Array, outbox: Outbox): Promise<void> {
    const { outsideTimers } = this.#surroundings.world;
    const random = this.#random.split(to.name);
    const wait = (): Promise<void> => pause(outsideTimers, random.between(10, 300));
    const { metadataMillis } = this.#options;
    for (const bytes of metadataMillis ? [encodeMetadata(metricTypes), greeting] : [greeting])
      while (!this.#isStopped && !(await this.#post(to, bytes, random))) await wait();
    for (let typesDueMillis = 0; !this.#isStopped;) {
      if (metadataMillis !== undefined && this.#clock.wallMillis() >= typesDueMillis) {
        // Prometheus sends them beside the samples.
        void this.#post(to, encodeMetadata(metricTypes), random);
        typesDueMillis = this.#clock.wallMillis() + metadataMillis;
      }
      const dueMillis = this.#clock.wallMillis() - random.nextFloat() * this.#options.delayMillis;
      // After an outage, a request holds more.
      const request = outbox.oldestMillis < dueMillis ? outbox.next(random.between(1, 8)) : [];
      const isTaken =
        request.length > 0 && (await this.#post(to, encodeSamples(request.flat()), random));
      if (isTaken) outbox.confirm(request);
      else await wait();
    }
  }

  #post(to: SenderTarget, bytes: Uint8Array, random: SeededRandom): Promise<boolean> {
    const { outsideTimers } = this.#surroundings.world;
    return new Promise((resolve) => {
      outsideTimers.setTimer(this.#options.timeoutMillis ?? 5_000, () => resolve(false));
      outsideTimers.setTimer(random.nextInt(20), () => {
        to.take({ format: "prometheus-1", source: this.#name, bytes }, resolve);
      });
    });
  }
}
