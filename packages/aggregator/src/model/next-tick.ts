import { onAbort, type Timer, type Timers } from "@quorate/platform";
import { tickMillis } from "./times.ts";

/** The timer of a coming tick, and the checks that wait for it. */
interface Tick {
  readonly timer: Timer;
  readonly waiting: Set<() => void>;
}

const coming = new WeakMap<Timers, Tick>();

/**
 * Waits for the next tick, which is at most {@link tickMillis} away. All periodic checks of a
 * process share one timer, since waking up costs more than a check does.
 *
 * @returns False if the signal has aborted.
 */
export function nextTick(timers: Timers, signal: AbortSignal): Promise<boolean> {
  if (signal.aborted) return Promise.resolve(false);
  const { timer, waiting } = coming.getOrInsertComputed(timers, schedule);
  return new Promise((resolve) => {
    const wake = (): void => {
      stopWaiting();
      resolve(true);
    };
    const stopWaiting = onAbort(signal, () => {
      waiting.delete(wake);
      resolve(false);
      if (waiting.size > 0) return;
      timer.cancel();
      coming.delete(timers);
    });
    waiting.add(wake);
  });
}

function schedule(timers: Timers): Tick {
  const waiting = new Set<() => void>();
  const timer = timers.setTimer(tickMillis, () => {
    coming.delete(timers);
    for (const wake of waiting) wake();
  });
  return { timer, waiting };
}
