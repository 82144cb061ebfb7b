/**
 * Limits the requests in progress to the amount of work that was finished in the last half second.
 * An admitted request is therefore acknowledged in about that time, however many senders wait, and
 * followers keep up. Other requests wait in order without being parsed. Those that would wait too
 * long are refused before they cost any work.
 */
import type { Clock, Timer, Timers } from "@quorate/platform";
import { Fifo } from "../model/fifo.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import { requestMillis } from "../model/times.ts";

interface Waiter {
  readonly cost: number;
  readonly begin: () => void;
  readonly timer: Timer;
}

/** The amount of work that may be in progress, expressed as time. */
export const horizonMillis = 500;
/** The number of requests that may always be in progress. */
const minRequests = 2;
/** The fixed cost of a request, which is added to its size in bytes. */
const requestCost = 1_000;
const maxWaitingCost = 128 * 1024 * 1024;

export class Admission {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #waiting = new Fifo<Waiter>();
  readonly #finished = new Fifo<{ readonly atMillis: number; readonly cost: number }>();
  /** The costs of the requests in each state. */
  readonly #costs = { waiting: 0, running: 0, finished: 0 };
  #running = 0;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /**
   * Runs a request's work now or after queueing. @throws NotReadyError if it would wait too long.
   */
  async run<Result>(sizeBytes: number, work: () => Promise<Result>): Promise<Result> {
    const cost = sizeBytes + requestCost;
    if (this.#waiting.length === 0 && this.#hasRoom(cost)) this.#begin(cost);
    else await this.#wait(cost);
    try {
      return await work();
    } finally {
      // Synchronous work counts as running until the next turn of the event loop, so that
      // heartbeats get through.
      this.#timers.setImmediate(() => this.#finish(cost));
    }
  }

  #hasRoom(cost: number): boolean {
    const costs = this.#costs;
    const sinceMillis = this.#clock.monotonicMillis() - horizonMillis;
    while ((this.#finished.first?.atMillis ?? Infinity) < sinceMillis)
      costs.finished -= this.#finished.shift()?.cost ?? 0;
    return this.#running < minRequests || costs.running + cost <= costs.finished;
  }

  #begin(cost: number): void {
    this.#running += 1;
    this.#costs.running += cost;
  }

  #finish(cost: number): void {
    this.#running -= 1;
    this.#costs.running -= cost;
    this.#costs.finished += cost;
    this.#finished.push({ atMillis: this.#clock.monotonicMillis(), cost });
    for (let next; (next = this.#waiting.first) !== undefined && this.#hasRoom(next.cost);) {
      this.#leave();
      this.#begin(next.cost);
      next.begin();
    }
  }

  #wait(cost: number): Promise<void> {
    return new Promise((begin, reject) => {
      const refuse = (): void => reject(new NotReadyError(overloaded));
      if (this.#costs.waiting > maxWaitingCost) return refuse();
      // All requests have the same timeout, so the one that times out is at the head of the queue.
      const timer = this.#timers.setTimer(requestMillis, () => (this.#leave(), refuse()));
      this.#waiting.push({ cost, begin, timer });
      this.#costs.waiting += cost;
    });
  }

  #leave(): void {
    const waiter = this.#waiting.shift();
    waiter?.timer.cancel();
    this.#costs.waiting -= waiter?.cost ?? 0;
  }
}

const overloaded = "earlier requests are not confirmed yet, because of overload or an outage";
