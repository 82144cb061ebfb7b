/**
 * A sender that scrapes pods, delivers to each target until that has taken everything, and keeps a
 * history.
 */
import type { Input as Request } from "@quorate/aggregator";
import { type SeededRandom, SimClock } from "../../support/sim/index.ts";

import { Outbox } from "../../support/traffic/outbox.ts";
import { metricTypes } from "../../support/traffic/pod.ts";
import { type ScrapedSample, Scraper } from "../../support/traffic/scraper.ts";
import { encodeMetadata, encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import { type Input, seriesOf, type Stall } from "../history/aggregator-history.ts";
import { drawProgram, pauseAfter, type SenderProgram } from "./aggregator-backoff.ts";
import { Losses } from "./aggregator-losses.ts";
import { explodingJob, rollingJob } from "./aggregator-settings.ts";
import type { Respond } from "./aggregator-supervisor.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** Two counters and two gauges; the names of two suggest the other type. */
export const scrapedMetrics = [
  "http_requests_total",
  "jobs_processed",
  "cache_hit_ratio",
  "queue_items_count",
] as const;

/** What a sender writes to: a replica, or a load balancer. */
export interface SenderTarget {
  readonly name: string;
  take(input: Omit<Request, "receivedMillis">, respond: Respond): void;
}

export interface SenderOptions {
  readonly targets: readonly SenderTarget[];
  /** The most pods of each service. */
  readonly services: Readonly<Record<string, number>>;
  /** The longest that a sample is kept, so that others may overtake it. @default 0 */
  readonly delayMillis?: number;
  /** Whether samples are lost on the way to single targets. @default false */
  readonly isLossy?: boolean;
  /**
   * Whether the targets are of several shard sets, so that only all of them acknowledge a sample.
   * @default false
   */
  readonly needsAll?: boolean;
  /**
   * The interval at which the types of metrics are sent in a request of their own.
   * @default only once, with a sample
   */
  readonly metadataMillis?: number;
  /**
   * The number of series in the first request. Each shard set must get one, to begin when the
   * others do.
   * @default 1
   */
  readonly greetingSeries?: number;
  /**
   * The queues for each target. Each has a share of the series, as a shard of Prometheus has.
   * @default 1
   */
  readonly queueCount?: number;
  /** How long a request may take. @default 5000 */
  readonly timeoutMillis?: number;
}

/** A time in which a sender falls behind. It catches up afterwards. */
export interface Slowness {
  readonly fromMillis: number;
  readonly untilMillis: number;
  /** The share of its samples that it delivers meanwhile. */
  readonly speed: number;
  /** How far its second queue trails the first. */
  readonly trailMillis: number;
}

/** What is on its way to one target. */
interface Queue {
  readonly target: SenderTarget;
  /** Which of the target's queues it is, from 0. */
  readonly place: number;
  readonly random: SeededRandom;
  readonly losses: Losses | undefined;
  outbox: Outbox;
  /** The samples that it has not acknowledged, also those that are lost on the way to it. */
  readonly missing: Set<Sample>;
}

/** A sample that is not acknowledged. */
interface Pending {
  readonly input: Input;
  /** The queues that still deliver it. */
  readonly queues: Set<Queue>;
}

const tickMillis = 400;
const slowMillis = 1_000;
/** A slow sender catches up at this multiple of real time. */
const catchUpSpeed = 4;
/**
 * The exploding job gets so many new series in each tick, up to a number, and each has a sample in
 * so many ticks.
 */
const explosion = { newSeries: 2, seriesMax: 160, ticks: 20 };

export class AggregatorSender {
  readonly program: SenderProgram;
  readonly inputs: Input[] = [];
  readonly stalls: Stall[] = [];
  /** The times in which its requests have failed, or were slow. */
  readonly failures: { readonly fromMillis: number; untilMillis: number }[] = [];
  readonly #name: string;
  readonly #options: SenderOptions;
  readonly #surroundings: Surroundings;
  readonly #random: SeededRandom;
  readonly #clock: SimClock;
  readonly #queues: readonly Queue[];
  readonly #pending = new Map<Sample, Pending>();
  #stalledMillis = -Infinity;
  #slowness: Slowness | undefined;
  #isStopped = false;

  constructor(name: string, options: SenderOptions, surroundings: Surroundings) {
    this.#name = name;
    this.program = drawProgram(surroundings.random, name);
    surroundings.world.trace(`${name} retries like ${this.program}`);
    this.#options = options;
    this.#surroundings = surroundings;
    this.#random = surroundings.random.split(name);
    this.#clock = new SimClock(surroundings.world.scheduler);
    this.#queues = options.targets.flatMap((target) =>
      Array.from({ length: options.queueCount ?? 1 }, (_, place) => {
        const random = this.#random.split(`${target.name}${place || ""}`);
        const losses = options.isLossy === true ? new Losses(random.split("losses")) : undefined;
        const outbox = new Outbox(random, options.delayMillis ?? 0);
        return { target, place, random, losses, outbox, missing: new Set<Sample>() };
      }),
    );
  }

  /** The time of the oldest sample that it still has to deliver; Infinity if there is none. */
  get oldestMillis(): number {
    const pending = [...this.#pending.values()].filter(({ queues }) => queues.size > 0);
    return pending.reduce((oldest, { input }) => Math.min(oldest, input.atMillis), Infinity);
  }

  /**
   * Scrapes and delivers until it is stopped.
   * @param explodes - Whether a job makes ever more series, and another rolls out.
   */
  async run(beganMillis: number, explodes: boolean): Promise<void> {
    const { world } = this.#surroundings;
    const cluster = this.#name;
    const random = this.#random;
    const scraper = new Scraper(
      {
        ...{ cluster, beginMillis: beganMillis, metrics: scrapedMetrics },
        ...{ scrapeMillis: [500, 1_000, 1_700, 3_000], lifeScrapes: random.pick([10, 40]) },
        services: this.#options.services,
        relabelMillis: beganMillis + random.nextInt(80_000),
      },
      random.split("scraper"),
    );
    // Whichever sender a replica hears first, it begins at the same time.
    const greeting = Array.from({ length: this.#options.greetingSeries ?? 1 }, (_, place) =>
      sampleOf({ __name__: "up", job: `${cluster}-${place}` }, beganMillis),
    );
    this.#note(greeting);
    for (const queue of this.#queues) {
      const own = greeting.filter((sample) => this.#belongsTo(queue, sample));
      for (const sample of own) this.#pending.get(sample)?.queues.add(queue);
      this.#deliver(queue, own).catch((error: unknown) => world.fail(error));
    }
    for (let tick = 0; !this.#isStopped; tick += 1) {
      await pause(world.outsideTimers, tickMillis);
      const nowMillis = Math.floor(this.#clock.wallMillis());
      const more = explodes ? explosionAt(tick, nowMillis) : [];
      // A series whose marker is lost stays live.
      const rolled = explodes && this.#options.isLossy !== true ? rolloutAt(tick, nowMillis) : [];
      this.#enqueue([...scraper.scrapeUntil(nowMillis), ...more, ...rolled]);
    }
  }

  /** Sends nothing for a time, as when its network is down. It goes on scraping. */
  stall(millis: number): void {
    const fromMillis = this.#clock.wallMillis();
    this.#stalledMillis = fromMillis + millis;
    this.stalls.push({ fromMillis, untilMillis: this.#stalledMillis });
    this.#surroundings.world.trace(`${this.#name} stalls for ${millis} ms`);
  }

  /** @returns When it will have caught up. */
  slowDown(slowness: Slowness): number {
    const { fromMillis, untilMillis, speed, trailMillis } = (this.#slowness = slowness);
    const millis = untilMillis - fromMillis;
    this.#surroundings.world.trace(`${this.#name} sends at ${speed} of its speed for ${millis} ms`);
    return untilMillis + ((1 - speed) * millis + trailMillis) / (catchUpSpeed - 1);
  }

  /** Gives up the samples that wait, as after a crash. */
  dropQueues(): void {
    this.#surroundings.world.trace(`${this.#name} loses its queues`);
    for (const queue of this.#queues)
      queue.outbox = new Outbox(queue.random, this.#options.delayMillis ?? 0);
    for (const pending of this.#pending.values()) {
      // A request that is under way may still be acknowledged, also after newer ones.
      if (pending.input.scrapeMillis < Infinity) pending.queues.clear();
      pending.input.isLeftOut = true;
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * The first request has all its series in the first queue, so that every shard set begins with
   * it.
   */
  #belongsTo({ place }: Queue, sample: ScrapedSample): boolean {
    if (sample.scrapeMillis === Infinity) return place === 0;
    const hash = [...seriesOf(sample)].reduce((sum, letter) => sum + letter.charCodeAt(0), 0);
    return hash % (this.#options.queueCount ?? 1) === place;
  }

  /** The timestamp up to which a queue can have delivered, if the sender is slow. */
  #reachMillis({ place }: Queue, nowMillis: number): number {
    if (this.#slowness === undefined) return Infinity;
    const { fromMillis, untilMillis, speed, trailMillis } = this.#slowness;
    const slowMillis = Math.min(nowMillis, untilMillis) - fromMillis;
    const millis = speed * slowMillis + catchUpSpeed * Math.max(0, nowMillis - untilMillis);
    return fromMillis + millis - place * trailMillis;
  }

  #note(samples: readonly ScrapedSample[]): void {
    for (const sample of samples) {
      const times = { sentMillis: Infinity, ackedMillis: Infinity };
      const input = { ...sample, ...times, isOvertaken: false, isLeftOut: false };
      this.#pending.set(sample, { input, queues: new Set() });
      for (const queue of this.#queues)
        if (this.#belongsTo(queue, sample)) queue.missing.add(sample);
    }
  }

  #enqueue(samples: readonly ScrapedSample[]): void {
    this.#note(samples);
    for (const queue of this.#queues) {
      const passing = samples.filter((sample) => {
        if (!queue.missing.has(sample)) return false;
        const pending = this.#pending.get(sample);
        const passes = queue.losses?.passes(sample) ?? true;
        if (passes) pending?.queues.add(queue);
        else if (pending !== undefined) pending.input.isLeftOut = true;
        return passes;
      });
      queue.outbox.push(passing);
    }
  }

  async #deliver(queue: Queue, greeting: readonly Sample[]): Promise<void> {
    const { random } = queue;
    const { metadataMillis, delayMillis = 0 } = this.#options;
    const types = encodeMetadata(metricTypes);
    const wait = () => pause(this.#surroundings.world.outsideTimers, random.between(10, 300));
    // The first request only finds out when the aggregators have been installed.
    for (const samples of metadataMillis ? [[], greeting] : [greeting])
      while (!this.#isStopped && !(await this.#post(queue, samples, types))) await wait();
    for (let typesDueMillis = 0; !this.#isStopped;) {
      const nowMillis = this.#clock.wallMillis();
      if (nowMillis < this.#stalledMillis) {
        await wait();
        continue;
      }
      if (metadataMillis !== undefined && queue.place === 0 && nowMillis >= typesDueMillis) {
        // Prometheus sends them beside the samples.
        void this.#post(queue, [], types);
        typesDueMillis = nowMillis + metadataMillis;
      }
      const { outbox } = queue;
      const reachMillis = this.#reachMillis(queue, nowMillis);
      const dueMillis = Math.min(reachMillis, nowMillis - random.nextFloat() * delayMillis);
      // After an outage, a request holds more.
      const due = outbox.oldestMillis < dueMillis ? outbox.next(random.between(1, 8)) : [];
      const request = due.filter(([first]) => (first?.atMillis ?? 0) < reachMillis);
      if (request.length === 0) await wait();
      else if (await this.#insist(queue, request.flat())) outbox.confirm(request);
    }
  }

  /**
   * Retries a request with growing pauses.
   * @returns False if the sender has stalled, crashed or stopped meanwhile.
   */
  async #insist(queue: Queue, samples: readonly Sample[]): Promise<boolean> {
    const { world } = this.#surroundings;
    const { outbox, random } = queue;
    for (let failures = 1; !(await this.#post(queue, samples)); failures++) {
      const millis = Math.round(pauseAfter(this.program, failures, random.nextFloat()));
      if (millis >= slowMillis)
        world.trace(`${this.#name} pauses for ${millis} ms before it retries ${queue.target.name}`);
      await pause(world.outsideTimers, millis);
      const isStalled = this.#clock.wallMillis() < this.#stalledMillis;
      if (isStalled || outbox !== queue.outbox || this.#isStopped) return false;
    }
    return true;
  }

  /**
   * Sends a request, and notes what becomes of its samples.
   * @returns Whether it was acknowledged in time.
   */
  async #post(queue: Queue, samples: readonly Sample[], types?: Uint8Array): Promise<boolean> {
    const { outsideTimers } = this.#surroundings.world;
    this.#noteSent(queue, samples);
    const bytes = Buffer.concat([...(types ? [types] : []), encodeSamples(samples)]);
    const sender = this.program === "prometheus" ? undefined : this.program;
    const input = { format: "prometheus-1", source: this.#name, sender, bytes } as const;
    const sentMillis = this.#clock.wallMillis();
    const isTaken = await new Promise<boolean>((resolve) => {
      const timer = outsideTimers.setTimer(this.#options.timeoutMillis ?? 5_000, () =>
        resolve(false),
      );
      outsideTimers.setTimer(queue.random.nextInt(20), () => {
        queue.target.take(input, (answer) => {
          timer.cancel();
          resolve(answer);
        });
      });
    });
    const nowMillis = this.#clock.wallMillis();
    if (!isTaken || nowMillis - sentMillis > slowMillis) this.#noteFailure(sentMillis, nowMillis);
    if (!isTaken || samples.length === 0) return isTaken;
    for (const sample of samples) {
      queue.missing.delete(sample);
      const pending = this.#pending.get(sample);
      const isMissing = this.#queues.some(({ missing }) => missing.has(sample));
      if (pending === undefined || (this.#options.needsAll === true && isMissing)) continue;
      pending.input.ackedMillis = nowMillis;
      this.#pending.delete(sample);
    }
    return true;
  }

  #noteFailure(fromMillis: number, untilMillis: number): void {
    const last = this.failures.at(-1);
    if (last !== undefined && fromMillis < last.untilMillis + slowMillis)
      last.untilMillis = untilMillis;
    else this.failures.push({ fromMillis, untilMillis });
  }

  #noteSent({ missing }: Queue, samples: readonly Sample[]): void {
    const own = new Set(samples);
    const newestMillis = samples.at(-1)?.atMillis ?? -Infinity;
    for (const sample of missing) {
      const pending = this.#pending.get(sample);
      if (pending === undefined) missing.delete(sample);
      else if (!own.has(sample)) pending.input.isOvertaken ||= sample.atMillis < newestMillis;
      else if (pending.input.sentMillis === Infinity) {
        pending.input.sentMillis = this.#clock.wallMillis();
        this.inputs.push(pending.input);
      }
    }
  }
}

function explosionAt(tick: number, atMillis: number): readonly ScrapedSample[] {
  const { newSeries, seriesMax, ticks } = explosion;
  return Array.from({ length: Math.min(seriesMax, (tick + 1) * newSeries) }, (_, user) => user)
    .filter((user) => Math.floor(user / newSeries) % ticks === tick % ticks)
    .map((user) => {
      const labels = { __name__: "sessions", job: explodingJob, user: `${user}` };
      return { ...sampleOf(labels, atMillis), scrapeMillis: ticks * tickMillis };
    });
}

/** The sample of a new pod, and the marker of the one before it. */
function rolloutAt(tick: number, atMillis: number): readonly ScrapedSample[] {
  return [tick - 1, tick]
    .filter((pod) => pod >= 0)
    .map((pod) => ({
      ...sampleOf({ __name__: "carts", job: rollingJob, pod: `${pod}` }, atMillis),
      value: pod === tick ? 1 : "stale",
      scrapeMillis: tickMillis,
    }));
}

/** A sample of a series that is not scraped again. */
function sampleOf(labels: Sample["labels"], atMillis: number): ScrapedSample {
  return { labels, atMillis, value: 1, isReset: false, scrapeMillis: Infinity };
}
