/**
 * Lets a leader copy what other shard sets know of its series: their places in budgets, and the
 * types of metrics.
 *
 * ```text
 * the next owner of a shard     from the former one   until the move is over
 * sets without pass-through     from the set with it  while senders write to all instances
 * ```
 */
import type { Client } from "@quorate/client";
import { shardSetPrefix } from "@quorate/placement";
import { type Logger, messageOf, sleep, within } from "@quorate/platform";
import { exceededMillis } from "../budgets/budgets.ts";
import { kinds } from "../budgets/places.ts";
import type { Pool } from "../budgets/pool.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import { silenceMillis, tickMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import { appendAdmissions, type Term } from "../pipeline/term.ts";
import { candidateUrls } from "./in-sync.ts";
import type { Peers } from "./peers.ts";

export interface InheritanceDependencies {
  readonly client: Client;
  readonly logger: Logger;
  readonly log: Log;
  readonly term: Term;
  readonly peers: Peers;
}

const roundMillis = 1_000;
/** The pause between copies from the same instance, while nothing is known to have changed. */
const pauseMillis = 10_000;
/**
 * How long after a move the former owner is asked again, since it closes its last windows later.
 */
const afterMoveMillis = 30_000;

export class Inheritance {
  readonly #prefix: string;
  readonly #dependencies: InheritanceDependencies;
  /** When places were last copied, for each move and for direct series. */
  readonly #inherited = new Map<string, number>();
  /** The replica URLs of every other shard set, as last read from the store. */
  readonly #replicas = new Map<number, readonly string[]>();
  #directMillis = -Infinity;
  #problem: string | undefined;

  constructor(prefix: string, dependencies: InheritanceDependencies) {
    this.#prefix = prefix;
    this.#dependencies = dependencies;
  }

  /** Copies places until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { client, logger, log } = this.#dependencies;
    do {
      log.state.budgets.begin();
      const outcomes = await Promise.allSettled([
        this.#followPassingSet(signal),
        this.#inherit(signal),
      ]);
      const failure = outcomes.find((each) => each.status === "rejected");
      const problem = failure && messageOf(failure.reason);
      if (problem !== undefined && this.#problem === undefined && !signal.aborted)
        logger.warn("Cannot copy admitted series and types from another shard set", {
          reason: problem,
        });
      this.#problem = problem;
    } while (await sleep(client.runtime.timers, roundMillis, signal));
  }

  async #followPassingSet(signal: AbortSignal): Promise<void> {
    const { ledger, nowMillis, directMillis } = this.#dependencies.log.state.budgets;
    if (ledger.held.passesDirect || nowMillis - directMillis > exceededMillis) return;
    const isUrgent = ledger.held.untilMillis - nowMillis < 2 * roundMillis;
    if (nowMillis - this.#directMillis < pauseMillis && !isUrgent) return;
    const parts = await this.#fetch(ledger.held.passingSet, "direct", signal);
    if (parts === undefined || ledger.held.passesDirect) return;
    const isCopied = (_: Pool, kind: number): boolean => kind === kinds.direct;
    ledger.adopt(parts, isCopied, isCopied);
    appendAdmissions(this.#dependencies);
    this.#directMillis = nowMillis;
  }

  async #inherit(signal: AbortSignal): Promise<void> {
    const { budgets, ownership } = this.#dependencies.log.state;
    const { ledger, nowMillis } = budgets;
    const copies = ownership.formerOwners.map(async ({ shardSet, cutoverMillis }) => {
      const leftMillis = cutoverMillis - nowMillis;
      const move = `${shardSet} ${cutoverMillis}`;
      if (Math.abs(leftMillis) > exceededMillis) return void this.#inherited.delete(move);
      const copiedMillis = this.#inherited.get(move) ?? 0;
      if (leftMillis < -afterMoveMillis && copiedMillis > cutoverMillis) return;
      const isUrgent = Math.abs(leftMillis) < 2 * roundMillis;
      if (nowMillis - copiedMillis < pauseMillis && !isUrgent) return;
      const parts = await this.#fetch(shardSet, "all", signal);
      if (parts === undefined) return;
      // A shard may have moved on already, while its last samples are still on their way here.
      ledger.adopt(parts, (_, kind, spread) => kind !== kinds.direct && ownership.hasShard(spread));
      appendAdmissions(this.#dependencies);
      this.#inherited.set(move, nowMillis);
    });
    await Promise.all(copies);
  }

  /**
   * Asks the leader of a shard set, or else its followers, whose logs have the places too.
   *
   * @returns Undefined if no replica runs, or the signal has aborted.
   * @throws The error of the last replica that was asked.
   */
  async #fetch(
    shardSet: number,
    places: "all" | "direct",
    signal: AbortSignal,
  ): Promise<readonly SavedPlaces[] | undefined> {
    const urls = await this.#replicasOf(shardSet, signal);
    for (const url of urls) {
      try {
        const parts = await this.#fetchFrom({ url, shardSet }, places, signal);
        if (parts !== undefined || signal.aborted) return parts;
      } catch (error) {
        if (url === urls.at(-1)) throw error;
      }
    }
    return undefined;
  }

  async #fetchFrom(
    peer: Parameters<Peers["fetch"]>[0],
    places: "all" | "direct",
    signal: AbortSignal,
  ): Promise<readonly SavedPlaces[] | undefined> {
    const { client, peers, log, term } = this.#dependencies;
    const parts: SavedPlaces[] = [];
    // Time out, so that a hung leader does not prevent asking its successor.
    const silent = new AbortController();
    const call = AbortSignal.any([signal, silent.signal]);
    const giveUp = () => client.runtime.timers.setTimer(silenceMillis, () => silent.abort());
    let timer = giveUp();
    try {
      for await (const part of peers.fetch(peer, { kind: "places", places }, call)) {
        timer.cancel();
        timer = giveUp();
        if (part.part === "places") parts.push(part);
        else if (part.part === "types") {
          // Senders repeat their metadata only now and then, and not at all while they are held up.
          const { types } = log.state.aggregation.binder;
          const news = part.types.filter(({ tenant, name }) => !types.exceptionOf(tenant, name));
          if (news.length > 0)
            term.append({ kind: "types", types: [...types.exceptions, ...news] });
        }
      }
      return call.aborted ? undefined : parts;
    } finally {
      timer.cancel();
    }
  }

  /** Shards move even while the store is unavailable. The last known replicas are used then. */
  async #replicasOf(shardSet: number, signal: AbortSignal): Promise<readonly string[]> {
    const { client } = this.#dependencies;
    const read = candidateUrls(client, shardSetPrefix(this.#prefix, shardSet), signal).then(
      (urls) => void this.#replicas.set(shardSet, urls),
    );
    if (this.#replicas.get(shardSet)?.[0] === undefined) await read;
    else await within(client.runtime.timers, tickMillis, Promise.allSettled([read]), signal);
    return this.#replicas.get(shardSet) ?? [];
  }
}
