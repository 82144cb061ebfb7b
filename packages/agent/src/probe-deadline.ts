import type { Clock, Timer, Timers } from "@quorate/platform";

const stepMaxMillis = 250;
/** A timer is this late even in a process that runs well. */
const usualLagMillis = 20;
/** After a longer pause, a service may have given up on the connection. */
const stallMillis = 1_000;

/**
 * The timeout of a probe. It counts only the time in which this process ran: while the event loop
 * stands still, a response cannot be read, however quick the service is.
 */
export class ProbeDeadline implements Disposable {
  readonly #ended = new AbortController();
  readonly #runtime: { readonly timers: Timers; readonly clock: Clock };
  readonly #stepMillis: number;
  #timer: Timer | undefined;
  /** When the next step should end; monotonic. */
  #dueMillis = 0;
  #longestLagMillis = 0;

  constructor(runtime: { readonly timers: Timers; readonly clock: Clock }, timeoutMillis: number) {
    this.#runtime = runtime;
    this.#stepMillis = Math.min(stepMaxMillis, timeoutMillis / 4);
    this.#step(timeoutMillis);
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Whether the event loop has stood still for more than a second since this began. */
  get hasStalled(): boolean {
    return Math.max(this.#longestLagMillis, this.#lagMillis()) > stallMillis;
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
  }

  #step(leftMillis: number): void {
    const { timers, clock } = this.#runtime;
    const stepMillis = Math.min(this.#stepMillis, leftMillis);
    this.#dueMillis = clock.monotonicMillis() + stepMillis;
    this.#timer = timers.setTimer(stepMillis, () => {
      const lagMillis = this.#lagMillis();
      this.#longestLagMillis = Math.max(this.#longestLagMillis, lagMillis);
      const restMillis = leftMillis - stepMillis - Math.min(lagMillis, usualLagMillis);
      if (restMillis > 0) this.#step(restMillis);
      // Timers run before I/O, and the response may have come.
      else this.#timer = timers.setImmediate(() => this.#ended.abort());
    });
  }

  #lagMillis(): number {
    return this.#runtime.clock.monotonicMillis() - this.#dueMillis;
  }
}
