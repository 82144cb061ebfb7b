import type { Timers } from "../clock.ts";
import { onAbort } from "./on-abort.ts";

/**
 * Waits for `work`, but no longer than the limit and the signal allow. The work itself continues.
 *
 * @returns Its result; undefined if the wait ended first.
 */
export function within<Result>(
  timers: Timers,
  limitMillis: number,
  work: Promise<Result>,
  signal?: AbortSignal,
): Promise<Result | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<Result | undefined>();
  const timer = timers.setTimer(Math.max(limitMillis, 0), () => resolve(undefined));
  const stopWaiting = onAbort(signal, () => resolve(undefined));
  if (signal?.aborted === true) resolve(undefined);
  work.then(resolve, reject);
  return promise.finally(() => {
    timer.cancel();
    stopWaiting();
  });
}
