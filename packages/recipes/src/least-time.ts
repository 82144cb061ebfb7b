/**
 * Keeps a lock for a least time, as ShedLock's `lockAtLeastFor` does, but by the store's clock.
 *
 * The transaction that takes the lock puts two keys into its queue:
 *
 *   <name>/<session's lease>   created at revision 12   goes when the work ends
 *   <name>/<another lease>     created at revision 12   goes when that lease expires
 *
 * Nobody renews the second lease, whose TTL is the least time. Later keys wait for both, whatever
 * client has put them, and nothing that happens to the process can shorten that.
 */
import { within } from "@quorate/platform";

import { assertWaiting, exclusive } from "./owner-queue.ts";
import type { Session } from "./session.ts";
import { untilAvailable } from "./signals.ts";
import { type Attempt, tryQueue } from "./try-queue.ts";

const foreverMillis = 2 ** 31 - 1;

/**
 * How long a caller that does not wait for a lock may try to reach the store.
 *
 * An attempt that arrived after the least time would find the lock free, and repeat the job. So
 * half of that time is for the attempt, and the other half for the difference between the callers'
 * timers.
 */
export function tryLimitMillis(atLeastSeconds: number = Infinity, wantedMillis = 10_000): number {
  return Math.min(wantedMillis, atLeastSeconds * 500);
}

/** Works like `tryQueue` for a lock, which then stays taken for `seconds` or more. @internal */
export async function tryQueueAndKeep(
  session: Session,
  name: string,
  value: string,
  signal: AbortSignal,
  seconds: number,
): Promise<Attempt> {
  const { client } = session;
  const grant = () => client.lease.grant(seconds, { signal });
  const { id } = await untilAvailable(client, grant, signal).catch((error: unknown) => {
    assertWaiting(session, signal, `queue for "${name}"`);
    throw error;
  });
  let attempt: Attempt | undefined;
  try {
    attempt = await tryQueue(session, name, value, signal, { admission: exclusive, keptBy: id });
    return attempt;
  } finally {
    if (attempt?.head === undefined) {
      // If this fails, the lease expires by itself.
      const revoked = client.lease.revoke(id).catch(() => undefined);
      await within(client.runtime.timers, foreverMillis, revoked, signal);
    }
  }
}
