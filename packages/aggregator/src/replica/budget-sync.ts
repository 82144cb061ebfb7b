/**
 * Keeps the series that budgets have admitted alike on all instances. Which new series get a pool's last
 * places depends on their order of arrival, so one instance decides, and the others copy its places:
 *
 * ```text
 * a follower                    from its leader       after its start, and while a pool rejects series
 * the next owner of a shard     from the former one   until the move is over
 * sets without pass-through     from the set with it  while senders write to all instances
 * ```
 */
import type { Client } from "@quorate/client";
import { shardSetPrefix } from "@quorate/placement";
import { type Logger, messageOf, parseFields, sleep } from "@quorate/platform";
import { Election } from "@quorate/recipes";
import { type Budgets, exceededMillis } from "../budgets/budgets.ts";
import { digestOf, placesQuery } from "../budgets/places-query.ts";
import { kinds } from "../budgets/places.ts";
import { keyOfPool, type Pool } from "../budgets/pool.ts";
import type { Ownership } from "../model/ownership.ts";
import type { SavedPlaces } from "../model/saved-places.ts";
import type { TransferredState } from "../storage/saved-state.ts";

/** Reads what `placesFor` gives at `url`, the address of an instance of the shard set `shardSet`. */
export type FetchPlaces = (
  peer: { readonly url: string; readonly shardSet: number },
  query: URLSearchParams,
  signal: AbortSignal,
) => AsyncIterable<TransferredState>;

export interface BudgetSyncDependencies {
  readonly client: Client;
  readonly logger: Logger;
  readonly budgets: Budgets;
  readonly ownership: Ownership;
  readonly fetchPlaces: FetchPlaces;
  isLeading(): boolean;
}

const roundMillis = 1_000;
const retryMillis = 3_000;
/** The pause between copies from the same instance, while nothing is known to have changed. */
const pauseMillis = 10_000;
/** How long after a move the former owner is still asked, since it closes its last windows later. */
const afterMoveMillis = 30_000;
/** The most pools in one query, whose length HTTP limits. */
const poolsPerQuery = 8;

export class BudgetSync {
  readonly #prefix: string;
  readonly #url: string;
  readonly #dependencies: BudgetSyncDependencies;
  /** The shard set whose places this instance has had as a whole. */
  #copiedSet: number | undefined;
  readonly #compared = new WeakMap<Pool, { readonly digest: string; readonly atMillis: number }>();
  /** When places were last copied from each other shard set, for a move and for direct series. */
  readonly #inherited = new Map<number, number>();
  #directMillis = -Infinity;
  #problem: string | undefined;

  /** @param url - This instance's own address. */
  constructor(prefix: string, url: string, dependencies: BudgetSyncDependencies) {
    this.#prefix = prefix;
    this.#url = url;
    this.#dependencies = dependencies;
  }

  /** Copies places until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { client, logger, budgets, ownership } = this.#dependencies;
    do {
      const { shardSet } = ownership;
      if (shardSet === undefined || !budgets.begin()) continue;
      const outcomes = await Promise.allSettled([
        this.#followLeader(shardSet, signal),
        this.#followPassingSet(signal),
        this.#inherit(signal),
      ]);
      const failure = outcomes.find((each) => each.status === "rejected");
      const problem = failure && messageOf(failure.reason);
      if (problem !== undefined && this.#problem === undefined && !signal.aborted)
        logger.warn("Cannot copy the series that budgets have admitted", { reason: problem });
      this.#problem = problem;
    } while (await sleep(client.runtime.timers, this.#problem ? retryMillis : roundMillis, signal));
  }

  async #followLeader(shardSet: number, signal: AbortSignal): Promise<void> {
    const { budgets, isLeading } = this.#dependencies;
    const { ledger, nowMillis } = budgets;
    if (isLeading()) return void (this.#copiedSet = shardSet);
    const comparedMillis = (pool: Pool): number => this.#compared.get(pool)?.atMillis ?? 0;
    const isDue = (pool: Pool): boolean =>
      nowMillis - pool.rejectedMillis < exceededMillis &&
      (this.#compared.get(pool)?.digest !== digestOf(pool) ||
        nowMillis - comparedMillis(pool) >= pauseMillis);
    const due = [...ledger.pools.values()]
      .filter(isDue)
      .sort((one, other) => comparedMillis(one) - comparedMillis(other))
      .slice(0, poolsPerQuery);
    const isWhole = this.#copiedSet !== shardSet;
    if (!isWhole && due.length === 0) return;
    const before = new Map(due.map((pool) => [pool, digestOf(pool)]));
    const parts = await this.#fetch(shardSet, placesQuery(isWhole ? "all" : due), signal);
    if (parts === undefined || isLeading()) return;
    const sent = new Set(parts.flatMap(({ pools }) => pools).map(keyOfPool));
    const replaced = new Set([...sent].map((key) => ledger.pools.get(key)));
    if (sent.size > 0)
      ledger.adopt(
        parts,
        () => true,
        (pool) => replaced.has(pool),
      );
    this.#copiedSet = shardSet;
    // Noting the digest from before has a pool that differed compared again, in case the leader was behind.
    for (const [pool, digest] of before) this.#compared.set(pool, { digest, atMillis: nowMillis });
  }

  async #followPassingSet(signal: AbortSignal): Promise<void> {
    const { ledger, nowMillis, directMillis } = this.#dependencies.budgets;
    if (ledger.held.passesDirect || nowMillis - directMillis > exceededMillis) return;
    const isUrgent = ledger.held.untilMillis - nowMillis < 2 * roundMillis;
    if (nowMillis - this.#directMillis < pauseMillis && !isUrgent) return;
    const parts = await this.#fetch(ledger.held.passingSet, placesQuery("direct"), signal);
    if (parts === undefined || ledger.held.passesDirect) return;
    const isDirect = (_: Pool, kind: number): boolean => kind === kinds.direct;
    ledger.adopt(parts, isDirect, isDirect);
    this.#directMillis = nowMillis;
  }

  async #inherit(signal: AbortSignal): Promise<void> {
    const { budgets, ownership } = this.#dependencies;
    const { ledger, nowMillis } = budgets;
    const copies = ownership.formerOwners.map(async ({ shardSet, cutoverMillis }) => {
      const leftMillis = cutoverMillis - nowMillis;
      if (leftMillis < -afterMoveMillis || leftMillis > exceededMillis) return;
      const isUrgent = Math.abs(leftMillis) < 2 * roundMillis;
      if (nowMillis - (this.#inherited.get(shardSet) ?? 0) < pauseMillis && !isUrgent) return;
      const parts = await this.#fetch(shardSet, placesQuery("all"), signal);
      if (parts === undefined) return;
      ledger.adopt(parts, (_, kind, spread) => kind !== kinds.direct && ledger.held.has(spread));
      this.#inherited.set(shardSet, nowMillis);
    });
    await Promise.all(copies);
  }

  /** Asks the leader of a shard set; undefined if it has none but this instance. */
  async #fetch(
    shardSet: number,
    query: URLSearchParams,
    signal: AbortSignal,
  ): Promise<readonly SavedPlaces[] | undefined> {
    const { client, fetchPlaces } = this.#dependencies;
    const election = new Election(client, `${shardSetPrefix(this.#prefix, shardSet)}leader`);
    const { url } = parseFields((await election.leader({ signal }))?.value.text() ?? "{}");
    if (typeof url !== "string" || url === this.#url) return undefined;
    const parts: SavedPlaces[] = [];
    for await (const part of fetchPlaces({ url, shardSet }, query, signal))
      if (part.part === "places") parts.push(part);
    return parts;
  }
}
