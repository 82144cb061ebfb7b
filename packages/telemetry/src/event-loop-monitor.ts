import { PerformanceObserver } from "node:perf_hooks";
import type { Histogram } from "@quorate/platform";

const periodMillis = 20;
/** A shorter delay is no stall: other work of a turn takes as long. */
const stallMillis = 10;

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
interface Stall {
  readonly beginMillis: number;
  readonly millis: number;
  readonly cpuMillis: number;
}

/**
 * Measures how late a timer fires, which shows how long the event loop was blocked, and why.
 *
 * It is a plain timer every 20 ms, because `perf_hooks.monitorEventLoopDelay` has no buckets that
 * Prometheus could sum over several members.
 */
export class EventLoopMonitor {
  readonly #meter: EventLoopMeter;
  readonly #timer: NodeJS.Timeout;
  readonly #observer: PerformanceObserver;
  #lastMillis = performance.now();
  #lastCpu = process.cpuUsage();
  #stall: Stall | undefined;
  /** Garbage collections of late. */
  #collections: readonly { readonly startTime: number; readonly duration: number }[] = [];

  constructor(meter: EventLoopMeter) {
    this.#meter = meter;
    this.#observer = new PerformanceObserver((list) => {
      this.#collections = [...this.#collections, ...list.getEntries()];
    });
    this.#observer.observe({ entryTypes: ["gc"] });
    this.#timer = setInterval(() => this.#onTick(), periodMillis);
    this.#timer.unref();
  }

  /** Idempotent. */
  close(): void {
    clearInterval(this.#timer);
    this.#observer.disconnect();
  }

  #onTick(): void {
    if (this.#stall !== undefined) this.#explain(this.#stall);
    const now = performance.now();
    const cpu = process.cpuUsage();
    const millis = Math.max(0, now - this.#lastMillis - periodMillis);
    this.#meter.delaySeconds.observe(millis / 1_000);
    if (millis >= stallMillis) {
      const { user, system } = this.#lastCpu;
      const cpuMillis = (cpu.user - user + cpu.system - system) / 1_000;
      this.#stall = { beginMillis: this.#lastMillis, millis, cpuMillis };
    }
    const keptMillis = this.#lastMillis;
    this.#collections = this.#collections.filter(({ startTime }) => startTime >= keptMillis);
    this.#lastMillis = now;
    this.#lastCpu = cpu;
  }

  #explain({ beginMillis, millis, cpuMillis }: Stall): void {
    this.#stall = undefined;
    const endMillis = beginMillis + periodMillis + millis;
    const collectionMillis = this.#collections
      .filter(({ startTime }) => startTime >= beginMillis && startTime < endMillis)
      .reduce((sum, { duration }) => sum + duration, 0);
    let cause: StallCause = "work";
    if (cpuMillis < millis / 2) cause = "waiting";
    if (collectionMillis >= millis / 2) cause = "garbage_collection";
    this.#meter.stallSeconds(cause).observe(millis / 1_000);
  }
}
