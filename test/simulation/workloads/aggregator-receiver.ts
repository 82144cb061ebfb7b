/** A receiver of results that behaves like Prometheus, and the way to it. */
import type { Flush } from "@quorate/aggregator";
import { type SeededRandom, SimClock } from "../../support/sim/index.ts";

import { decodeQueued, plainBody } from "../../../packages/aggregator/src/model/queued-request.ts";
import { decodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import {
  type Arrival,
  isCompanion,
  isOriginal,
  type Refusal,
  type SentWindow,
  seriesOf,
  totalOf,
} from "../history/aggregator-history.ts";
import type { ProcessTimers } from "../world/process-timers.ts";
import type { World } from "../world/world.ts";
import { pause } from "./pacing.ts";

/** A sender gives a request up after so long, and waits before the next attempt. */
const patienceMillis = 2_000;
const retryMillis = 100;

/** The process that sends a flush. */
export interface Origin {
  readonly name: string;
  readonly shardSet: string;
  /** The earliest time that a replica's clock shows. */
  readonly clockMillis: number;
  readonly timers: ProcessTimers;
  readonly signal: AbortSignal;
}

export interface ReceiverOptions {
  /** Whether samples that are passed on may be out of order; results never may. @default false */
  readonly allowsDisorder?: boolean;
  /** @default false */
  readonly takesCompanions?: boolean;
  /** The number of companions that it has room for, until a virtual time. @default none */
  readonly limit?: { readonly series: number; readonly untilMillis: number } | undefined;
}

/**
 * Draws what all receivers of a run do with companions. Only a single receiver can be at its limit.
 */
export function drawCompanions(random: SeededRandom, receiverCount: number): ReceiverOptions {
  const takesCompanions = random.chance(0.9);
  const untilMillis = random.chance(0.5) ? Infinity : random.between(10_000, 90_000);
  const limit = { series: random.pick([0, 0, 1, 3]), untilMillis };
  return { takesCompanions, limit: receiverCount === 1 && random.chance(0.25) ? limit : undefined };
}

/**
 * Stores a sample that is newer than the last one of its series. One that equals the last one is
 * accepted, too; all others are refused, and the rest of their request is stored.
 */
export class AggregatorReceiver {
  readonly name: string;
  /** Values by time, by {@link seriesOf}. */
  readonly stored: Map<string, Map<number, Sample["value"]>> = new Map();
  /** Everything that has arrived, stored or not. */
  readonly arrivals: Arrival[] = [];
  /** Whatever has become of them. */
  readonly windows: SentWindow[] = [];
  readonly refusals: Refusal[] = [];
  readonly takesCompanions: boolean;
  /** Whether it answers nobody. */
  isDown = false;
  readonly #last = new Map<string, number>();
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #options: ReceiverOptions;
  readonly #companions = new Set<string>();

  constructor(name: string, world: World, random: SeededRandom, options: ReceiverOptions = {}) {
    this.#options = options;
    this.takesCompanions = options.takesCompanions ?? false;
    this.name = name;
    this.#world = world;
    this.#random = random;
  }

  /** Sends a flush until all of it has been answered. @throws The reason of the signal */
  async send({ requests, windowMillis, endMillis }: Flush, from: Origin): Promise<void> {
    const { name, shardSet } = from;
    const atMillis = this.#world.scheduler.nowMillis;
    const lagMillis = Math.max(
      0,
      new SimClock(this.#world.scheduler).wallMillis() - from.clockMillis,
    );
    // Samples that are passed on have none.
    const window = { endMillis, atMillis, doneMillis: atMillis, lagMillis, shardSet, sender: name };
    if (windowMillis > 0) this.windows.push(window);
    for (const request of requests) {
      await this.#insist(request, from);
      window.doneMillis = this.#world.scheduler.nowMillis;
    }
  }

  /**
   * Sends the first samples of companions.
   * @returns Whether all found room.
   * @throws The reason of the signal
   */
  async hasRoom({ requests, endMillis }: Flush, from: Origin): Promise<boolean> {
    let hasRoom = true;
    const window = this.windows.findLast(
      (each) => each.sender === from.name && each.endMillis === endMillis,
    );
    for (const request of requests) {
      hasRoom = (await this.#insist(request, from)) && hasRoom;
      if (window !== undefined) window.doneMillis = this.#world.scheduler.nowMillis;
    }
    const atMillis = new SimClock(this.#world.scheduler).wallMillis();
    for (const sample of hasRoom ? [] : requests.flatMap(samplesOf)) {
      const total = totalOf(seriesOf(sample));
      this.refusals.push({ total, fromMillis: sample.atMillis, endMillis, atMillis });
    }
    return hasRoom;
  }

  /** @returns Whether all series of the request found room. */
  async #insist(request: Uint8Array, { name, timers, signal }: Origin): Promise<boolean> {
    for (;;) {
      signal.throwIfAborted();
      const hasRoom = await this.#post(request, name, timers);
      if (hasRoom !== undefined) return hasRoom;
      signal.throwIfAborted();
      await pause(timers, retryMillis, signal);
    }
  }

  /** @returns The answer, if there was one. The request may arrive late, or without an answer. */
  #post(request: Uint8Array, name: string, timers: ProcessTimers): Promise<boolean | undefined> {
    const random = this.#random;
    const { outsideTimers } = this.#world;
    const [there, back] = [0, 0].map(() => random.pick([1, 1, 1, 20, 20, 300, 5_000]));
    return new Promise((resolve) => {
      timers.setTimer(patienceMillis, () => resolve(undefined));
      outsideTimers.setTimer(random.nextFloat() * (there ?? 0), () => {
        if (this.isDown) return;
        const hasRoom = this.#take(request, name);
        outsideTimers.setTimer(random.nextFloat() * (back ?? 0), () => {
          timers.run(() => resolve(hasRoom));
        });
      });
    });
  }

  #take(request: Uint8Array, sender: string): boolean {
    const offered = samplesOf(request);
    const samples = offered.filter((sample) => this.#admits(sample));
    const clock = new SimClock(this.#world.scheduler);
    this.arrivals.push({ sender, samples, atMillis: clock.wallMillis() });
    for (const sample of samples) {
      const { atMillis, value } = sample;
      const series = seriesOf(sample);
      const stored = this.stored.get(series) ?? new Map<number, Sample["value"]>();
      const isInOrder = atMillis > (this.#last.get(series) ?? -Infinity);
      if (isInOrder) this.#last.set(series, atMillis);
      else if (this.#options.allowsDisorder !== true || !isOriginal(sample) || stored.has(atMillis))
        continue;
      this.stored.set(series, stored.set(atMillis, value));
    }
    return samples.length === offered.length;
  }

  /** Gives a companion a place, unless the limit is reached. It keeps that place. */
  #admits(sample: Sample): boolean {
    if (!isCompanion(sample) || this.#companions.has(seriesOf(sample))) return true;
    const { series = Infinity, untilMillis = 0 } = this.#options.limit ?? {};
    if (this.#companions.size >= series && this.#world.scheduler.nowMillis < untilMillis)
      return false;
    this.#companions.add(seriesOf(sample));
    return true;
  }
}

function samplesOf(request: Uint8Array): readonly Sample[] {
  return decodeSamples(plainBody(decodeQueued(request)));
}
