import { type Client, EtcdError, RefusalAnnouncer } from "@quorate/client";
import { sleep } from "@quorate/platform";

/** How long the key outlives an instance that has crashed or is cut off from the store. */
const ttlSeconds = 24 * 3_600;
const renewalMillis = 3_600_000;
const retryMillis = 10_000;
/**
 * An instance that stops waits no longer than this for the store, whose members may be restarting
 * too.
 */
const revokeMillis = 5_000;

/** A running instance or router. */
interface Presence {
  readonly role: "aggregator" | "router";
  /** The prefix of its key, which ends with the id. */
  readonly prefix: string;
  readonly id: string;
  readonly url: string;
}

/**
 * Keeps a key with the instance's id and URL in the store, until the signal aborts. The doctor
 * finds an instance by it that has no key in the election, because it is still starting or is cut
 * off from the store. If the store refuses the key, a member is told so.
 */
export async function keepPresent(
  client: Client,
  { role, prefix, id, url }: Presence,
  signal: AbortSignal,
): Promise<void> {
  const revoke = async (lease: bigint | undefined): Promise<void> => {
    if (lease === undefined || lease === 0n) return;
    await client.lease.revoke(lease, { deadlineMillis: revokeMillis });
  };
  const announcer = new RefusalAnnouncer(client, { program: role, name: id });
  let lease: bigint | undefined;
  for (let pauseMillis = 0; await sleep(client.runtime.timers, pauseMillis, signal);) {
    let granted: bigint | undefined;
    try {
      granted = (await client.lease.grant(ttlSeconds, { signal })).id;
      const { previous } = await client.put(prefix + id, JSON.stringify({ id, url }), {
        lease: granted,
        previous: true,
        signal,
      });
      lease = granted;
      pauseMillis = renewalMillis;
      // The previous lease is from the last renewal, or from before a crash.
      await revoke(previous?.lease).catch(() => undefined);
      await announcer.succeeded(signal);
    } catch (error) {
      await revoke(granted).catch(() => undefined);
      if (!(error instanceof EtcdError) && !signal.aborted) throw error;
      await announcer.failed(error, signal);
      pauseMillis = retryMillis;
    }
  }
  await revoke(lease).catch((error: unknown) => {
    const fields = { key: prefix + id, reason: String(error) };
    client.runtime.logger?.warn(
      `Cannot deregister; the doctor will report this ${role} as down`,
      fields,
    );
  });
}
