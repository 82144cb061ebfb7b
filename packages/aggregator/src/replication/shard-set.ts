/**
 * One replica's role in its shard set: it follows the leader, and begins a term when `election.ts`
 * says so.
 *
 * No term begins without the store. But a leader that restarts while the store is unavailable
 * resumes its own term, and commits nothing unless all members still follow it.
 */
import { EtcdError } from "@quorate/client";
import { messageOf, onAbort, sleep, within } from "@quorate/platform";
import type { SeriesBatch } from "@quorate/samples";
import { type Action, type ElectionView, idOf, nextAction, othersOf } from "../decide/election.ts";
import { passThroughWindow } from "../model/flush.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import type { Receipt, RoutedPart } from "../model/routed-part.ts";
import { requestMillis, tickMillis } from "../model/times.ts";
import { Candidacy, type CandidacyOptions } from "./candidacy.ts";
import { tooOld } from "./door.ts";
import { Follower } from "./follower.ts";
import { type InSyncSet, SetKeys, type SetKeysOptions } from "./in-sync.ts";
import {
  Leadership,
  type LeadershipDependencies,
  type LeadershipOptions,
  type Succession,
} from "./leadership.ts";

export interface ShardSetOptions extends LeadershipOptions, CandidacyOptions, SetKeysOptions {
  /**
   * The ids in this shard set if the placement has just been created, so that they come from set 0;
   * else none.
   */
  readonly ids: readonly string[];
  /**
   * The in-sync set of the shard set that this instance has just left, in case its keys are gone.
   */
  readonly formerSet: InSyncSet | undefined;
}

/** The pause before a request looks for the leader again. */
const resendMillis = 50;

export class ShardSet {
  readonly keys: SetKeys;
  readonly candidacy: Candidacy;
  /** Defined while this replica leads. */
  leadership: Leadership | undefined;
  /**
   * When this instance last began a term without the state of the earlier ones, in Unix
   * milliseconds.
   */
  lostStateMillis: number | undefined;
  readonly #options: ShardSetOptions;
  readonly #dependencies: LeadershipDependencies;
  readonly #closed = new AbortController();
  readonly #left = new AbortController();
  readonly #done: Promise<unknown>;
  #follower: Follower | undefined;
  #changed = Promise.withResolvers<void>();
  /**
   * The monotonic times at which the known term began, and at which a replica with a state was last
   * seen.
   */
  #termMillis: number;
  #heldMillis: number;
  /** The monotonic time at which the store was last silent. */
  #silentMillis = -Infinity;
  readonly #startedMillis: number;
  /**
   * Whether this process is known to have all committed entries of the terms that its log has led.
   */
  #hasClaimed = false;
  /** Why this replica does not begin a term although nobody leads. */
  #obstacle: string | undefined;
  /** When this replica last led or followed, on the monotonic clock. */
  #ledMillis: number;

  constructor(options: ShardSetOptions, dependencies: LeadershipDependencies) {
    const { client, log } = dependencies;
    this.#options = options;
    this.#dependencies = dependencies;
    const keys = (this.keys = new SetKeys(options, client, this.#left.signal));
    this.candidacy = new Candidacy(options, { ...dependencies, keys, replica: () => log.replica });
    this.#startedMillis = client.runtime.clock.monotonicMillis();
    this.#termMillis = this.#heldMillis = this.#ledMillis = this.#startedMillis;
    keys.onChange = () => {
      this.leadership?.leader.checkSet();
      this.#changed.resolve();
    };
    this.#done = Promise.all([this.#run(), this.#stand()]);
  }

  get isLeading(): boolean {
    return this.leadership?.leader.signal.aborted === false;
  }

  /** Whether this replica is in sync, and leads or gets the leader's entries. */
  get isReady(): boolean {
    if (this.leadership !== undefined) return this.leadership.sequencer !== undefined;
    return this.#isMember && this.isFollowing;
  }

  get isFollowing(): boolean {
    return this.#follower?.isFollowing === true;
  }

  /** Whether this replica waits for others that may never come, because its state is outdated. */
  get isStranded(): boolean {
    return this.#obstacle !== undefined && !this.#dependencies.log.isEmpty;
  }

  /** Why this replica neither leads nor follows, if that is known. */
  get problem(): string | undefined {
    return this.leadership === undefined ? (this.#obstacle ?? this.#follower?.problem) : undefined;
  }

  get #isMember(): boolean {
    return this.keys.latest?.members.includes(this.#dependencies.log.replica) === true;
  }

  /**
   * Passes a part to the leader. If there is no leader, waits for the next one.
   *
   * @param batch - The part's samples, if this process has just read them.
   * @throws NotReadyError if the sender should retry.
   */
  async submit(part: () => RoutedPart, waitMillis: number, batch?: SeriesBatch): Promise<Receipt> {
    const { clock, timers } = this.#dependencies.client.runtime;
    const endMillis = clock.monotonicMillis() + waitMillis;
    // A leader that this replica cannot reach waits for it only briefly, so the sender must retry
    // elsewhere in time. The limit counts from the loss of the leader, since a load balancer may
    // send the sender here repeatedly.
    const hasLeader = this.isFollowing || this.leadership !== undefined;
    const releaseMillis = hasLeader ? endMillis : this.#ledMillis + requestMillis;
    for (let read = batch; ; read = undefined) {
      const next = part();
      const lastMillis = next.samples?.canRepeat === false ? endMillis : releaseMillis;
      try {
        const sequencer = this.leadership?.sequencer;
        if (sequencer !== undefined) return await sequencer.write(next, read);
        return await this.#forward(next, endMillis - clock.monotonicMillis());
      } catch (error) {
        const mayWait = error instanceof NotReadyError && !error.isFinal && next.via === undefined;
        const hasTime = clock.monotonicMillis() + resendMillis < lastMillis;
        if (!mayWait || !hasTime || !(await sleep(timers, resendMillis, this.#closed.signal)))
          throw error;
      }
    }
  }

  /** Sends a heartbeat to the leader, if that is another replica. */
  notify(part: RoutedPart): void {
    this.#follower?.link.send({ ...part, via: this.#options.id }).catch(() => undefined);
  }

  /**
   * Notes that a replica runs, though it may not reach the store. If it is in sync, its state is
   * not lost.
   */
  hear(replica: string): void {
    if (this.keys.latest?.members.includes(replica) === true)
      this.#heldMillis = this.#dependencies.client.runtime.clock.monotonicMillis();
  }

  /** Leaves the shard set. @param resigns - Whether a leader first hands over to a follower. */
  async close(resigns: boolean): Promise<void> {
    this.#closed.abort();
    if (resigns) await this.leadership?.resign({ isLeaving: true }).catch(() => undefined);
    this.leadership?.leader.end();
    this.#left.abort();
    await this.#done;
  }

  async #forward(part: RoutedPart, leftMillis: number): Promise<Receipt> {
    const { client } = this.#dependencies;
    const follower = this.#follower;
    if (follower === undefined || part.via !== undefined || this.#obstacle !== undefined) {
      const problem = this.#obstacle ?? "the shard set has no leader just now";
      throw new NotReadyError(problem, { isFinal: this.#obstacle !== undefined });
    }
    const sent = follower.link.send({ ...part, via: this.#options.id });
    const response = await within(client.runtime.timers, Math.min(leftMillis, requestMillis), sent);
    if (response === undefined)
      throw new NotReadyError("the leader does not respond", { isFinal: false });
    if ("error" in response) throw new NotReadyError(response.error, response);
    return { ...response, isLeading: false };
  }

  /** Takes part in the election, once the store has confirmed that this instance belongs here. */
  async #stand(): Promise<void> {
    const { signal } = this.#left;
    const left = new Promise<void>((resolve) => onAbort(signal, resolve));
    await Promise.race([this.#dependencies.watch.read, left]);
    if (!signal.aborted) await this.candidacy.run(signal);
  }

  async #run(): Promise<void> {
    const { client, log, logger, watch } = this.#dependencies;
    const { clock, timers } = client.runtime;
    const { signal } = this.#closed;
    let term: number | undefined;
    while (!signal.aborted) {
      this.#changed = Promise.withResolvers<void>();
      const { latest: known } = this.keys;
      if (watch.isSilent) this.#silentMillis = clock.monotonicMillis();
      if (this.isFollowing) this.#ledMillis = clock.monotonicMillis();
      if (known?.term !== term) {
        term = known?.term;
        this.#termMillis = clock.monotonicMillis();
        await this.#follow(known);
      }
      const set = await this.#tryClaim().catch((error: unknown) => {
        const reason = messageOf(error);
        if (!(error instanceof EtcdError) && reason !== this.#obstacle && !signal.aborted)
          logger.warn("Cannot get the state", { reason: (this.#obstacle = reason) });
        return undefined;
      });
      if (set === undefined) {
        if (watch.isAway && !signal.aborted && (await this.#resume())) continue;
        await within(timers, tickMillis, this.#changed.promise, signal);
        continue;
      }
      await this.#follow(undefined);
      while (!log.isIdle) await log.idle();
      if (!signal.aborted) await this.#lead({ set, previous: known?.leader });
      term = undefined;
      this.#ledMillis = clock.monotonicMillis();
    }
    await this.#follow(undefined);
  }

  async #follow(set: InSyncSet | undefined): Promise<void> {
    const { client, log } = this.#dependencies;
    const { id, url, shardSet } = this.#options;
    const former = this.#follower;
    this.#follower = undefined;
    await former?.close();
    if (set === undefined || set.isOffered === true || set.leader === log.replica) return;
    if (idOf(set.leader) === id && set.url === url) return;
    this.#follower = new Follower(set, shardSet, {
      ...this.#dependencies,
      timers: client.runtime.timers,
    });
  }

  /**
   * Leads again after a restart, until a term can be begun in the store.
   * @returns False if this replica did not lead.
   */
  async #resume(): Promise<boolean> {
    const { client, log, watch } = this.#dependencies;
    const { kept, latest } = this.keys;
    if (kept?.leader !== log.replica || kept.isOffered === true || kept.term !== latest?.term)
      return false;
    if (log.term < kept.term || !log.isIdle || log.diskProblem !== undefined) return false;
    // The half term distinguishes these entries from those lost in a power cut, and from those of
    // any other term.
    const led = this.#lead({ set: kept, previous: undefined }, this.#nextTerm() + 0.5);
    const leader = this.leadership?.leader;
    while (leader !== undefined && (await sleep(client.runtime.timers, tickMillis, leader.signal)))
      if (!watch.isSilent && this.candidacy.own !== undefined) leader.end();
    this.#hasClaimed ||= leader?.hasCommitted === true;
    await led;
    return true;
  }

  async #lead(succession: Succession, resumedTerm?: number): Promise<void> {
    const { logger } = this.#dependencies;
    const { prefix } = this.keys;
    const leadership = new Leadership(this.#options, succession, this, {
      ...this.#dependencies,
      resumedTerm,
    });
    this.leadership = leadership;
    leadership.leader.checkSet();
    logger.info("Leading", { prefix, fencingToken: succession.set.term });
    await leadership.run();
    this.leadership = undefined;
    logger.info("Following", { prefix });
  }

  /** Begins a term if this replica may. @throws The store's error, or that of the disk. */
  async #tryClaim(): Promise<InSyncSet | undefined> {
    const { log, watch } = this.#dependencies;
    if (this.candidacy.own === undefined || watch.isAway || log.diskProblem !== undefined)
      return undefined;
    if (this.keys.known !== undefined) return await this.#carryOut(nextAction(this.#view()));
    // An instance without a log would go on sending beside the first leader that has one.
    const old = this.keys.candidates.find(({ replica }) => replica === undefined);
    if (old !== undefined) throw new Error(tooOld(old.id));
    const past = await this.#readPast();
    return await this.#carryOut(nextAction({ ...this.#view(), past }));
  }

  #view(): ElectionView {
    const { client, log } = this.#dependencies;
    const { shardSet, ttlSeconds } = this.#options;
    const { known: set, candidates } = this.keys;
    const { replica, isEmpty, isIdle } = log;
    const nowMillis = client.runtime.clock.monotonicMillis();
    const running = candidates.flatMap((each) => each.replica ?? []);
    if (othersOf({ replica, set, running }).length > 0) {
      this.#heldMillis = nowMillis;
      this.#obstacle = undefined;
    }
    const silentMillis = nowMillis - (this.#follower?.heardMillis ?? this.#termMillis);
    // A live leader may have lost its key in an outage of the store that ended before this process
    // began.
    const storeMillis = Math.max(
      this.#silentMillis,
      this.isFollowing ? this.#startedMillis : -Infinity,
    );
    const from = log.state.shardSet;
    const origin = from === undefined ? "unplaced" : from === shardSet ? "own" : "other";
    return {
      replica,
      set,
      running,
      isLeaderLost: silentMillis >= ttlSeconds * 1_000 || this.#follower?.isGone === true,
      wasStoreSilent: nowMillis - storeMillis < ttlSeconds * 1_000,
      aloneMillis: nowMillis - this.#heldMillis,
      hasClaimed: this.#hasClaimed,
      log: {
        origin: isEmpty ? "empty" : origin,
        isEarlier: log.term === 0 && !isEmpty,
        isIdle,
        isBehind: this.#isBehind(),
      },
    };
  }

  /** @throws The store's error. */
  async #readPast(): Promise<ElectionView["past"]> {
    const { replica, state } = this.#dependencies.log;
    const { id, shardSet, ids, formerSet } = this.#options;
    const read = (): ReturnType<SetKeys["read"]> =>
      this.keys.read(state.shardSet ?? 0, this.#closed.signal);
    const members =
      state.shardSet === shardSet ? undefined : ((await read()) ?? formerSet)?.members;
    const hasHeir = members?.some((each) => idOf(each) !== id && ids.includes(idOf(each))) === true;
    return {
      wasInSync: members?.includes(replica) ?? true,
      hasHeir: hasHeir || this.keys.sent.size > 0,
    };
  }

  async #carryOut(action: Action): Promise<InSyncSet | undefined> {
    const { client, log, logger } = this.#dependencies;
    const { known, candidates, sent } = this.keys;
    switch (action.kind) {
      case "wait":
        if (action.obstacle !== undefined && action.obstacle !== this.#obstacle)
          logger.info("Waiting for the state of another replica", { reason: action.obstacle });
        return void (this.#obstacle = action.obstacle ?? this.#obstacle);
      case "claim": {
        const set = await this.#claim(action.followers);
        if (set !== undefined && known?.former?.includes(log.replica) === true)
          logger.warn("Taking over from replicas that have lost their state", {
            outcome: "any samples that they acknowledged without this replica are lost",
          });
        if (set === undefined || !action.isEmpty || (!known && sent.size === 0)) return set;
        this.lostStateMillis = client.runtime.clock.wallMillis();
        logger.warn("No replica that was in sync has the state of the shard set", {
          outcome: "its open windows and unsent samples are lost, and totals restart from 0",
        });
        return set;
      }
      case "offer": {
        const { successor: leader } = action;
        const url = candidates.find(({ replica }) => replica === leader)?.url;
        if (known === undefined || url === undefined) return undefined;
        const offer = { ...known, term: known.term + 1, leader, url, isOffered: true };
        return void (await this.keys.write(offer, this.#closed.signal));
      }
      case "clear":
        await this.#follow(undefined);
        await log.replace();
        return void (await this.#follow(known));
    }
  }

  /**
   * Whether receivers have results of a window that this state has not closed, as with an old copy
   * of a disk.
   */
  #isBehind(): boolean {
    const closed = new Map(this.#dependencies.log.state.aggregation.closed);
    return [...this.keys.sent].some(([id, endMillis]) => {
      const windowMillis = Number.parseInt(id, 10);
      return (
        windowMillis !== passThroughWindow && (closed.get(windowMillis) ?? Infinity) < endMillis
      );
    });
  }

  #nextTerm(): number {
    const { log, senders } = this.#dependencies;
    const last = Math.max(this.keys.known?.term ?? 0, log.term);
    return Math.floor(Math.max(last + 1, senders.clock.wallMillis()));
  }

  async #claim(followers: readonly string[]): Promise<InSyncSet | undefined> {
    const { log } = this.#dependencies;
    const term = this.#nextTerm();
    const members = [log.replica, ...followers.toSorted()];
    const set = { term, leader: log.replica, url: this.#options.url, members };
    this.#hasClaimed = true;
    if (!(await this.keys.write(set, this.#closed.signal))) return undefined;
    this.#obstacle = undefined;
    return set;
  }
}
