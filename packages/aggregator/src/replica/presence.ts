import { type Client, EtcdError } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** How long the key outlives an instance that has crashed or is cut off from the store. */
const ttlSeconds = 24 * 3_600;
const renewalMillis = 3_600_000;
const retryMillis = 10_000;
/** An instance that stops waits no longer than this for the store. */
const revokeMillis = 1_000;

/**
 * Keeps a key with the instance's id and URL in the store, until the signal aborts. The doctor finds an
 * instance by it that has no key in the election, because it is still starting or is cut off from the store.
 */
export async function keepPresent(
  client: Client,
  entry: { readonly key: string; readonly value: string },
  signal: AbortSignal,
): Promise<void> {
  const revoke = async (id: bigint | undefined): Promise<void> => {
    if (id === undefined || id === 0n) return;
    await client.lease.revoke(id, { deadlineMillis: revokeMillis }).catch(() => undefined);
  };
  let lease: bigint | undefined;
  for (let pauseMillis = 0; await sleep(client.runtime.timers, pauseMillis, signal);) {
    let granted: bigint | undefined;
    try {
      granted = (await client.lease.grant(ttlSeconds, { signal })).id;
      const { previous } = await client.put(entry.key, entry.value, {
        lease: granted,
        previous: true,
        signal,
      });
      [lease, pauseMillis] = [granted, renewalMillis];
      // The previous lease is from the last renewal, or from before a crash.
      await revoke(previous?.lease);
    } catch (error) {
      await revoke(granted);
      if (!(error instanceof EtcdError) && !signal.aborted) throw error;
      pauseMillis = retryMillis;
    }
  }
  await revoke(lease);
}
