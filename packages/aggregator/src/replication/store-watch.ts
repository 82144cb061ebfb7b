import type { Client, WatchAge } from "@quorate/client";
import {
  decodePlacement,
  otherWorkersProblem,
  type Placement,
  PlacementStore,
  type StoredPlacement,
} from "@quorate/placement";
import { type Clock, type Logger, messageOf, onAbort, sleep } from "@quorate/platform";
import type { Matcher } from "@quorate/rule-store";
import type { CompiledRules } from "@quorate/rules";
import type { Revisions } from "../model/routed-part.ts";
import { patienceMillis, retryMillis, silenceMillis, tickMillis } from "../model/times.ts";
import { rulesOf } from "../pipeline/config.ts";
import type { Config } from "../storage/entry.ts";

export interface StoreWatchOptions {
  /** The prefix of all the aggregator's keys in etcd or Quorate. */
  readonly prefix: string;
  /** The placement of this machine's workers, which holds in place of a stored one. */
  readonly fixedPlacement?: Placement | undefined;
}

export interface StoreWatchDependencies {
  readonly client: Client;
  /**
   * A clock without jumps. A jump of the wall clock could make a future move of shards look long
   * past.
   */
  readonly clock: Clock;
  readonly logger: Logger;
  readonly matcher: Matcher;
}

/**
 * How long rules and shards count as confirmed. A change of shards can take effect ten seconds
 * after it is written.
 */
const storeSilenceMaxMillis = 7_500;

/**
 * Follows the placement, and tells whether samples may be accepted with it and the rules.
 *
 * A process cannot tell a store outage from being partitioned alone, but its peers can: they report
 * which changes they know. So the process continues without the store, unless a peer knows a change
 * that it lacks.
 */
export class StoreWatch {
  /** The last placement that was read; undefined if there is none. */
  placement: StoredPlacement | undefined;
  readonly #options: StoreWatchOptions;
  readonly #dependencies: StoreWatchDependencies;
  #age: WatchAge | undefined;
  #hasRead = false;
  readonly #read = Promise.withResolvers<void>();
  /** The rules from before a restart, until the store has been read. */
  #recalled: Pick<StoreWatch, "rules" | "revisions"> | undefined;
  /**
   * The last changes that a peer knew before this process, and the monotonic time of its message.
   */
  #heard: { readonly revisions: Revisions; readonly millis: number } | undefined;
  /** The ticks since the store last confirmed anything, and its silence at the last one. */
  #silence = { ticks: 0, millis: 0 };
  /** The error from the last attempt to watch the placement, if it failed. */
  #placementProblem: string | undefined;
  /** Whether the last log message about the rules said that they may be outdated. */
  #hasLoggedOldRules = false;

  constructor(options: StoreWatchOptions, dependencies: StoreWatchDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Resolves when the rules and the placement have been read from the store. */
  get read(): Promise<void> {
    return this.#read.promise;
  }

  get rules(): ReadonlyMap<string, CompiledRules> {
    return (this.#recalled ?? this.#dependencies.matcher).rules;
  }

  get revisions(): Revisions {
    const ruleSets = [...(this.#dependencies.matcher.view?.ruleSets.values() ?? [])];
    const rules = Math.max(0, ...ruleSets.map(({ revision }) => revision));
    return this.#recalled?.revisions ?? [rules, this.placement?.revision ?? 0];
  }

  /** Why no samples may be accepted; undefined if they may, or the first read is under way. */
  get problem(): string | undefined {
    if (this.isCurrent()) return undefined;
    // An entry with the empty key means that no rules at all could be read.
    const rules = this.#dependencies.matcher.status.unreadable.find(({ key }) => key === "");
    const known = rules?.problem ?? this.#placementProblem;
    if (known?.endsWith("user name is empty") === true) {
      return "the store requires credentials, expected --user and --password-file, or --cert";
    }
    return known ?? (this.isSilent ? "the store does not respond" : undefined);
  }

  /** How long the store has been silent, if the known rules are used meanwhile. */
  get oldRulesMillis(): number | undefined {
    if (!this.isAway || (!this.#hasRead && this.#recalled === undefined)) return undefined;
    const millis = this.#silentMillis();
    const heard = this.#heard;
    const sinceMillis = this.#dependencies.clock.monotonicMillis() - millis;
    const isBehind = heard && heard.millis >= sinceMillis && this.#lacks(heard.revisions);
    // Senders do not keep samples forever, so after `patienceMillis` even outdated rules are used.
    return isBehind && millis <= patienceMillis ? undefined : millis;
  }

  /** Whether the store is silent, and not merely because this process has stalled. */
  get isAway(): boolean {
    return this.isSilent && this.#silence.ticks >= silenceMillis / tickMillis;
  }

  /**
   * Whether the store has not confirmed the rules and the placement lately, so that a call may
   * hang.
   */
  get isSilent(): boolean {
    return this.#silentMillis() >= storeSilenceMaxMillis;
  }

  /** Whether samples may be accepted with the known rules and placement. */
  isCurrent(): boolean {
    return this.isSilent ? this.oldRulesMillis !== undefined : this.#hasRead;
  }

  /** Uses the rules and the placement from before a restart, unless the store has been read. */
  recall(config: Config): void {
    if (this.#hasRead) return;
    const { placement: text, revisions = [0, 0] } = config;
    const placement = this.#options.fixedPlacement ?? (text ? decodePlacement(text) : undefined);
    this.placement = placement && { placement, version: 0, revision: revisions[1] };
    this.#recalled = { rules: rulesOf(config, undefined, new Map()), revisions };
  }

  /** Notes which changes a peer knows. */
  hear(revisions: Revisions | undefined): void {
    if (revisions !== undefined && this.#lacks(revisions))
      this.#heard = { revisions, millis: this.#dependencies.clock.monotonicMillis() };
  }

  /** Counts the store's silence. The caller must call it every {@link tickMillis}. */
  tick(): void {
    const { ticks, millis: before } = this.#silence;
    const millis = this.#silentMillis();
    // A store that returns confirms the rules and the placement in turn. It is away until it has
    // confirmed both.
    this.#silence = { ticks: millis > before || this.isAway ? ticks + 1 : 0, millis };
    const areOld = this.oldRulesMillis !== undefined;
    if (areOld !== this.#hasLoggedOldRules && this.isCurrent()) this.#logOldRules(areOld);
  }

  /**
   * Yields the placement once the rules are read, and then each new one, until the signal aborts.
   * It starts again after errors: a permission can be revoked and granted again at any time.
   */
  async *placements(signal: AbortSignal): AsyncGenerator<StoredPlacement | undefined, void> {
    const { client, clock, logger, matcher } = this.#dependencies;
    const { prefix, fixedPlacement: placement } = this.#options;
    await Promise.race([
      matcher.whenRead,
      new Promise<void>((resolve) => onAbort(signal, resolve)),
    ]);
    const store = new PlacementStore(client, { prefix, clock });
    const age = (this.#age = store.watchAge());
    void age.keepAsking(signal);
    while (!signal.aborted && !client.closed.aborted) {
      try {
        for await (const found of store.watch({ signal, age })) {
          if (!this.#hasRead) await this.#checkWorkers(found, signal);
          const stored = placement === undefined ? found : { placement, version: 0, revision: 0 };
          this.placement = stored;
          this.#placementProblem = undefined;
          this.#hasRead = true;
          this.#recalled = undefined;
          this.#read.resolve();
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

  #lacks([rules, placement]: Revisions): boolean {
    const { view } = this.#dependencies.matcher;
    const own = this.#recalled?.revisions ?? [view?.revision, this.#age?.revision];
    return rules > (own[0] ?? 0) || placement > (own[1] ?? 0);
  }

  #silentMillis(): number {
    return Math.max(this.#dependencies.matcher.silentMillis, this.#age?.millis ?? 0);
  }

  #logOldRules(areOld: boolean): void {
    const { logger } = this.#dependencies;
    this.#hasLoggedOldRules = areOld;
    if (areOld) {
      logger.warn("Accepting samples with old rules: the store does not respond", {
        consequence: "rules, shards and the leader cannot change until it does",
      });
    } else logger.info("The store has confirmed the rules again");
  }
}
