/** A receiver of results that behaves like Prometheus, and the way to it. */
import type { Flush } from "@quorate/aggregator";
import { type SeededRandom, SimClock } from "@quorate/platform/sim";

import { decodeQueued, plainBody } from "../../../packages/aggregator/src/model/queued-request.ts";
import { decodeSamples, type Sample } from "../../support/traffic/write-request.ts";
import {
  type Arrival,
  isOriginal,
  type SentWindow,
  seriesOf,
} from "../history/aggregator-history.ts";
import type { ProcessTimers } from "../world/process-timers.ts";
import type { World } from "../world/world.ts";
import { pause } from "./pacing.ts";

/** A sender gives a request up after so long, and waits before the next attempt. */
const patienceMillis = 2_000;
const retryMillis = 100;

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
  /** Whether it answers nobody. */
  isDown = false;
  readonly #last = new Map<string, number>();
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #allowsDisorder: boolean;

  /** @param allowsDisorder - Whether samples that are passed on may be out of order; results never may. */
  constructor(name: string, world: World, random: SeededRandom, allowsDisorder: boolean) {
    this.#allowsDisorder = allowsDisorder;
    this.name = name;
    this.#world = world;
    this.#random = random;
  }

  /** Sends a flush until all of it has been answered. @throws The reason of the signal */
  async send(
    { requests, windowMillis, endMillis }: Flush,
    from: {
      readonly name: string;
      readonly shardSet: string;
      /** The earliest time that a replica's clock shows. */
      readonly clockMillis: number;
      readonly timers: ProcessTimers;
      readonly signal: AbortSignal;
    },
  ): Promise<void> {
    const { name, shardSet, timers, signal } = from;
    const atMillis = this.#world.scheduler.nowMillis;
    const lagMillis = Math.max(
      0,
      new SimClock(this.#world.scheduler).wallMillis() - from.clockMillis,
    );
    // Samples that are passed on have none.
    const window = { endMillis, atMillis, doneMillis: atMillis, lagMillis, shardSet, sender: name };
    if (windowMillis > 0) this.windows.push(window);
    for (const request of requests) {
      signal.throwIfAborted();
      while (!(await this.#post(request, name, timers))) {
        signal.throwIfAborted();
        await pause(timers, retryMillis, signal);
      }
      window.doneMillis = this.#world.scheduler.nowMillis;
    }
  }

  /** @returns Whether there was an answer. The request may arrive late, or without an answer. */
  #post(request: Uint8Array, name: string, timers: ProcessTimers): Promise<boolean> {
    const random = this.#random;
    const { outsideTimers } = this.#world;
    const [there, back] = [0, 0].map(() => random.pick([1, 1, 1, 20, 20, 300, 5_000]));
    return new Promise((resolve) => {
      timers.setTimer(patienceMillis, () => resolve(false));
      outsideTimers.setTimer(random.nextFloat() * (there ?? 0), () => {
        if (this.isDown) return;
        this.#take(request, name);
        outsideTimers.setTimer(random.nextFloat() * (back ?? 0), () => {
          timers.run(() => resolve(true));
        });
      });
    });
  }

  #take(request: Uint8Array, sender: string): void {
    const samples = decodeSamples(plainBody(decodeQueued(request)));
    const clock = new SimClock(this.#world.scheduler);
    this.arrivals.push({ sender, samples, atMillis: clock.wallMillis() });
    for (const sample of samples) {
      const { atMillis, value } = sample;
      const series = seriesOf(sample);
      const stored = this.stored.get(series) ?? new Map<number, Sample["value"]>();
      const isInOrder = atMillis > (this.#last.get(series) ?? -Infinity);
      if (isInOrder) this.#last.set(series, atMillis);
      else if (!this.#allowsDisorder || !isOriginal(sample) || stored.has(atMillis)) continue;
      this.stored.set(series, stored.set(atMillis, value));
    }
  }
}
