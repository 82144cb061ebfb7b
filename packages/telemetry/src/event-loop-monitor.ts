import { PerformanceObserver } from "node:perf_hooks";
import type { Histogram } from "@quorate/platform";
import { type EventLoopSample, type EventLoopSampler, stallMillis } from "./event-loop-sampler.ts";

/**
 * Why the event loop stood still:
 *
 * - `garbage_collection`: V8 freed memory most of the time.
 * - `waiting`: the process hardly ran: other processes had the processors, or the disk held it up.
 * - `work`: the program itself took so long.
 */
export type StallCause = "garbage_collection" | "waiting" | "work";

/** Where an {@link EventLoopMonitor} writes. */
export interface EventLoopMeter {
  readonly delaySeconds: Histogram;
  stallSeconds(cause: StallCause): Histogram;
}

/** A stall whose cause is found at the next tick: V8 tells of garbage collection afterwards. */
interface Stall extends EventLoopSample {
  readonly cpuMillis: number;
}

/** Records how long the event loop was blocked, and why. */
export class EventLoopMonitor {
  readonly #meter: EventLoopMeter;
  readonly #observer: PerformanceObserver;
  #lastCpu = process.cpuUsage();
  #stall: Stall | undefined;
  /** Garbage collections of late. */
  #collections: readonly { readonly startTime: number; readonly duration: number }[] = [];

  constructor(sampler: EventLoopSampler, meter: EventLoopMeter) {
    this.#meter = meter;
    this.#observer = new PerformanceObserver((list) => {
      this.#collections = [...this.#collections, ...list.getEntries()];
    });
    this.#observer.observe({ entryTypes: ["gc"] });
    sampler.onSample((sample) => this.#onSample(sample));
  }

  /** Idempotent. */
  close(): void {
    this.#observer.disconnect();
  }

  #onSample(sample: EventLoopSample): void {
    if (this.#stall !== undefined) this.#explain(this.#stall);
    const { beginMillis, delayMillis, skippedCount } = sample;
    const cpu = process.cpuUsage();
    for (let left = skippedCount; left > 0; left -= 1) this.#meter.delaySeconds.observe(0);
    this.#meter.delaySeconds.observe(delayMillis / 1_000);
    if (delayMillis >= stallMillis) {
      const { user, system } = this.#lastCpu;
      const cpuMillis = (cpu.user - user + cpu.system - system) / 1_000;
      this.#stall = { ...sample, cpuMillis };
    }
    this.#collections = this.#collections.filter(({ startTime }) => startTime >= beginMillis);
    this.#lastCpu = cpu;
  }

  #explain({ beginMillis, endMillis, delayMillis: millis, cpuMillis }: Stall): void {
    this.#stall = undefined;
    const collectionMillis = this.#collections
      .filter(({ startTime }) => startTime >= beginMillis && startTime < endMillis)
      .reduce((sum, { duration }) => sum + duration, 0);
    let cause: StallCause = "work";
    if (cpuMillis < millis / 2) cause = "waiting";
    if (collectionMillis >= millis / 2) cause = "garbage_collection";
    this.#meter.stallSeconds(cause).observe(millis / 1_000);
  }
}
