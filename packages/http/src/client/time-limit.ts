import { LinkedSignal } from "@quorate/platform";

/**
 * A signal that aborts with another one, or after a time with a `TimeoutError`. It keeps no process
 * alive.
 *
 * `AbortSignal.any` holds its sources weakly. On Node 20 the garbage collector can take a signal of
 * `AbortSignal.timeout`, and on Node 24 one that has aborted while nobody listened. The wait then
 * has no end.
 */
export function withTimeLimit(signal: AbortSignal | undefined, limitMillis: number): AbortSignal {
  const limit = new AbortController();
  const late = (): void => limit.abort(new DOMException("no response in time", "TimeoutError"));
  setTimeout(late, limitMillis).unref();
  return signal === undefined ? limit.signal : new LinkedSignal(signal, limit.signal).signal;
}
