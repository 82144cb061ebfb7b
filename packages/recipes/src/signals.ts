import { EtcdError, type Client } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** Pause before a read is retried while the store is unavailable, in milliseconds. */
const unavailablePauseMillis = 250;

/** Retries a read while the store is unavailable, until the signal aborts. @internal */
export async function untilAvailable<Result>(
  client: Client,
  read: () => Promise<Result>,
  signal: AbortSignal,
): Promise<Result> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof EtcdError) || !error.isTransient || signal.aborted) throw error;
      await sleep(client.runtime.timers, unavailablePauseMillis, signal);
      if (isAborted(signal)) throw error;
    }
  }
}

/**
 * Whether a signal has aborted by now. A function call makes the compiler forget earlier checks.
 * @internal
 */
export function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true;
}
