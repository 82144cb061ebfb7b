import type { Timers } from "../clock.ts";
import { onAbort } from "./on-abort.ts";

/**
 * Waits until the delay has passed or the signal aborts. Never rejects.
 *
 * @returns Whether the whole delay passed.
 */
export function sleep(timers: Timers, delayMillis: number, signal?: AbortSignal): Promise<boolean> {
  if (signal?.aborted === true) return Promise.resolve(false);
  return new Promise((resolve) => {
    const timer = timers.setTimer(delayMillis, () => {
      stopWaiting();
      resolve(true);
    });
    const stopWaiting = onAbort(signal, () => {
      timer.cancel();
      resolve(false);
    });
  });
}

/** Waits until pending I/O has had its turn. */
export function nextTurn(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.setImmediate(resolve));
}
