/**
 * Keeps `rate()` right when shards move. The new owner's totals begin with a 0, which its leader
 * leaves out where the former owner's last results show that it is needless. Only what is sent
 * changes, and no total.
 */
import type { Client } from "@quorate/client";
import { shardSetPrefix } from "@quorate/placement";
import { type Logger, messageOf, nextTurn } from "@quorate/platform";
import type { Flush, FlushWindow } from "../model/flush.ts";
import { findNeedlessZeros, withoutZeros } from "../model/start-zeros.ts";
import { lagMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import type { Term } from "../pipeline/term.ts";
import { candidateUrls } from "./in-sync.ts";
import type { Peers } from "./peers.ts";
import { readProgress } from "./progress.ts";

export interface HandoverDependencies {
  readonly client: Client;
  readonly logger: Logger;
  readonly log: Pick<Log, "state">;
  readonly term: Term;
  readonly peers: Pick<Peers, "fetch">;
}

export class Handover {
  readonly #prefix: string;
  readonly #dependencies: HandoverDependencies;

  /** @param prefix - The prefix of all the aggregators' keys. */
  constructor(prefix: string, dependencies: HandoverDependencies) {
    this.#prefix = prefix;
    this.#dependencies = dependencies;
  }

  /**
   * The flush to send to a receiver. It differs only in the first window after a move of shards.
   *
   * @param id - The receiver's progress for the flush's window length.
   */
  async fit(flush: Flush, id: string, signal: AbortSignal): Promise<Flush> {
    const { client, logger, log, term } = this.#dependencies;
    const known = log.state.sending.get(id);
    const pause = () => nextTurn(client.runtime.timers);
    if (known?.untilMillis === flush.endMillis && known.needlessZeros !== undefined)
      return await withoutZeros(flush, known.needlessZeros, pause);
    const { ownership, lastFlushes } = log.state;
    const { windowMillis } = flush;
    const last = { windowMillis, endMillis: flush.endMillis - windowMillis };
    const formers = ownership.formerOwners.filter(({ cutoverMillis }) =>
      lastFlushes.precedes(last, cutoverMillis),
    );
    if (formers.length === 0) return flush;
    const readBefore = (onRequest: (bytes: Uint8Array) => void): Promise<unknown> =>
      Promise.all(
        formers.map(({ shardSet }) =>
          this.#read(shardSet, { ...last, id }, onRequest, signal).catch((error: unknown) => {
            const fields = { shardSet, windowMillis, reason: messageOf(error) };
            if (!signal.aborted)
              logger.info("Cannot get the last results of a former owner", fields);
          }),
        ),
      );
    const needlessZeros = await findNeedlessZeros(flush, readBefore, pause);
    // The next leader must repeat the same samples, even if it cannot ask the former owners.
    const untilMillis = flush.endMillis;
    term.append({ kind: "sending", receiver: id, untilMillis, round: 0, needlessZeros });
    return await withoutZeros(flush, needlessZeros, pause);
  }

  /**
   * Reads the requests of a shard set's flush, from its leader or else a follower.
   * @throws Error with the reason.
   */
  async #read(
    shardSet: number,
    { windowMillis, endMillis, id }: FlushWindow & { readonly id: string },
    onRequest: (bytes: Uint8Array) => void,
    lost: AbortSignal,
  ): Promise<void> {
    const { client, peers } = this.#dependencies;
    const { timers } = client.runtime;
    const prefix = shardSetPrefix(this.#prefix, shardSet);
    if ((await readProgress(client, prefix, id, lost)) < endMillis)
      throw new Error("it has not sent them");
    const request = {
      kind: "last results",
      windowMillis,
      afterMillis: endMillis - windowMillis,
    } as const;
    let problem: unknown = new Error("none of its replicas runs");
    for (const url of await candidateUrls(client, prefix, lost)) {
      const silence = new AbortController();
      const abort = (): void => silence.abort(new Error("it does not respond"));
      const signal = AbortSignal.any([lost, silence.signal]);
      let timer = timers.setTimer(lagMillis, abort);
      try {
        let hasAll = false;
        for await (const part of peers.fetch({ url, shardSet }, request, signal)) {
          if (part.part !== "results") continue;
          for (const bytes of part.results.requests) onRequest(bytes);
          hasAll = !part.hasMore;
          timer.cancel();
          timer = timers.setTimer(lagMillis, abort);
        }
        if (hasAll) return;
        problem = new Error("it had none, or has restarted since");
      } catch (error) {
        problem = silence.signal.aborted ? silence.signal.reason : error;
      } finally {
        timer.cancel();
      }
    }
    throw problem;
  }
}
