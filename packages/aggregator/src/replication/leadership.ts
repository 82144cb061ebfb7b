/**
 * All that a replica does while it leads: it orders requests, closes windows, replicates, and
 * sends.
 */
import { type Client, EtcdError } from "@quorate/client";
import { type Logger, nextTurn, sleep, within } from "@quorate/platform";
import { passThroughWindow, progressId } from "../model/flush.ts";
import { nextTick } from "../model/next-tick.ts";
import { requestMillis, tickMillis } from "../model/times.ts";
import { Closer, type CloserDependencies, type CloserOptions } from "../pipeline/closer.ts";
import type { Log } from "../pipeline/log.ts";
import type { Senders } from "../pipeline/senders.ts";
import { Sequencer, type SequencerDependencies } from "../pipeline/sequencer.ts";
import type { PassThroughDelays } from "../remote-write/pass-through/pass-through-feed.ts";
import type { Config } from "../storage/entry.ts";
import type { Candidacy } from "./candidacy.ts";
import { Delivery, type ResultReceiver } from "./delivery.ts";
import { Handover } from "./handover.ts";
import type { InSyncSet, SetKeys } from "./in-sync.ts";
import { Inheritance } from "./inheritance.ts";
import { Leader } from "./leader.ts";
import type { Peers } from "./peers.ts";
import type { StoreWatch } from "./store-watch.ts";
import { storedName } from "./progress.ts";

export interface LeadershipOptions extends CloserOptions, PassThroughDelays {
  /** The prefix of all the aggregator's keys. */
  readonly prefix: string;
}

export interface LeadershipDependencies extends Pick<
  SequencerDependencies,
  "taps" | "hasCurrentRules"
> {
  readonly client: Client;
  readonly logger: Logger;
  readonly log: Log;
  readonly senders: Senders;
  readonly peers: Peers;
  readonly watch: StoreWatch;
  /** The value of `LeaderDependencies.resumedTerm`. */
  readonly resumedTerm?: number | undefined;
  /** The receivers of results; at least one. */
  readonly receivers: readonly ResultReceiver[];
  /**
   * The present rules, and the last placement in which this instance has the leader's shard set.
   */
  config(): Config;
  watermark: CloserDependencies["watermark"];
}

/** How a term begins. */
export interface Succession {
  /** What this replica has written to begin the term. */
  readonly set: InSyncSet;
  /** The leader of the term before, if there was one. */
  readonly previous: string | undefined;
}

/** The part of a shard set that is in the store. */
export interface Membership {
  readonly keys: SetKeys;
  readonly candidacy: Candidacy;
}

/** How long a resigning leader waits for in-flight requests to receivers. */
const drainMillis = 1_000;
/** For this long after an overload, lagging senders are not reported as late. */
const overloadMillis = 30_000;
// `quoratectl doctor` looks for the words "more slowly".
const overloaded = "the aggregator takes samples more slowly than senders offer them";

export class Leadership {
  readonly leader: Leader;
  readonly closer: Closer;
  readonly #sequencer: Sequencer;
  readonly #options: LeadershipOptions;
  readonly #dependencies: LeadershipDependencies;
  readonly #membership: Membership | undefined;
  #delivery: Delivery | undefined;
  #state: "starting" | "leading" | "resigning" = "starting";

  /**
   * @param membership - Undefined for an instance that the placement does not list. It ingests, and
   *   sends nothing.
   */
  constructor(
    options: LeadershipOptions,
    { set, previous }: Succession,
    membership: Membership | undefined,
    dependencies: LeadershipDependencies,
  ) {
    const { client, senders } = dependencies;
    const { timers, tracer } = client.runtime;
    this.#options = options;
    this.#membership = membership;
    this.#dependencies = dependencies;
    senders.lead(dependencies.log.state);
    const problem = (): string | undefined =>
      this.#state === "resigning" ? "the leader resigns" : this.#sequencer.problem();
    const term = (this.leader = new Leader(set, previous, {
      ...dependencies,
      timers,
      keys: membership?.keys,
    }));
    this.#sequencer = new Sequencer(options, { ...dependencies, term, timers });
    this.closer = new Closer(options, { ...dependencies, term, timers, tracer, problem });
  }

  /** Ingests requests; undefined at the start and at the end of the term. */
  get sequencer(): Sequencer | undefined {
    return this.#state === "leading" && !this.leader.signal.aborted ? this.#sequencer : undefined;
  }

  /** Why windows wait beyond the lateness; undefined if they do not. */
  get waitsFor(): string | undefined {
    const { reason } = this.closer;
    return this.#sequencer.problem() ?? (reason && this.isOverloaded ? overloaded : reason);
  }

  /** Whether an entrance has recently been slower than its senders. */
  get isOverloaded(): boolean {
    return this.#dependencies.senders.watermarks.overloadedAgoMillis < overloadMillis;
  }

  /** The freshness of the receivers' data; undefined unless this leader sends. */
  get freshness(): Delivery["freshness"] | undefined {
    return this.#delivery?.freshness;
  }

  /** Leads until the term ends. The log must be idle. */
  async run(): Promise<void> {
    const { leader } = this;
    const guard = (task: Promise<void>): Promise<void> =>
      task.catch((error: unknown) => {
        // Any other error is a bug, and ends the process.
        if (!leader.signal.aborted) throw error;
      });
    await Promise.all([guard(leader.run()), guard(this.#work(guard))]);
  }

  /**
   * Appends the present rules and placement. The caller must call it after each change of those.
   */
  configure(): void {
    if (this.leader.signal.aborted) return;
    this.leader.append({ kind: "config", config: this.#dependencies.config() });
  }

  /**
   * Asks a follower that is in sync to begin the next term, once it has all of this leader's
   * pending entries.
   *
   * @param options - `isLeaving`: this replica will not follow, and so leaves the in-sync set.
   * @returns False if there is none.
   * @throws The store's error; this replica then remains the leader.
   */
  async resign({ isLeaving = false }: { readonly isLeaving?: boolean } = {}): Promise<boolean> {
    const { leader } = this;
    const { timers } = this.#dependencies.client.runtime;
    const { watch } = this.#dependencies;
    const keys = this.#membership?.keys;
    if (keys === undefined || leader.successor === undefined || watch.isAway) return false;
    if (this.#state !== "leading") return this.#state === "resigning";
    this.#state = "resigning";
    using paused = this.#delivery?.pause();
    try {
      await within(timers, drainMillis, paused?.idle ?? Promise.resolve(), leader.signal);
      const hasDisk = this.#dependencies.log.diskProblem === undefined;
      if (hasDisk) await within(timers, requestMillis, leader.committed("synced"));
      for (let ticks = 0; ticks < requestMillis / tickMillis && !leader.signal.aborted; ticks++) {
        const { stored } = keys;
        const { successor } = leader;
        if (stored === undefined || successor === undefined) return false;
        // A successor whose key does not name its log yet would count as dead, and lose the term
        // again.
        const url = keys.candidates.find(({ replica }) => replica === successor)?.url;
        if (url === undefined) {
          await sleep(timers, tickMillis, leader.signal);
          continue;
        }
        const members = stored.members.filter((each) => !isLeaving || each !== stored.leader);
        const offer = { term: leader.term + 1, leader: successor, url, members, isOffered: true };
        await keys.write(offer, this.#dependencies.client.closed);
      }
    } catch (error) {
      if (!leader.signal.aborted) throw error;
    } finally {
      this.#state = "leading";
    }
    return leader.signal.aborted;
  }

  async #work(guard: (task: Promise<void>) => Promise<void>): Promise<void> {
    const { log, senders } = this.#dependencies;
    const { state } = log;
    const { leader, closer } = this;
    const membership = this.#membership;
    const origin = { isFirst: log.term === 0, shardSet: state.shardSet };
    const isUpgraded = origin.isFirst && !log.isEmpty;
    this.configure();
    await closer.finish();
    if (membership !== undefined) await this.#continueFrom(membership.keys, origin);
    this.#state = "leading";
    const tasks = [closer.run(), this.#queueLastSamples()];
    if (membership !== undefined) {
      const { prefix, latenessMillis } = this.#options;
      const parts = { ...this.#dependencies, term: leader, keys: membership.keys };
      // Senders may have delivered to the earlier leader first, so it can be ahead by up to the
      // lateness.
      const repeatedUntilMillis = isUpgraded ? senders.clock.wallMillis() + latenessMillis : 0;
      this.#delivery = new Delivery(
        { ...this.#options, repeatedUntilMillis },
        {
          ...parts,
          handover: new Handover(prefix, parts),
          passThroughProgress: () => closer.passThroughProgress,
          waitGateMillis: () => this.#sequencer.waitGateMillis,
        },
      );
      const inheritance = new Inheritance(prefix, parts);
      tasks.push(this.#delivery.run(), inheritance.run(leader.signal), this.#watch(membership));
    }
    await Promise.all(tasks.map(guard));
  }

  async #queueLastSamples(): Promise<void> {
    const { timers } = this.#dependencies.client.runtime;
    while (await nextTick(timers, this.leader.signal))
      while (this.sequencer?.queueLastSamples() === true) await nextTurn(timers);
  }

  /** Adopts the receivers' progress from the store, where this log does not record it. */
  async #continueFrom(
    keys: SetKeys,
    origin: { readonly isFirst: boolean; readonly shardSet: number | undefined },
  ): Promise<void> {
    const { log, receivers, senders } = this.#dependencies;
    const { state, queue } = log;
    const advance = (receiver: string, windowMillis: number, endMillis: number): void => {
      if (endMillis > (state.sent.get(progressId(windowMillis, receiver)) ?? 0))
        this.leader.append({ kind: "sent", receiver, windowMillis, endMillis });
    };
    for (const [id, endMillis] of keys.sent) {
      const windowMillis = Number.parseInt(id, 10);
      // For pass-through samples the store has only a time before which all were sent, whereas the
      // log is exact.
      if (!(endMillis > 0 && (windowMillis > 0 || (windowMillis === 0 && origin.isFirst))))
        continue;
      // New totals must not begin in a window that receivers have already.
      if (windowMillis > 0) await this.closer.close({ windowMillis, endMillis });
      const stored = storedName(id.slice(id.indexOf("/") + 1));
      const receiver = receivers.find(({ name }) => storedName(name) === stored);
      advance(receiver?.name ?? stored, windowMillis, endMillis);
    }
    // After the first placement, all shard sets have the pass-through samples, and only one may
    // send them.
    const isSplit = origin.shardSet === 0 && state.shardSet !== 0;
    if (isSplit && !state.ownership.passesThrough(senders.clock.wallMillis()))
      for (const { name } of receivers)
        advance(name, passThroughWindow, queue.lastEndMillis(passThroughWindow));
  }

  /** Resigns if the disk fails, and keeps this instance's key the oldest. */
  async #watch({ keys, candidacy }: Membership): Promise<void> {
    const { client, log } = this.#dependencies;
    const { signal } = this.leader;
    do {
      const revision = candidacy.own?.createRevision ?? 0;
      const older = keys.candidates.filter(({ createRevision }) => createRevision < revision);
      try {
        if (log.diskProblem !== undefined) await this.resign();
        // Tools treat the owner of the oldest key as the leader.
        if (older.length > 0) await keys.delete(older, signal);
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
      }
    } while (await nextTick(client.runtime.timers, signal));
  }
}
