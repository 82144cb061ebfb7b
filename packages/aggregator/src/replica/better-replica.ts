/**
 * Finds a replica that has more of a window's samples than the leader. A leader that has just been added, or
 * that a sender does not reach, would otherwise send a result that is too low.
 */
import type { Client } from "@quorate/client";
import { parseFields, sleep } from "@quorate/platform";
import { digestAt } from "../aggregate/digest.ts";
import type { Digest } from "../model/flush.ts";
import { readReference } from "../pipeline/totals-exchange.ts";
import type { Peers } from "./reconciler.ts";

/** A window that the leader has closed and not yet announced. */
export interface Unannounced {
  readonly windowMillis: number;
  readonly own: Digest;
  /** The last announced flush. */
  readonly last: Digest;
}

/** Numbers of input series that differ by less than this factor count as equal. */
const tolerance = 1.01;
/** How long a result waits for the other replicas to close its window, and the pause between two questions. */
const waitMillis = 1_500;
const pauseMillis = 300;

/**
 * Asks the other candidates, but only if the window has fewer complete input series than the last one.
 *
 * @param self - The key prefix of the shard set, and this instance's URL.
 * @returns The URL of a replica that has more; undefined if none says so in time.
 */
export async function findBetterReplica(
  { windowMillis, own, last }: Unannounced,
  self: { readonly prefix: string; readonly url: string },
  { client, peers }: { readonly client: Client; readonly peers: Peers },
): Promise<string | undefined> {
  if (own.endMillis <= last.endMillis || own.inputs * tolerance >= last.inputs) return undefined;
  const { timers } = client.runtime;
  const over = new AbortController();
  const { signal } = over;
  const timer = timers.setTimer(waitMillis, () => over.abort());
  const ask = async (url: string): Promise<string> => {
    do {
      const request = { windowMillis, afterMillis: 0, onlyDigests: true };
      const { closedMillis, digests } = await readReference(
        peers.fetchTotals(url, request, signal),
      );
      if (closedMillis < own.endMillis) continue;
      // A replica that does not continue the announced totals might have to restart them from 0.
      const continues = digestAt(digests, last.endMillis)?.totals === last.totals;
      const inputs = digestAt(digests, own.endMillis)?.inputs ?? 0;
      if (continues && inputs > own.inputs * tolerance) return url;
      break;
    } while (await sleep(timers, pauseMillis, signal));
    throw new Error("it has no more samples");
  };
  try {
    const { kvs } = await client.range({ prefix: `${self.prefix}leader/` }, { signal });
    const urls = kvs.map((kv) => String(parseFields(kv.text())["url"]));
    return await Promise.any(urls.filter((url) => url !== self.url).map(ask));
  } catch {
    // Whatever keeps the others from responding, the leader's own results are the best that can be had.
    return undefined;
  } finally {
    timer.cancel();
    over.abort();
  }
}
