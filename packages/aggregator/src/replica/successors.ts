/**
 * Lets a leader ask the other replicas how they stand, to decide whether one of them should lead. A replica
 * that has just been added, or that a sender does not reach, would send results that are too low.
 */
import type { Client } from "@quorate/client";
import { parseFields, redactUrl, sleep } from "@quorate/platform";
import { digestAt } from "../aggregate/digest.ts";
import type { Digest } from "../model/flush.ts";
import { readReference, type Reference } from "../pipeline/totals-exchange.ts";
import type { Peers } from "./peers.ts";

/** Numbers of input series that differ by less than this factor count as equal. */
const tolerance = 1.01;
/** A replica with this many times another's input series has far more. */
export const farMore = 1.25;
/** How long the other replicas may take to close a window, and the pause between two questions. */
const waitMillis = 1_500;
const pauseMillis = 300;

/** The other candidates of a shard set. */
export class Successors {
  readonly #prefix: string;
  readonly #url: string;
  readonly #dependencies: { readonly client: Client; readonly peers: Peers };

  /** @param prefix - The prefix of the shard set's keys. @param url - Where this instance listens. */
  constructor(
    prefix: string,
    url: string,
    dependencies: { readonly client: Client; readonly peers: Peers },
  ) {
    this.#prefix = prefix;
    this.#url = url;
    this.#dependencies = dependencies;
  }

  /**
   * Finds a replica with more samples of a window that the leader has closed and not yet announced. It asks
   * only if the window has fewer complete input series than the last announced one.
   *
   * @returns Its URL; undefined if none says so in time.
   */
  async findBetter(windowMillis: number, own: Digest, last: Digest): Promise<string | undefined> {
    if (own.endMillis <= last.endMillis || own.inputs * tolerance >= last.inputs) return undefined;
    const found = await this.#ask(windowMillis, own.endMillis);
    return found.find(({ reference }) => {
      const digests = reference?.digests ?? [];
      // A replica that does not continue the announced totals might have to restart them from 0.
      const continues = digestAt(digests, last.endMillis)?.totals === last.totals;
      return continues && (digestAt(digests, own.endMillis)?.inputs ?? 0) > own.inputs * tolerance;
    })?.url;
  }

  /**
   * Why the replica that is next in line should not lead; undefined if it may, or does not say.
   *
   * @param own - The leader's digest of a window that every replica should have closed.
   */
  async objection(windowMillis: number, own: Digest): Promise<string | undefined> {
    const [next] = await this.#ask(windowMillis, own.endMillis);
    if (next?.reference === undefined || own.inputs === 0) return undefined;
    const { url, reference } = next;
    if (reference.closedMillis < own.endMillis)
      return `${redactUrl(url)} is behind: it has just started, or its samples are delayed`;
    const inputs = digestAt(reference.digests, own.endMillis)?.inputs ?? 0;
    if (inputs * farMore + 1 >= own.inputs) return undefined;
    return `${redactUrl(url)} gets samples of only ${inputs} of ${own.inputs} series`;
  }

  /** Reads the digests of the other candidates, in their order, once they have closed a window or time is up. */
  async #ask(
    windowMillis: number,
    endMillis: number,
  ): Promise<readonly { readonly url: string; readonly reference: Reference | undefined }[]> {
    const { client, peers } = this.#dependencies;
    const { timers } = client.runtime;
    const over = new AbortController();
    const { signal } = over;
    const timer = timers.setTimer(waitMillis, () => over.abort());
    const request = { windowMillis, afterMillis: 0, onlyDigests: true };
    const ask = async (url: string): Promise<{ url: string; reference: Reference | undefined }> => {
      let reference: Reference | undefined;
      try {
        do reference = await readReference(peers.fetchTotals(url, request, signal));
        while (reference.closedMillis < endMillis && (await sleep(timers, pauseMillis, signal)));
      } catch {
        // A replica that does not respond in time has no say.
      }
      return { url, reference };
    };
    const urls = await candidateUrls(client, this.#prefix, signal).catch(() => []);
    const found = await Promise.all(urls.filter((url) => url !== this.#url).map(ask));
    timer.cancel();
    return found;
  }
}

/** The URLs of a shard set's running replicas, the leader's first. @throws The store's error. */
export async function candidateUrls(
  client: Client,
  prefix: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { kvs } = await client.range({ prefix: `${prefix}leader/` }, { signal });
  return kvs
    .toSorted((one, other) => one.createRevision - other.createRevision)
    .map((kv) => String(parseFields(kv.text())["url"]));
}
