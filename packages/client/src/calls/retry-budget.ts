/**
 * Limits the extra load that a client puts on a struggling store, as gRPC's retry throttling does.
 *
 * A client's retries, reopened streams and spare connections all draw on one budget, which
 * successes refill. When the budget is empty they wait in one queue, heartbeats first, and one is
 * released after each pause. The pause is half as long as the trouble has lasted, and at most about
 * two seconds. So a short election delays calls only a little, and a thousand calls of one client
 * put no more load on an overloaded store than one call.
 *
 * A client that constantly probes the store can tell a dead connection from a slow store: if only
 * one connection is dead, another responds in time. While none responds, the client keeps its
 * connections, so that a fleet needs no handshakes to recover.
 */
import { type Timer, within } from "@quorate/platform";
import type { Runtime } from "../runtime.ts";

const capacity = 6;
const pauseBounds = { leastMillis: 50, mostMillis: 2_000 } as const;
/** A handshake costs a member as much as a hundred calls. */
const connectionCost = 3;
/**
 * The tokens that a success refills. A successful retry pays for two more, so that a long queue
 * drains within a few round trips. A stream refills less than it costs; otherwise a stream that is
 * accepted and closed at once would be reopened without a pause.
 */
const refills = { call: 0.25, retry: 2, stream: 0.75 } as const;

/**
 * While the store is slow, a new connection is tried only at this interval, in case all existing
 * ones are dead.
 */
const slowDialMillis = 15_000;

/** The budget of one client. @internal */
export class RetryBudget {
  /**
   * The longest pause that the held leases allow. Renewals, and the login that they need, wait no
   * longer.
   */
  maxPauseMillis: () => number = () => Infinity;
  /** The number of streams that probe the store and try other members when their own is silent. */
  probers = 0;
  readonly #promptMillis: number;
  readonly #runtime: Pick<Runtime, "clock" | "timers" | "random">;
  readonly #waiters = { urgent: new Set<() => void>(), others: new Set<() => void>() };
  #tokens: number = capacity;
  #refilledMillis = 0;
  /** When the budget was last full. */
  #fullMillis = 0;
  /** When a response last arrived in time, and when a connection was last charged to the budget. */
  #servedMillis = 0;
  #dialedMillis = -Infinity;
  #timer: Timer | undefined;

  /** @param promptMillis - A response that takes longer than this counts as late. */
  constructor(runtime: Pick<Runtime, "clock" | "timers" | "random">, promptMillis: number = 5_000) {
    this.#promptMillis = promptMillis;
    this.#runtime = runtime;
  }

  /** Whether so many calls have failed recently that optional work should wait. */
  get isLow(): boolean {
    this.#refill();
    return this.#tokens < connectionCost;
  }

  /** Whether no member has recently responded in time, although the store is being probed. */
  get isStoreSlow(): boolean {
    const silenceMillis = this.#runtime.clock.monotonicMillis() - this.#servedMillis;
    return this.probers > 0 && silenceMillis > this.#promptMillis;
  }

  /** Records any response, including an error. The times are monotonic. */
  noteResponse(askedMillis: number, nowMillis: number): void {
    if (nowMillis - askedMillis <= this.#promptMillis) this.#servedMillis = nowMillis;
  }

  // Hot: once for each call.
  noteSuccess(kind: keyof typeof refills): void {
    if (this.#tokens < capacity) this.#add(refills[kind]);
  }

  /**
   * Charges the budget for a connection that no call depends on.
   * @returns False if the budget is too low.
   */
  spendOnConnection(): boolean {
    const nowMillis = this.#runtime.clock.monotonicMillis();
    if (this.isLow || (this.isStoreSlow && nowMillis < this.#dialedMillis + slowDialMillis))
      return false;
    this.#dialedMillis = nowMillis;
    this.#tokens -= connectionCost;
    return true;
  }

  /**
   * Charges the budget for a retry as soon as it can pay.
   * @returns False on a timeout or an aborted signal.
   */
  async spendOnRetry(
    waitMillis: number,
    {
      signal,
      isUrgent = false,
    }: { readonly signal?: AbortSignal | undefined; readonly isUrgent?: boolean | undefined },
  ): Promise<boolean> {
    this.#refill();
    const { promise, resolve } = Promise.withResolvers<true>();
    const waiters = isUrgent ? this.#waiters.urgent : this.#waiters.others;
    const wake = () => resolve(true);
    waiters.add(wake);
    this.#add(0);
    if (!waiters.has(wake)) return true;
    await within(this.#runtime.timers, Math.min(waitMillis, 2 ** 31 - 1), promise, signal);
    const isPaid = !waiters.delete(wake);
    this.#add(0);
    return isPaid;
  }

  /**
   * Adds one token per longest pause of elapsed time. While callers wait, the timer adds the tokens
   * instead.
   */
  #refill(): void {
    const nowMillis = this.#runtime.clock.monotonicMillis();
    if (this.#timer === undefined)
      this.#add((nowMillis - this.#refilledMillis) / pauseBounds.mostMillis);
    this.#refilledMillis = nowMillis;
    if (this.#tokens === capacity) this.#fullMillis = nowMillis;
  }

  #add(tokens: number): void {
    const { urgent, others } = this.#waiters;
    this.#tokens += tokens;
    for (const waiters of [urgent, others])
      for (const wake of waiters) {
        if (this.#tokens < 1) break;
        this.#tokens -= 1;
        waiters.delete(wake);
        wake();
      }
    this.#tokens = Math.min(this.#tokens, capacity);
    if (urgent.size + others.size > 0) this.#timer ??= this.#pause();
    else if (this.#timer !== undefined) {
      this.#timer.cancel();
      this.#timer = undefined;
    }
  }

  #pause(): Timer {
    const { clock, timers, random } = this.#runtime;
    const { leastMillis, mostMillis } = pauseBounds;
    const troubleMillis = clock.monotonicMillis() - this.#fullMillis;
    const millis = Math.ceil(Math.min(Math.max(troubleMillis / 2, leastMillis), mostMillis));
    // With jitter, so that clients that have failed together do not retry together.
    return timers.setTimer(0.75 * millis + random.nextInt(Math.ceil(millis / 2)), () => {
      this.#timer = undefined;
      this.#refilledMillis = clock.monotonicMillis();
      this.#add(1);
    });
  }
}
