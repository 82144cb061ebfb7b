/**
 * Limits how much more a client asks of a store that is in trouble, as gRPC's retry throttling does.
 *
 * All retries of a client, its reopened streams and its spare connections are paid from one budget, which successes
 * refill. When it is empty they wait in one queue, heartbeats first, and one of them goes after each pause. The pause
 * is half of the time that the trouble has lasted, and at most about two seconds. So a short election delays calls
 * little, and a thousand calls of one client ask no more of an overloaded store than one does.
 *
 * A client that probes the store all the time can tell a dead connection from a slow store: in the first case, some other
 * connection responds in time. While none does, it keeps those that it has, so a fleet needs no handshakes to recover.
 */
import { deferred, type Timer, within } from "@quorate/platform";
import type { Runtime } from "./runtime.ts";

const capacity = 6;
const pauseBounds = { leastMillis: 50, mostMillis: 2_000 } as const;
/** A handshake costs a member as much as a hundred calls. */
const connectionCost = 3;
/**
 * What a success refills. A retry that succeeds pays for two more, so that a long queue drains within a few round
 * trips. A stream pays for less than itself, or one that is accepted and ended at once would be reopened without pause.
 */
const refills = { call: 0.25, retry: 2, stream: 0.75 } as const;

/** While the store is slow, a further connection is tried this rarely, in case all present ones are dead. */
const slowDialMillis = 15_000;

/** The budget of one client. @internal */
export class RetryBudget {
  /** The longest pause that the held leases allow. Their renewals, and the login for those, wait no longer. */
  maxPauseMillis: () => number = () => Infinity;
  /** The number of streams that probe the store, and ask other members when theirs is silent. */
  probers = 0;
  readonly #promptMillis: number;
  readonly #runtime: Pick<Runtime, "clock" | "timers" | "random">;
  readonly #waiters = { urgent: new Set<() => void>(), others: new Set<() => void>() };
  #tokens: number = capacity;
  #refilledMillis = 0;
  /** When it was last full. */
  #fullMillis = 0;
  /** When a response last came in time, and when a connection was last paid for. */
  #servedMillis = 0;
  #dialedMillis = -Infinity;
  #timer: Timer | undefined;

  /** @param promptMillis - A response that takes longer does not come in time. */
  constructor(runtime: Pick<Runtime, "clock" | "timers" | "random">, promptMillis: number = 5_000) {
    this.#promptMillis = promptMillis;
    this.#runtime = runtime;
  }

  /** Whether so much has failed lately that work which can wait should. */
  get isLow(): boolean {
    this.#refill();
    return this.#tokens < connectionCost;
  }

  /** Whether no member has lately responded in time, although they were asked. */
  get isStoreSlow(): boolean {
    const silenceMillis = this.#runtime.clock.monotonicMillis() - this.#servedMillis;
    return this.probers > 0 && silenceMillis > this.#promptMillis;
  }

  /** Records a response of any kind, also an error. The times are monotonic. */
  noteResponse(askedMillis: number, nowMillis: number): void {
    if (nowMillis - askedMillis <= this.#promptMillis) this.#servedMillis = nowMillis;
  }

  // Hot: once for each call.
  noteSuccess(kind: keyof typeof refills): void {
    if (this.#tokens < capacity) this.#add(refills[kind]);
  }

  /** Pays for a connection that is not needed for a call to go on. @returns False if the budget is too low. */
  spendOnConnection(): boolean {
    const nowMillis = this.#runtime.clock.monotonicMillis();
    if (this.isLow || (this.isStoreSlow && nowMillis < this.#dialedMillis + slowDialMillis))
      return false;
    this.#dialedMillis = nowMillis;
    this.#tokens -= connectionCost;
    return true;
  }

  /** Pays for a retry, as soon as that is possible. @returns False if the time was up or the signal aborted first. */
  async spendOnRetry(
    waitMillis: number,
    {
      signal,
      isUrgent = false,
    }: { readonly signal?: AbortSignal | undefined; readonly isUrgent?: boolean | undefined },
  ): Promise<boolean> {
    this.#refill();
    const { promise, resolve } = deferred<true>();
    const [waiters, wake] = [
      isUrgent ? this.#waiters.urgent : this.#waiters.others,
      () => resolve(true),
    ];
    waiters.add(wake);
    this.#add(0);
    if (!waiters.has(wake)) return true;
    await within(this.#runtime.timers, Math.min(waitMillis, 2 ** 31 - 1), promise, signal);
    const isPaid = !waiters.delete(wake);
    this.#add(0);
    return isPaid;
  }

  /** Time refills it too, at the rate of the longest pause. Those who wait get that through the timer. */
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
