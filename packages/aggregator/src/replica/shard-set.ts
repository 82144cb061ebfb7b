/**
 * Lets one of several replicas send the results.
 *
 * All of them aggregate the same samples and put the results of each closed window in their queue.
 * The leader sends a window, records in the store that it has arrived, and only then sends the next
 * one of that length. The others drop from their queues what is recorded:
 *
 * ```text
 * leader A      12:01 sent   12:01 recorded   12:02 sent   dies
 * replica B     queue: 12:01 12:02            queue: 12:02          leads: sends 12:02 again
 * ```
 *
 * Each receiver has its own progress: one that is down does not hold back the others.
 *
 * The receiver gets 12:02 twice, with the same series, times and values, and takes it once. A leader
 * that is suspended and wakes up after B has taken over can do no more harm than that: it sends what
 * B has sent, and the store refuses its record.
 */
import { EtcdError, type Client } from "@quorate/client";
import { Election, openSession, type Leadership } from "@quorate/recipes";
import { type Clock, type Logger, messageOf, nextTurn, redactUrl, sleep } from "@quorate/platform";
import { inSpan } from "@quorate/platform/tracing";
import type { FlushQueue } from "../storage/flush-queue.ts";
import {
  passThroughWindow,
  type Flush,
  type FlushWindow,
  type PassThroughProgress,
} from "../model/flush.ts";
import {
  type PassThroughDelays,
  PassThroughFeed,
} from "../remote-write/pass-through/pass-through-feed.ts";
import { DuplicateIds } from "./duplicate-ids.ts";
import { Progress, progressId, type ProgressId } from "./progress.ts";

/** What a {@link ShardSet} works with. */
export interface ShardSetDependencies {
  readonly client: Client;
  /** Its wall time makes no steps. */
  readonly clock: Clock;
  readonly queue: FlushQueue;
  readonly logger: Logger;
  /**
   * The lengths of all windows that may have results, each with the end up to which all results are
   * in the queue or were dropped from it.
   */
  windows(): readonly (readonly [windowMillis: number, finishedMillis: number])[];
  /** How far the samples are that are passed on as they came. */
  passThroughProgress(): PassThroughProgress;
  /** Other shard sets whose last windows have to arrive before ours, with where their keys are. */
  formerOwners(
    windowMillis: number,
  ): readonly { readonly prefix: string; readonly cutoverMillis: number }[];
  /** Whether a sender is of a kind that reorders requests. */
  readonly expectsDisorder?: (() => boolean) | undefined;
  /** At least one. */
  readonly receivers: readonly ResultReceiver[];
}

/** How far a leader is with passing samples on to one receiver. */
interface PassThroughSending {
  readonly feed: PassThroughFeed;
  /** Flushes that end by then may have been sent by the leader before. */
  readonly repeatedUntilMillis: number;
  /** Taken from the feed, and not sent yet. */
  readonly rounds: Flush[];
  /** Recorded once all of it is sent. */
  goal: PassThroughProgress;
}

/** Takes results. */
export interface ResultReceiver {
  /** The same for all replicas, which go on from where it is. */
  readonly name: string;
  /**
   * Resolves when everything was taken; rejects only when the signal aborts.
   *
   * @param options - `isRepeated`: it may have a part of the flush from another leader.
   */
  send(
    flush: Flush,
    signal: AbortSignal,
    options: { readonly isRepeated: boolean },
  ): Promise<unknown>;
}

/** Options of {@link ShardSet}. */
export interface ShardSetOptions extends PassThroughDelays {
  /** Begins its keys in the store, such as `quorate-aggregator/shard-sets/0/`. */
  readonly prefix: string;
  /** Of this instance. */
  readonly id: string;
  /** What others see of the leader: its id and where it listens. */
  readonly self: string;
  /** How long the store waits for a leader that is silent. */
  readonly ttlSeconds: number;
}

/** How long a new replica waits for one that knows what came before. */
const predecessorMillis = 60_000;
/** How long after a change of shards their former owner is waited for. */
const formerOwnerMillis = 300_000;
/** Pause after a failure, and between two looks into an empty queue. */
const pauseMillis = 250;
/** Between two looks for other instances with the same id. */
const duplicateIdsMillis = 3_000;
/** How often a failure that lasts is logged. */
const repeatLogMillis = 60_000;

/** See the head of the file. */
export class ShardSet {
  readonly election: Election;
  readonly duplicateIds: DuplicateIds;
  readonly #options: ShardSetOptions;
  readonly #dependencies: ShardSetDependencies;
  readonly #progress: Progress;
  readonly #closed = new AbortController();
  /** Changes of shards whose former owners have sent their last windows. */
  readonly #awaited = new Set<string>();
  /** Of our last candidacy. */
  #lease: bigint | undefined;
  #leadership: Leadership | undefined;
  /** The ends of the last windows that have arrived, as far as we know. */
  #sent: ReadonlyMap<ProgressId, number> = new Map();
  #tasks: readonly Promise<void>[] = [];

  constructor(options: ShardSetOptions, dependencies: ShardSetDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#progress = new Progress(dependencies.client, options.prefix);
    this.election = new Election(dependencies.client, `${options.prefix}leader`);
    const prefix = `${this.election.name}/`;
    this.duplicateIds = new DuplicateIds(
      { ...options, prefix },
      dependencies.client,
      dependencies.logger,
    );
  }

  /** See {@link ShardSetOptions.prefix}. */
  get prefix(): string {
    return this.#options.prefix;
  }

  get isLeading(): boolean {
    return this.#leadership?.isHeld() === true;
  }

  /** Grows from leader to leader; undefined while we follow. */
  get fencingToken(): number | undefined {
    return this.isLeading ? this.#leadership?.token : undefined;
  }

  /** The end of the last window of a length that all receivers have, as far as we know. */
  sentMillis(windowMillis: number): number | undefined {
    const { receivers } = this.#dependencies;
    const ends = receivers.map(({ name }) => this.#sent.get(progressId(windowMillis, name)) ?? 0);
    return Math.min(...ends) || undefined;
  }

  /**
   * Finds the instance that a new replica gets its state from: the leader. If there was one and
   * nobody else leads now, waits for the next, since every other replica knows more than an empty one.
   *
   * @param hasOwn - Whether this one has a state that will do. Then it waits for no next leader.
   * @returns What it shows of itself; undefined if there is none for a minute.
   * @throws The store's error.
   */
  async predecessor(hasOwn: boolean): Promise<string | undefined> {
    const { client, logger } = this.#dependencies;
    const { clock } = client.runtime;
    const { signal } = this.#closed;
    const beganMillis = clock.monotonicMillis();
    for (let isWaiting = false; ; isWaiting = true) {
      const leader = (await this.election.leader({ signal }))?.value.text();
      // It may have been this one, before it lost its disk.
      if (leader !== undefined && leader !== this.#options.self) return leader;
      if (leader === undefined && hasOwn) return undefined;
      const { ends } = await this.#progress.read(signal);
      const waitedMillis = clock.monotonicMillis() - beganMillis;
      if (ends.size === 0 || waitedMillis > predecessorMillis) return undefined;
      if (!isWaiting) logger.info("Waiting for the state of another replica");
      await sleep(client.runtime.timers, pauseMillis, signal);
    }
  }

  /** Becomes a candidate, and follows the leader. */
  start(): void {
    this.#tasks = [
      this.#keep(() => this.#campaign()),
      this.#keep(() => this.#follow()),
      this.#keep(() => this.#findDuplicateIds()),
    ];
  }

  /**
   * Gives the leadership to another candidate, if there is one.
   *
   * @throws The store's error if it could not be told.
   */
  async resign(): Promise<void> {
    const leadership = this.#leadership;
    // From now on nothing is sent: the next leader may be there before we hear that we are none.
    this.#leadership = undefined;
    try {
      await leadership?.resign();
    } catch (error) {
      this.#leadership ??= leadership;
      throw error;
    }
  }

  /** Gives up the leadership. A window that is being sent is left to the next leader. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.resign().catch(() => undefined);
    await Promise.all(this.#tasks);
  }

  /** Repeats a task, whatever happens to it, until this is closed. */
  async #keep(task: () => Promise<void>): Promise<void> {
    const { client, logger } = this.#dependencies;
    let logged = { reason: "", atMillis: -Infinity };
    while (!this.#closed.signal.aborted) {
      try {
        await task();
      } catch (error) {
        if (this.#closed.signal.aborted) return;
        const reason = messageOf(error);
        const atMillis = client.runtime.clock.monotonicMillis();
        if (reason !== logged.reason || atMillis - logged.atMillis >= repeatLogMillis) {
          logged = { reason, atMillis };
          const isUsual = error instanceof EtcdError;
          logger[isUsual ? "info" : "warn"]("Cannot take part in the election", { reason });
        }
      }
      await sleep(client.runtime.timers, pauseMillis, this.#closed.signal);
    }
  }

  async #campaign(): Promise<void> {
    const { client, logger } = this.#dependencies;
    const { self, ttlSeconds } = this.#options;
    const { signal } = this.#closed;
    await using session = await openSession(client, { ttlSeconds });
    this.#lease = session.leaseId;
    await using leadership = await this.election.campaign(session, self, { signal });
    // What the last leader has recorded, not what we have heard of it.
    const { ends } = await this.#progress.read(leadership.lost);
    await this.#note(ends);
    if (signal.aborted) return;
    this.#leadership = leadership;
    logger.info("Leading", { prefix: this.#options.prefix, fencingToken: leadership.token });
    try {
      await this.#sendAll(leadership);
    } finally {
      this.#leadership = undefined;
      logger.info("Following", { prefix: this.#options.prefix });
    }
  }

  /** Sends each receiver everything in its order, until the leadership is lost. */
  async #sendAll(leadership: Leadership): Promise<void> {
    const { client, windows, receivers } = this.#dependencies;
    const busy = new Map<ProgressId, Promise<void>>();
    const keepGoing = (id: ProgressId, send: () => Promise<void>): void => {
      if (busy.has(id)) return;
      const task = send().finally(() => busy.delete(id));
      busy.set(id, task);
      task.catch(() => undefined);
    };
    const sendings = receivers.map(
      (receiver) => [receiver, this.#beginPassThrough(receiver)] as const,
    );
    /** The leader before has recorded all windows that it sent, except for one of each length. */
    const continued = new Set<ProgressId>();
    while (leadership.isHeld()) {
      for (const [receiver, sending] of sendings) {
        const passThrough = progressId(passThroughWindow, receiver.name);
        keepGoing(passThrough, () => this.#sendPassThrough(leadership, receiver, sending));
        for (const [windowMillis, endMillis] of windows()) {
          const finished = { windowMillis, endMillis };
          keepGoing(progressId(windowMillis, receiver.name), () =>
            this.#sendNext(leadership, receiver, finished, continued),
          );
        }
      }
      await sleep(client.runtime.timers, pauseMillis, leadership.lost);
    }
    await Promise.allSettled(busy.values());
  }

  /**
   * Sends samples that are passed on, in the order in which they came. Other replicas got them sooner
   * or later. So what is recorded is up to which of the samples' own times all were sent, and the next
   * leader repeats the last seconds.
   */
  async #sendPassThrough(
    leadership: Leadership,
    receiver: ResultReceiver,
    sending: PassThroughSending,
  ): Promise<void> {
    const id = progressId(passThroughWindow, receiver.name);
    const { feed, rounds, repeatedUntilMillis } = sending;
    for (;;) {
      for (let [flush] = rounds; flush !== undefined; [flush] = rounds) {
        const isRepeated = flush.endMillis <= repeatedUntilMillis;
        if (!(await this.#send(leadership, receiver, flush, { isRepeated }))) return;
        rounds.shift();
      }
      const { untilMillis, lastEndMillis } = sending.goal;
      if (feed.hasReturned(lastEndMillis)) {
        const isNews = untilMillis > (this.#sent.get(id) ?? 0);
        if (isNews && !(await this.#advance(leadership, id, untilMillis))) return;
        sending.goal = this.#dependencies.passThroughProgress();
      }
      const next = await feed.next();
      if (next === undefined) return;
      for (const round of next) rounds.push(round);
    }
  }

  #beginPassThrough({ name }: ResultReceiver): PassThroughSending {
    const { client, queue, passThroughProgress, expectsDisorder } = this.#dependencies;
    const { clock } = this.#dependencies;
    const { timers } = client.runtime;
    const sentMillis = this.#sent.get(progressId(passThroughWindow, name));
    const nowMillis = Math.max(clock.wallMillis(), queue.lastEndMillis(passThroughWindow));
    const isFirst = sentMillis === undefined && !queue.has(passThroughWindow, 0);
    return {
      feed: new PassThroughFeed(this.#options, sentMillis ?? 0, {
        queue,
        clock,
        expectsDisorder,
        nextTurn: () => nextTurn(timers),
      }),
      // Senders may have delivered to that one first.
      repeatedUntilMillis: isFirst ? -Infinity : nowMillis + this.#options.latenessMillis,
      rounds: [],
      goal: passThroughProgress(),
    };
  }

  /** @param finished - The last window whose results are in the queue, if it has any. */
  async #sendNext(
    leadership: Leadership,
    receiver: ResultReceiver,
    finished: FlushWindow,
    continued: Set<ProgressId>,
  ): Promise<void> {
    const { queue } = this.#dependencies;
    const { windowMillis } = finished;
    const id = progressId(windowMillis, receiver.name);
    for (;;) {
      const sentMillis = this.#sent.get(id) ?? 0;
      const flush = await queue.next(windowMillis, sentMillis);
      // Windows without results are recorded before we wait for others: those may wait for them.
      const emptyMillis = (flush ?? finished).endMillis - (flush?.windowMillis ?? 0);
      if (emptyMillis > sentMillis && !(await this.#advance(leadership, id, emptyMillis))) return;
      const isRepeated = !continued.has(id);
      if (flush === undefined || !(await this.#send(leadership, receiver, flush, { isRepeated })))
        return;
      continued.add(id);
      if (!(await this.#advance(leadership, id, flush.endMillis))) return;
    }
  }

  /** @returns Whether everything was sent. If not, we lead no longer. */
  async #send(
    leadership: Leadership,
    receiver: ResultReceiver,
    flush: Flush,
    options: { readonly isRepeated: boolean },
  ): Promise<boolean> {
    await this.#awaitFormerOwners(leadership, progressId(flush.windowMillis, receiver.name), flush);
    if (this.#leadership !== leadership || !leadership.isHeld()) return false;
    const { windowMillis, endMillis, samples } = flush;
    const attributes = { receiver: redactUrl(receiver.name), windowMillis, endMillis, samples };
    await inSpan(this.#dependencies.client.runtime.tracer, "send window", attributes, () =>
      receiver.send(flush, leadership.lost, options),
    );
    return true;
  }

  /**
   * A receiver refuses samples that are older than the last of their series. So a shard set that has
   * given shards away sends its last windows first, if it is there to do it.
   */
  async #awaitFormerOwners(
    leadership: Leadership,
    id: ProgressId,
    { windowMillis, endMillis }: Flush,
  ): Promise<void> {
    const { client, clock, formerOwners } = this.#dependencies;
    for (const { prefix, cutoverMillis } of formerOwners(windowMillis)) {
      const change = `${prefix} ${cutoverMillis} ${id}`;
      if (endMillis <= cutoverMillis || this.#awaited.has(change)) continue;
      const progress = new Progress(client, prefix);
      while (clock.wallMillis() - cutoverMillis < formerOwnerMillis) {
        const { ends } = await progress.read(leadership.lost);
        if ((ends.get(id) ?? 0) >= cutoverMillis) break;
        await sleep(client.runtime.timers, pauseMillis, leadership.lost);
        if (!leadership.isHeld()) return;
      }
      this.#awaited.add(change);
    }
  }

  /**
   * Records what was sent. Tries again while the store is unavailable: the next window must not
   * overtake this one.
   *
   * @returns Whether we still lead.
   */
  async #advance(leadership: Leadership, id: ProgressId, endMillis: number): Promise<boolean> {
    while (this.#leadership === leadership && leadership.isHeld()) {
      try {
        if (!(await this.#progress.write(leadership, id, endMillis, leadership.lost))) return false;
        await this.#note(new Map([[id, endMillis]]));
        return true;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        await sleep(this.#dependencies.client.runtime.timers, pauseMillis, leadership.lost);
      }
    }
    return false;
  }

  async #findDuplicateIds(): Promise<void> {
    const { signal } = this.#closed;
    while (await sleep(this.#dependencies.client.runtime.timers, duplicateIdsMillis, signal)) {
      if (this.#lease !== undefined) await this.duplicateIds.look(this.#lease, signal);
    }
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closed;
    const { ends, revision } = await this.#progress.read(signal);
    await this.#note(ends);
    for await (const news of this.#progress.watch(revision, signal)) await this.#note(news);
  }

  /** Drops from the queue what all receivers have. */
  async #note(ends: ReadonlyMap<ProgressId, number>): Promise<void> {
    // What the watch tells may be older than what was read.
    const newest = [...ends].map(
      ([id, end]) => [id, Math.max(end, this.#sent.get(id) ?? 0)] as const,
    );
    this.#sent = new Map([...this.#sent, ...newest]);
    for (const windowMillis of new Set([...ends.keys()].map((id) => Number.parseInt(id, 10)))) {
      const sentMillis = this.sentMillis(windowMillis);
      if (sentMillis === undefined) continue;
      await this.#dependencies.queue.drop(windowMillis, sentMillis);
    }
  }
}
