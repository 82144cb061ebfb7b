import {
  callOptionsOf,
  compare,
  EtcdError,
  op,
  ServerError,
  type CallOptions,
  type Client,
  type KeyValue,
  Mirror,
  WatchAge,
} from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { type Clock, sleep } from "@quorate/platform";

import {
  createPlacement,
  defaultLeadMillis,
  type PlacementOptions,
  type SwitchOptions,
} from "./change-placement.ts";
import {
  InvalidPlacementError,
  PlacementChangeUnknownError,
  PlacementConflictError,
  PlacementExistsError,
  PlacementNotFoundError,
  PlacementVersionNotFoundError,
  UnreadablePlacementError,
} from "./errors.ts";
import { checkHeirs } from "./heirs.ts";
import { settle, type NewInstance, type Placement } from "./placement.ts";
import { routerPrefix } from "./presence.ts";
import { defaultAggregatorPrefix, inSyncPart, placementPart, sentPart } from "./row-names.ts";
import { decodePlacement, encodePlacement } from "./stored-form.ts";
import { otherWorkersProblem } from "./workers.ts";

/** Options of {@link PlacementStore}. */
export interface PlacementStoreOptions extends Omit<SwitchOptions, "nowMillis" | "windowMillis"> {
  /** The longest window of the rules. By default it is read from the rules in the same store. */
  readonly windowMillis?: number;
  /** The prefix of all the aggregator's keys. @default "quorate-aggregator/" */
  readonly prefix?: string;
  /**
   * The clock that decides which shard moves are pending and which are over. @default the client's
   */
  readonly clock?: Clock;
}

/** A placement with its version. The states of its shards are as of the moment when it was read. */
export interface StoredPlacement {
  readonly placement: Placement;
  /** The placement's version: 1 when it is created, and one more after each change. */
  readonly version: number;
  /** The store's revision at which the placement was last changed. */
  readonly revision: number;
}

/** Options of a change. */
export interface PlacementChangeOptions extends CallOptions {
  /** If set, the change fails with a conflict unless the placement has this version. */
  readonly version?: number;
  /** Whether to return the resulting placement without storing it. @default false */
  readonly isDryRun?: boolean;
}

/**
 * Computes a new placement from the current one, as `addInstances` does. May be called more than
 * once.
 */
export type PlacementEdit = (placement: Placement, times: SwitchOptions) => Placement;

/** The outcome of a conditional write. If it failed, `present` is the key's current value. */
interface WriteResult {
  readonly isWritten: boolean;
  readonly revision: number;
  readonly present: KeyValue | undefined;
}

/** The window length to assume when no rule has a longer one. */
const defaultWindowMillis = 60_000;
/**
 * Behind routers, a new owner gets a shard's samples only from the change on, and needs two of each
 * counter.
 */
const routedLeadMillis = 120_000;
/**
 * The most attempts of a change that loses races with others, and the backoff that each attempt
 * adds.
 */
const maxAttempts = 20;
const retryMillis = 10;
/** How often a transaction is resent while its outcome is unknown, and the pause in between. */
const maxResends = 8;
const resendMillis = 250;

/**
 * The prefix of a shard set's keys, such as those of its election. They are deleted with the set.
 *
 * @param shardSet - 0 for the set that all instances form when there is no placement.
 */
export function shardSetPrefix(prefix: string, shardSet: number): string {
  return `${prefix}shard-sets/${shardSet}/`;
}

/**
 * Reads, changes and watches the placement in Quorate or etcd.
 *
 * @example
 * ```ts
 * import { addInstances, PlacementStore } from "@quorate/placement";
 * import { connect } from "@quorate/client";
 *
 * await using client = connect({ endpoints: "127.0.0.1:2379" });
 * const store = new PlacementStore(client);
 * const [a, b, c] = ["a", "b", "c"].map((id) => {
 *   return { id, url: `http://${id}:7206`, isolationGroup: id };
 * });
 * await store.create([a, b], { replicas: 1 });
 * const { version } = await store.change((present, times) => addInstances(present, [c], times));
 * console.log("version", version);
 * await store.delete();
 * ```
 */
export class PlacementStore {
  readonly client: Client;
  readonly prefix: string;
  readonly #key: string;
  readonly #clock: Clock;
  readonly #times: Omit<SwitchOptions, "nowMillis">;

  constructor(client: Client, options: PlacementStoreOptions = {}) {
    const { prefix = defaultAggregatorPrefix, clock = client.runtime.clock, ...times } = options;
    this.client = client;
    this.prefix = prefix;
    this.#key = prefix + placementPart;
    this.#times = times;
    this.#clock = clock;
  }

  /** A store for the same placement that uses another client, such as that of another user. */
  withClient(client: Client): PlacementStore {
    return new PlacementStore(client, { ...this.#times, prefix: this.prefix, clock: this.#clock });
  }

  /**
   * Reads the placement.
   *
   * @returns Undefined if there is none: then all instances form one shard set, with all shards.
   * @throws {@link UnreadablePlacementError}; errors of the client.
   */
  async get(options: CallOptions = {}): Promise<StoredPlacement | undefined> {
    const kv = await this.client.get(this.#key, callOptionsOf(options));
    return kv && this.#read(kv);
  }

  /**
   * Reads an earlier version, if the store still has it.
   *
   * @throws {@link PlacementVersionNotFoundError}; {@link PlacementNotFoundError}
   */
  async getVersion(version: number, options: CallOptions = {}): Promise<StoredPlacement> {
    const newest = await this.client.get(this.#key, callOptionsOf(options));
    let kv = newest;
    while (kv !== undefined && kv.version > version) {
      const { version: oldest, modRevision } = kv;
      try {
        kv = await this.client.get(this.#key, {
          ...callOptionsOf(options),
          revision: modRevision - 1,
        });
      } catch (error) {
        if (!(error instanceof ServerError && error.code === "compacted")) throw error;
        throw new PlacementVersionNotFoundError(version, oldest, newest?.version ?? 0);
      }
    }
    if (kv === undefined) throw new PlacementNotFoundError();
    if (kv.version === version) return this.#read(kv);
    throw new PlacementVersionNotFoundError(version, 1, kv.version);
  }

  /**
   * Creates the placement.
   *
   * @throws {@link PlacementExistsError}; {@link InvalidPlacementError};
   *   {@link PlacementChangeUnknownError}; errors of the client.
   */
  async create(
    instances: readonly NewInstance[],
    options: PlacementOptions & PlacementChangeOptions = {},
  ): Promise<StoredPlacement> {
    const times = await this.#timesNow(options);
    return await this.put((present) => {
      if (present !== undefined) throw new PlacementExistsError(present.version);
      return createPlacement(instances, { ...times, ...options });
    }, options);
  }

  /**
   * Changes the placement. After a concurrent change, the edit is applied again to the new
   * placement.
   *
   * @throws {@link PlacementNotFoundError}; {@link PlacementConflictError}; what the edit throws;
   *   {@link PlacementChangeUnknownError}; errors of the client.
   */
  async change(
    edit: PlacementEdit,
    options: PlacementChangeOptions = {},
  ): Promise<StoredPlacement> {
    const times = await this.#timesNow(options);
    return await this.put((present) => {
      if (present === undefined) throw new PlacementNotFoundError();
      return edit(present.placement, { ...times, nowMillis: this.#now() });
    }, options);
  }

  /**
   * Creates or replaces the placement.
   *
   * @param make - Returns the new placement. May be called more than once.
   * @throws The same errors as {@link PlacementStore.change}.
   */
  async put(
    make: (present: StoredPlacement | undefined) => Placement,
    options: PlacementChangeOptions = {},
  ): Promise<StoredPlacement> {
    const { isDryRun = false } = options;
    const callOptions = callOptionsOf(options);
    let present = await this.client.get(this.#key, callOptions);
    for (let attempt = 1; ; attempt += 1) {
      this.#checkVersion(present, options);
      const before = present && this.#read(present);
      const placement = make(before);
      if (before === undefined) await this.#checkWorkers(callOptions);
      const version = (present?.version ?? 0) + 1;
      if (isDryRun) return { placement, version, revision: present?.modRevision ?? 0 };
      const result = await this.#write(present, placement, callOptions);
      if (result.isWritten) return { placement, version, revision: result.revision };
      present = result.present;
      await this.#beforeRetry(attempt, present, callOptions);
    }
  }

  /**
   * Deletes the placement and the keys of its shard sets.
   *
   * @throws {@link PlacementNotFoundError}; {@link PlacementConflictError}; {@link
   *   PlacementChangeUnknownError}; errors of the client.
   */
  async delete(options: Omit<PlacementChangeOptions, "isDryRun"> = {}): Promise<void> {
    const callOptions = callOptionsOf(options);
    let present = await this.client.get(this.#key, callOptions);
    for (let attempt = 1; ; attempt += 1) {
      if (present === undefined) throw new PlacementNotFoundError();
      this.#checkVersion(present, options);
      const result = await this.#write(present, undefined, callOptions);
      if (result.isWritten) return;
      present = result.present;
      await this.#beforeRetry(attempt, present, callOptions);
    }
  }

  /**
   * Yields the current placement and then every new one; undefined while there is none. The watch
   * survives outages, compactions and restores of the store. An unreadable value is logged and
   * skipped. Leaving the loop or aborting the signal ends it.
   *
   * @throws Permanent errors of the client, such as a missing permission.
   */
  async *watch(
    options: { readonly signal?: AbortSignal; readonly age?: WatchAge } = {},
  ): AsyncGenerator<StoredPlacement | undefined, void, undefined> {
    const following = { ...options, parse: (kv: KeyValue) => kv, verifyMillis: Infinity };
    let isFirst = true;
    for await (const { changes } of new Mirror(this.client, this.#key, following)) {
      if (isFirst && changes.length === 0) yield undefined;
      isFirst = false;
      for (const { row, previous } of changes) {
        if (row && previous && isSamePair(row, previous)) continue;
        let stored: StoredPlacement | undefined;
        try {
          stored = row && this.#read(row);
        } catch (error) {
          this.client.runtime.logger?.error("Placement is not used", { error: String(error) });
          continue;
        }
        yield stored;
      }
    }
  }

  /**
   * Creates the `age` option of {@link watch}, which measures how stale the watch may be. @internal
   */
  watchAge(): WatchAge {
    return new WatchAge(this.client, this.#key);
  }

  async #timesNow(options: CallOptions): Promise<Omit<SwitchOptions, "nowMillis">> {
    const times = { leadMillis: await this.#leadMillis(options), ...this.#times };
    if (times.windowMillis !== undefined) return times;
    const longest = await new RuleStore(this.client).longestWindowMillis(callOptionsOf(options));
    return { ...times, windowMillis: Math.max(defaultWindowMillis, longest) };
  }

  async #leadMillis(options: CallOptions): Promise<number> {
    const routers = { prefix: routerPrefix(this.prefix) };
    const { kvs } = await this.client.range(routers, { ...callOptionsOf(options), limit: 1 });
    return kvs.length === 0 ? defaultLeadMillis : routedLeadMillis;
  }

  /** Refuses a first placement while an aggregator runs with several workers. */
  async #checkWorkers(options: CallOptions): Promise<void> {
    const { kvs } = await this.client.range({ prefix: `${this.prefix}shard-sets/` }, options);
    const problem = otherWorkersProblem(kvs, 1);
    if (problem !== undefined) throw new InvalidPlacementError("create a placement", [problem]);
  }

  #now(): number {
    return this.#clock.wallMillis();
  }

  #read(kv: KeyValue): StoredPlacement {
    try {
      const placement = settle(decodePlacement(kv.text()), this.#now());
      return { placement, version: kv.version, revision: kv.modRevision };
    } catch (error) {
      throw new UnreadablePlacementError(this.#key, error);
    }
  }

  #checkVersion(present: KeyValue | undefined, { version }: PlacementChangeOptions): void {
    if (version === undefined || version === (present?.version ?? 0)) return;
    const problem = `the change was made for version ${version}`;
    throw new PlacementConflictError(present?.version ?? 0, problem);
  }

  async #beforeRetry(
    attempt: number,
    present: KeyValue | undefined,
    { signal }: CallOptions,
  ): Promise<void> {
    if (attempt >= maxAttempts) {
      const problem = `others came first ${attempt} times`;
      throw new PlacementConflictError(present?.version ?? 0, problem);
    }
    const longest = attempt * retryMillis;
    await sleep(this.client.runtime.timers, this.client.runtime.random.nextInt(longest), signal);
  }

  /**
   * Writes or deletes the placement, provided that it still equals `base`.
   *
   * If the outcome is unknown, the transaction is resent. It cannot take effect twice, and if its
   * comparison then fails, the key's value shows whether the first attempt took effect.
   */
  async #write(
    base: KeyValue | undefined,
    placement: Placement | undefined,
    options: CallOptions,
  ): Promise<WriteResult> {
    const isFirst = base === undefined && placement !== undefined;
    const guards = isFirst ? [await this.#inherit(placement, options)] : [];
    const value = placement && encodePlacement(placement);
    const next = (base?.version ?? 0) + 1;
    const transaction = this.client
      .txn()
      .if(
        compare.version(this.#key, "==", base?.version ?? 0),
        compare.modRevision(this.#key, "==", base?.modRevision ?? 0),
        ...guards,
      )
      .then(
        value === undefined ? op.delete(this.#key) : op.put(this.#key, value),
        ...this.#formerPrefixes(base, placement).map((prefix) => op.delete({ prefix })),
      )
      .else(op.get(this.#key));
    let doubt: unknown;
    for (let resends = 0; ; resends += 1) {
      try {
        const { succeeded, revision, results } = await transaction.commit(options);
        if (succeeded) return { isWritten: true, revision, present: undefined };
        const [read] = results;
        const present = read !== undefined && "kvs" in read ? read.kvs[0] : undefined;
        const isOurs =
          value === undefined
            ? present === undefined
            : present?.version === next && present.text() === value;
        if (doubt !== undefined && !isOurs && (present?.version ?? 0) > next) break;
        const isWritten = doubt !== undefined && isOurs;
        return { isWritten, revision: present?.modRevision ?? revision, present };
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        if (doubt === undefined && !error.isOutcomeUnknown) throw error;
        doubt = error;
        if (resends === maxResends || options.signal?.aborted === true) break;
        await sleep(this.client.runtime.timers, resendMillis, options.signal);
      }
    }
    throw new PlacementChangeUnknownError(doubt);
  }

  /**
   * Copies the records of sent windows from shard set 0, which all instances formed before
   * the first placement, to each new set. The new sets continue from there, and it shows a new
   * instance that others have state.
   *
   * @returns The condition that the same replicas are still in sync.
   */
  async #inherit(
    placement: Placement,
    options: CallOptions,
  ): Promise<ReturnType<typeof compare.modRevision>> {
    const from = shardSetPrefix(this.prefix, 0);
    const { kvs: all } = await this.client.range({ prefix: from }, options);
    checkHeirs(placement, all);
    const kvs = all.filter((kv) => kv.keyText().startsWith(from + sentPart));
    for (const shardSet of new Set(placement.instances.map((instance) => instance.shardSet))) {
      const to = shardSetPrefix(this.prefix, shardSet);
      const copies = kvs.map((kv) => op.put(`${to}${kv.keyText().slice(from.length)}`, kv.value));
      await this.client
        .txn()
        .if(compare.version(this.#key, "==", 0))
        .then(...copies)
        .commit(options);
    }
    const key = from + inSyncPart;
    return compare.modRevision(key, "==", all.find((kv) => kv.keyText() === key)?.modRevision ?? 0);
  }

  /** The key prefixes of the shard sets that a change removes. */
  #formerPrefixes(base: KeyValue | undefined, placement: Placement | undefined): readonly string[] {
    if (placement === undefined) return [`${this.prefix}shard-sets/`];
    const setsOf = ({ instances }: Placement): Set<number> =>
      new Set(instances.map(({ shardSet }) => shardSet));
    const after = setsOf(placement);
    const before = base === undefined ? [] : [...setsOf(decodePlacement(base.text()))];
    return before
      .filter((shardSet) => !after.has(shardSet))
      .map((shardSet) => shardSetPrefix(this.prefix, shardSet));
  }
}

function isSamePair(one: KeyValue, other: KeyValue): boolean {
  return one.modRevision === other.modRevision && Buffer.compare(one.value, other.value) === 0;
}
