import type { Client, WatchAge } from "@quorate/client";
import { type Placement, PlacementStore, type StoredPlacement } from "@quorate/placement";
import { otherWorkersProblem } from "@quorate/placement/internal";
import { type Clock, type Logger, messageOf, sleep } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import { patienceMillis, retryMillis } from "../model/times.ts";

export interface StoreWatchOptions {
  /** The prefix of all the aggregator's keys in etcd or Quorate. */
  readonly prefix: string;
  /** The placement of this machine's workers, which holds in place of a stored one. */
  readonly fixedPlacement?: Placement | undefined;
}

export interface StoreWatchDependencies {
  readonly client: Client;
  /** A clock without jumps. A jump of the wall clock could make a future move of shards look long past. */
  readonly clock: Clock;
  readonly logger: Logger;
  readonly matcher: Matcher;
}

/**
 * After this long without a response from etcd or Quorate, senders are asked to retry. A change of shards
 * can take effect ten seconds after it is written, and must not be missed.
 */
const storeSilenceMaxMillis = 7_500;

/** Follows the placement, and tells whether it and the rules are current enough to accept samples. */
export class StoreWatch {
  /** The last placement that was read; undefined if there is none. */
  placement: StoredPlacement | undefined;
  readonly #options: StoreWatchOptions;
  readonly #dependencies: StoreWatchDependencies;
  #age: WatchAge | undefined;
  #hasRead = false;
  /** The error from the last attempt to watch the placement, if it failed. */
  #placementProblem: string | undefined;
  /** Whether the log's last word on the rules is that they may be outdated. */
  #hasLoggedOldRules = false;

  constructor(options: StoreWatchOptions, dependencies: StoreWatchDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Why the known rules or placement may be outdated; undefined if they are current. */
  get problem(): string | undefined {
    if (this.#hasRead && this.isCurrent()) return undefined;
    // An entry with the empty key means that no rules at all could be read.
    const rules = this.#dependencies.matcher.status.unreadable.find(({ key }) => key === "");
    const known = rules?.problem ?? this.#placementProblem;
    if (known?.endsWith("user name is empty") === true) {
      return "the store requires credentials, expected --user and --password-file, or --cert";
    }
    return known ?? (this.isSilent ? "the store does not respond" : undefined);
  }

  /** How long the store has been silent, if the wait for it is over and the known rules are used. */
  get oldRulesMillis(): number | undefined {
    const millis = this.#silentMillis();
    return this.#hasRead && millis > patienceMillis ? millis : undefined;
  }

  /** Whether the store has not confirmed the rules and the placement lately, so that a call may hang. */
  get isSilent(): boolean {
    return this.#silentMillis() >= storeSilenceMaxMillis;
  }

  /**
   * Whether samples may be accepted with the known rules and placement: etcd or Quorate has confirmed
   * them recently, or has been silent for so long that the wait is over. Senders do not keep samples for ever.
   */
  isCurrent(): boolean {
    const areOld = this.oldRulesMillis !== undefined;
    if (areOld !== this.#hasLoggedOldRules) this.#logOldRules(areOld);
    return areOld || !this.isSilent;
  }

  /**
   * Yields the placement once the rules are read, and then each new one, until the signal aborts. It starts
   * again after errors: a permission can be revoked and granted again at any time.
   */
  async *placements(signal: AbortSignal): AsyncGenerator<StoredPlacement | undefined, void> {
    const { client, clock, logger, matcher } = this.#dependencies;
    const { prefix, fixedPlacement: placement } = this.#options;
    await matcher.ready;
    const store = new PlacementStore(client, { prefix, clock });
    const age = (this.#age = store.watchAge());
    void age.keepAsking(signal);
    while (!signal.aborted && !client.closed.aborted) {
      try {
        for await (const found of store.watch({ signal, age })) {
          if (!this.#hasRead) await this.#checkWorkers(found, signal);
          const stored = placement === undefined ? found : { placement, version: 0, revision: 0 };
          [this.placement, this.#placementProblem, this.#hasRead] = [stored, undefined, true];
          yield stored;
        }
      } catch (error) {
        if (signal.aborted) return;
        this.#placementProblem = messageOf(error);
        logger.warn("Cannot follow the placement", { reason: String(error) });
        await sleep(client.runtime.timers, retryMillis, signal);
      }
    }
  }

  /** @throws Error if other instances divide the series in another way. */
  async #checkWorkers(stored: StoredPlacement | undefined, signal: AbortSignal): Promise<void> {
    const { prefix, fixedPlacement } = this.#options;
    if (stored !== undefined && fixedPlacement !== undefined)
      throw new Error("the store has a placement, expected none with --workers");
    const { kvs } = await this.#dependencies.client.range(
      { prefix: `${prefix}shard-sets/` },
      { signal },
    );
    const problem = otherWorkersProblem(kvs, fixedPlacement?.instances.length ?? 1);
    if (problem !== undefined) throw new Error(problem);
  }

  #silentMillis(): number {
    return Math.max(this.#dependencies.matcher.silentMillis, this.#age?.millis ?? 0);
  }

  #logOldRules(areOld: boolean): void {
    const { logger } = this.#dependencies;
    this.#hasLoggedOldRules = areOld;
    if (areOld) {
      logger.warn("Accepting samples with old rules: the store has been silent for ten minutes", {
        consequence: "changes of rules and shards are missed until the store responds",
      });
    } else logger.info("The store has confirmed the rules again");
  }
}
