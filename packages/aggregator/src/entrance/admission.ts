/**
 * Bounds the requests that are in progress, by what has lately been finished in half a second. So a request that
 * is begun gets its confirmation in about that time, however many senders wait, and followers keep pace. The others
 * wait in order, unread. Those that would wait too long are refused before they have cost any work.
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

/** The time of work that may be in progress. */
export const horizonMillis = 500;
/** The number of requests that may always be in progress. */
const minRequests = 2;
/** The cost of a request beside its bytes. */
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
    [this.#clock, this.#timers] = [clock, timers];
  }

  /** Does the work of a request at once, or in its turn. @throws NotReadyError if its turn does not come. */
  async run<Result>(sizeBytes: number, work: () => Promise<Result>): Promise<Result> {
    const cost = sizeBytes + requestCost;
    if (this.#waiting.length === 0 && this.#hasRoom(cost)) this.#begin(cost);
    else await this.#wait(cost);
    try {
      return await work();
    } finally {
      // Work that never waits counts until the event loop has had a turn, which heartbeats need.
      this.#timers.setImmediate(() => this.#finish(cost));
    }
  }

  #hasRoom(cost: number): boolean {
    const [costs, sinceMillis] = [this.#costs, this.#clock.monotonicMillis() - horizonMillis];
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
      // All wait equally long, so the one whose time is up is the first.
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
