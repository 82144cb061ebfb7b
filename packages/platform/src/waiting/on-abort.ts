/**
 * The listeners of each signal. A signal gets one real event listener, however many functions wait
 * for it: Node warns of a leak beyond ten listeners, and removing one searches them all.
 */
const waiting = new WeakMap<AbortSignal, Waiters>();

interface Waiters {
  readonly listeners: Set<() => void>;
  readonly run: () => void;
}

/**
 * Calls a function when a signal aborts. Does nothing if the signal has already aborted.
 *
 * @param listener - Pass a new function for each call.
 * @returns A function that removes the listener. Idempotent.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined || signal.aborted) return () => undefined;
  const waiters = waiting.get(signal) ?? listenTo(signal);
  waiters.listeners.add(listener);
  return () => {
    if (!waiters.listeners.delete(listener) || waiters.listeners.size > 0) return;
    // Node keeps composite signals in memory as long as they have a listener.
    signal.removeEventListener("abort", waiters.run);
    waiting.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Waiters {
  const listeners = new Set<() => void>();
  const run = (): void => {
    waiting.delete(signal);
    for (const listener of [...listeners]) listener();
  };
  const waiters = { listeners, run };
  waiting.set(signal, waiters);
  signal.addEventListener("abort", run, { once: true });
  return waiters;
}
