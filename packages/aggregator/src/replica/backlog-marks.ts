/**
 * A router that confirms samples without one replica leaves a mark in the store. That replica closes no window
 * while there is a mark for it, so it has no results that lack the samples, and cannot send any if it comes to lead.
 *
 * ```text
 * router    a2 is silent, a1 confirms: marks a2      a2 has caught up: removes the mark
 * a2                                   windows wait                    closes them, with all samples
 * ```
 */
import { type Client, EtcdError, Mirror } from "@quorate/client";
import { type Logger, messageOf, sleep } from "@quorate/platform";

/** How long a mark outlives its router, or the last request that was confirmed without the replica. */
const ttlSeconds = 30;
const renewalMillis = 10_000;
const deadlineMillis = 2_000;
/** The pause before a failed watch of the marks is tried again. */
const retryMillis = 1_000;

/** @param prefix - The prefix of all the aggregator's keys. */
function marksPrefix(prefix: string, id: string): string {
  return `${prefix}backlogs/${id}/`;
}

/** One router's mark for one replica. */
export class BacklogMark {
  readonly #client: Client;
  readonly #prefix: string;
  readonly #router: string;
  #lease: bigint | undefined;
  #writtenMillis = -Infinity;
  /** Whether the replica has missed samples since the mark was last written. */
  #hasMissed = false;
  #isBusy = false;

  constructor(
    client: Client,
    { prefix, id, router }: Readonly<Record<"prefix" | "id" | "router", string>>,
  ) {
    this.#client = client;
    this.#router = router;
    this.#prefix = marksPrefix(prefix, id);
  }

  /** Reports that the replica lacks samples which other replicas have confirmed, or a sender must send again. */
  noteMissed(): void {
    this.#hasMissed = true;
    this.update(false);
  }

  /** Writes, renews or removes the mark in the background. The caller must call it regularly. */
  update(hasCaughtUp: boolean): void {
    if (hasCaughtUp) [this.#hasMissed, this.#writtenMillis] = [false, -Infinity];
    const ageMillis = this.#client.runtime.clock.monotonicMillis() - this.#writtenMillis;
    const isDue = hasCaughtUp
      ? this.#lease !== undefined
      : this.#hasMissed && ageMillis > renewalMillis;
    if (!isDue || this.#isBusy) return;
    this.#isBusy = true;
    void this.#replace(hasCaughtUp).finally(() => (this.#isBusy = false));
  }

  async #replace(hasCaughtUp: boolean): Promise<void> {
    const client = this.#client;
    const former = this.#lease;
    try {
      if (!hasCaughtUp) {
        const { id: lease } = await client.lease.grant(ttlSeconds, { deadlineMillis });
        await client.put(this.#prefix + lease.toString(16), this.#router, {
          lease,
          deadlineMillis,
        });
        [this.#hasMissed, this.#writtenMillis] = [false, client.runtime.clock.monotonicMillis()];
        this.#lease = lease;
      } else this.#lease = undefined;
      if (former !== undefined) await client.lease.revoke(former, { deadlineMillis });
    } catch (error) {
      // The next update tries to write the mark again. A mark that was not removed expires.
      if (!(error instanceof EtcdError)) throw error;
    }
  }
}

/** Reports which routers have a mark for the replica `id`, at first and after each change, until the signal aborts. */
export async function watchBacklogMarks(
  { prefix, id }: { readonly prefix: string; readonly id: string },
  { client, logger }: { readonly client: Client; readonly logger: Logger },
  onChange: (routers: ReadonlySet<string>) => void,
  signal: AbortSignal,
): Promise<void> {
  const range = { prefix: marksPrefix(prefix, id) };
  do {
    try {
      const mirror = new Mirror(client, range, {
        parse: (kv) => kv.text(),
        signal,
      });
      for await (const _ of mirror) onChange(new Set(mirror.rows.values()));
    } catch (error) {
      onChange(new Set());
      if (!signal.aborted)
        logger.debug("Cannot follow the routers' backlogs", { reason: messageOf(error) });
    }
  } while (!client.closed.aborted && (await sleep(client.runtime.timers, retryMillis, signal)));
}
