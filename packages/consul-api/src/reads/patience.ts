/**
 * How long a request waits for a quorum.
 *
 * The holder of a lock learns of its loss from a waiting read. However its session ends while its
 * agent is cut off, nobody gets the lock before the lock delay is over, by default 15 s later.
 * `consul lock` gives its job 5 s to stop. So requests fail 9 s after the agent last heard from a
 * quorum, which leaves an election at least 7 s.
 */
import { EtcdError } from "@quorate/client";
import { HttpError } from "@quorate/http";
import { onAbort } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";

/** Bounds work on the store. */
export interface Patience {
  /** The options for each call of the store. */
  readonly call: { readonly signal: AbortSignal; readonly deadlineMillis: number };
  /** Says that long work has advanced, which gives it its time anew. */
  readonly renew: (millis?: number) => void;
}

/** How long an agent lets a holder keep its lock without news from a quorum. */
export const maxSilenceMillis = 9_000;
/** Even after a long outage, a request gets the time to find that the store is back. */
const leastMillis = 3_000;

/**
 * Runs work that needs the store.
 *
 * @param left - Ends the work early.
 * @throws HttpError 503 when the time is over.
 */
export async function withPatience<Result>(
  { ageMillis, client }: Pick<Catalog, "ageMillis" | "client">,
  left: AbortSignal | undefined,
  work: (patience: Patience) => Promise<Result>,
): Promise<Result> {
  const { timers } = client.runtime;
  const ender = new AbortController();
  const end = (): void => ender.abort();
  const firstMillis = Math.max(
    maxSilenceMillis - ageMillis,
    leastMillis + 4 * client.responseMillis,
  );
  let timer = timers.setTimer(Math.min(firstMillis, maxSilenceMillis), end);
  const stopListening = onAbort(left, end);
  if (left?.aborted === true) end();
  try {
    return await work({
      call: { signal: ender.signal, deadlineMillis: maxSilenceMillis },
      renew: (millis = maxSilenceMillis) => {
        timer.cancel();
        timer = timers.setTimer(millis, end);
      },
    });
  } catch (error) {
    if (!ender.signal.aborted || error instanceof HttpError) throw error;
    throw noQuorum(error instanceof EtcdError && error.isOutcomeUnknown);
  } finally {
    timer.cancel();
    stopListening();
  }
}

/** The error for a store that does not respond in time. */
export function noQuorum(isOutcomeUnknown: boolean = false): HttpError {
  const outcome = isOutcomeUnknown ? "; the change may still take effect" : "";
  return new HttpError(503, `No cluster leader: the store does not respond in time${outcome}`);
}
