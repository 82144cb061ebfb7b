/**
 * A signal that aborts with another one, or after a time with a `TimeoutError`. It keeps no process
 * alive.
 *
 * On Node 20, `AbortSignal.any` lets the garbage collector take a signal of `AbortSignal.timeout`,
 * and the wait then has no end. Here the timer holds the signal.
 */
export function withTimeLimit(signal: AbortSignal | undefined, limitMillis: number): AbortSignal {
  const limit = new AbortController();
  const late = (): void => limit.abort(new DOMException("no response in time", "TimeoutError"));
  setTimeout(late, limitMillis).unref();
  return signal === undefined ? limit.signal : AbortSignal.any([signal, limit.signal]);
}
