import type { Timer, Timers } from "../clock.ts";

/** A signal that aborts after a time on the given timers. Dispose of it when the wait is over. */
export class Deadline implements Disposable {
  readonly signal: AbortSignal;
  readonly #timer: Timer;

  constructor(timers: Timers, delayMillis: number) {
    const controller = new AbortController();
    this.signal = controller.signal;
    this.#timer = timers.setTimer(delayMillis, () => controller.abort());
  }

  [Symbol.dispose](): void {
    this.#timer.cancel();
  }
}
