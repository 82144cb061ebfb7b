/**
 * Lets one of several replicas send the results.
 *
 * All replicas aggregate the same samples and queue the results of each closed window. The leader sends
 * a window, records in the store (etcd or Quorate) that it has arrived, and only then sends the next.
 * Rules can have windows of different lengths, such as 1m and 5m; each length is sent and recorded
 * separately.
 *
 * ```text
 * leader A      12:01 sent   12:01 recorded   12:02 sent   dies
 * replica B     queue: 12:01 12:02            queue: 12:02          leads: sends 12:02 again
 * ```
 *
 * The receiver gets 12:02 twice, with the same series, times and values, and stores it once. If A was
 * only suspended and wakes up, it too only repeats a window, and the store rejects its progress record.
 *
 * Progress is recorded for each receiver, so one that is down does not hold back the others. A replica
 * drops a window from its queue once all receivers have it.
 */
import { EtcdError, type Client } from "@quorate/client";
import { Election, openSession, type Leadership } from "@quorate/recipes";
import {
  type Clock,
  type Logger,
  messageOf,
  nextTurn,
  redactUrl,
  sleep,
  parseFields,
} from "@quorate/platform";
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
import type { Handover } from "./handover.ts";
import type { Reconciler, Term } from "./reconciler.ts";
import { Progress, progressId, type ProgressId } from "./progress.ts";

export interface ShardSetDependencies {
  readonly client: Client;
  /** A clock whose wall time never jumps. */
  readonly clock: Clock;
  readonly queue: FlushQueue;
  readonly logger: Logger;
  /** Each window length in use, with the window end up to which all results have been queued. */
  windows(): readonly (readonly [windowMillis: number, finishedMillis: number])[];
  /** How far the queue of pass-through samples is complete. */
  passThroughProgress(): PassThroughProgress;
  /**
   * The shard sets that gave shards to this one, each with its key prefix. Their last windows must be
   * sent first.
   */
  formerOwners(
    windowMillis: number,
  ): readonly { readonly prefix: string; readonly cutoverMillis: number }[];
  /** Whether a sender that reorders its requests, such as vmagent, has been seen lately. */
  readonly expectsDisorder?: (() => boolean) | undefined;
  /** Whether a router has confirmed samples that it still has to deliver to this instance. @default false */
  readonly awaitsBacklog?: () => boolean;
  /** The last time at which this instance lost samples that other replicas have. @default never */
  readonly incompleteMillis?: () => number;
  /** The receivers of results; at least one. */
  readonly receivers: readonly ResultReceiver[];
  readonly reconciler: Reconciler;
  /** @default flushes are sent as they are queued */
  readonly handover?: Handover | undefined;
}

/** The leader's state of sending pass-through samples to one receiver. */
interface PassThroughSending {
  readonly feed: PassThroughFeed;
  /** Flushes that end by this time may have been sent by the previous leader already. */
  readonly repeatedUntilMillis: number;
  /** Flushes that were taken from the feed and are not sent yet. */
  readonly rounds: Flush[];
  /** The progress to record in etcd or Quorate once all samples up to it are sent. */
  goal: PassThroughProgress;
}

/** A remote-write receiver, as the shard set sees it. */
export interface ResultReceiver {
  /** The name under which the receiver's progress is recorded. It must be the same on all replicas. */
  readonly name: string;
  /**
   * Sends a flush, retrying as needed. Resolves when the receiver has accepted or rejected all of it;
   * the promise is rejected only when the signal aborts.
   *
   * @param options - `isRepeated`: another leader may have sent part of the flush already.
   */
  send(
    flush: Flush,
    signal: AbortSignal,
    options: { readonly isRepeated: boolean },
  ): Promise<unknown>;
}

export interface ShardSetOptions extends PassThroughDelays {
  /** The prefix of the shard set's keys in etcd or Quorate, such as `quorate-aggregator/shard-sets/0/`. */
  readonly prefix: string;
  /** This instance's `--id`. */
  readonly id: string;
  /** The value of this instance's election key: its id and URL, as JSON. */
  readonly self: string;
  /** The TTL of the election's lease: how long a leader may be silent before another replica takes over. */
  readonly ttlSeconds: number;
}

/** How long a replica without state waits for a leader to copy it from, before it starts empty. */
const predecessorMillis = 60_000;
/** How long after a move of shards the new owner waits for the former owner's last windows. */
const formerOwnerMillis = 300_000;
/** The pause after a failure, and between two checks of an empty queue. */
const pauseMillis = 250;
/** A leader that has resigned is a candidate again within this time. */
const returnMillis = 1_000;
/** Interval between checks for other instances with the same id. */
const duplicateIdsMillis = 3_000;
/** Interval between log lines about a failure that persists. */
const repeatLogMillis = 60_000;

/**
 * One replica's part in its shard set: it campaigns, sends the queue while it leads, and otherwise
 * follows the leader's progress.
 */
export class ShardSet {
  readonly election: Election;
  readonly duplicateIds: DuplicateIds;
  readonly #options: ShardSetOptions;
  readonly #dependencies: ShardSetDependencies;
  readonly #progress: Progress;
  readonly #closed = new AbortController();
  /** Moves of shards for which the wait for the former owner is over. */
  readonly #awaited = new Set<string>();
  /** The lease of this instance's latest candidacy. */
  #lease: bigint | undefined;
  #leadership: Leadership | undefined;
  /** The end of the last sent window for each receiver and window length, as far as this instance knows. */
  #sent: ReadonlyMap<ProgressId, number> = new Map();
  /** Whether progress has been recorded while this instance followed. */
  #hasFollowed = false;
  /** The `incompleteMillis` for which this instance has let another replica lead first. */
  #gaveWayMillis = -Infinity;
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

  /** The prefix of the shard set's keys in etcd or Quorate. */
  get prefix(): string {
    return this.#options.prefix;
  }

  get isLeading(): boolean {
    return this.#leadership?.isHeld() === true;
  }

  /** A number that increases with each new leader; undefined while this instance follows. */
  get fencingToken(): number | undefined {
    return this.isLeading ? this.#leadership?.token : undefined;
  }

  /**
   * The end of the last window of length `windowMillis` that all receivers have, as far as this instance
   * knows.
   */
  sentMillis(windowMillis: number): number | undefined {
    const { receivers } = this.#dependencies;
    const ends = receivers.map(({ name }) => this.#sent.get(progressId(windowMillis, name)) ?? 0);
    return Math.min(...ends) || undefined;
  }

  /** The end of the last window of a length that this instance may close. */
  closingLimit(windowMillis: number): number {
    return this.#dependencies.reconciler.closingLimit(
      windowMillis,
      this.#furthestMillis(windowMillis),
    );
  }

  /**
   * Finds the instance to copy the state from, which is the leader. If results were sent before and
   * nobody leads now, it waits for the next leader, since any other replica knows more than an empty
   * one.
   *
   * @param hasOwn - Whether this instance has a usable state. If so, it does not wait for a leader.
   * @param isNewcomer - Whether other replicas were in the set before it. They have samples even if nothing was sent.
   * @returns The value of the leader's election key; undefined if there is none within a minute.
   * @throws The store's error.
   */
  async predecessor(hasOwn: boolean, isNewcomer: boolean): Promise<string | undefined> {
    const { client, logger } = this.#dependencies;
    const { clock } = client.runtime;
    const { signal } = this.#closed;
    const beganMillis = clock.monotonicMillis();
    for (let isWaiting = false; ; isWaiting = true) {
      const leader = (await this.election.leader({ signal }))?.value.text();
      // The leader's key may be this instance's own, from before it lost its disk.
      if (leader !== undefined && !isSameInstance(leader, this.#options.self)) return leader;
      if (leader === undefined && hasOwn) return undefined;
      const { ends } = await this.#progress.read(signal);
      const waitedMillis = clock.monotonicMillis() - beganMillis;
      if ((ends.size === 0 && !isNewcomer) || waitedMillis > predecessorMillis) return undefined;
      if (!isWaiting) logger.info("Waiting for the state of another replica");
      await sleep(client.runtime.timers, pauseMillis, signal);
    }
  }

  /** Starts campaigning, and following the leader's progress. */
  start(): void {
    this.#tasks = [
      this.#keep(() => this.#campaign()),
      this.#keep(() => this.#follow()),
      this.#keep(() => this.#dependencies.reconciler.watch(this.#closed.signal)),
      this.#keep(() => this.#dependencies.reconciler.follow(this.#closed.signal)),
      this.#keep(() => this.#findDuplicateIds()),
    ];
  }

  /** Why this instance should not resign now; undefined if it follows, or the next replica is fit to lead. */
  async objection(): Promise<string | undefined> {
    return this.isLeading ? await this.#dependencies.reconciler.objection() : undefined;
  }

  /**
   * Gives the leadership to another candidate, if there is one.
   *
   * @throws The store's error if the resignation could not be written.
   */
  async resign(): Promise<void> {
    const leadership = this.#leadership;
    // Sending stops before the resignation is written, because the next leader may start before the
    // response to that write arrives.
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

  /** Runs a task again whenever it ends or fails, until the shard set is closed. */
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
    // Reads the previous leader's progress directly, since the watch on it may lag behind.
    const { ends } = await this.#progress.read(leadership.lost);
    await this.#note(ends);
    if (await this.#givesWay(leadership)) return;
    // Without an announcement, the last leader was this instance, unless it has followed one of an earlier release.
    using term = await this.#dependencies.reconciler.lead(
      leadership,
      (windowMillis, isAnnounced) =>
        isAnnounced || this.#hasFollowed ? this.#furthestMillis(windowMillis) : 0,
      () => this.resign(),
    );
    if (signal.aborted) return;
    this.#leadership = leadership;
    logger.info("Leading", { prefix: this.#options.prefix, fencingToken: leadership.token });
    try {
      await this.#sendAll(leadership, term);
    } finally {
      this.#leadership = undefined;
      logger.info("Following", { prefix: this.#options.prefix });
    }
  }

  /**
   * Whether this instance passes up its turn to lead, because it lacks samples of a window that is not sent yet.
   * It does so once, and only for another candidate: results that are too low are better than none.
   */
  async #givesWay({ lost }: Leadership): Promise<boolean> {
    const { client, logger, windows, incompleteMillis } = this.#dependencies;
    const atMillis = incompleteMillis?.() ?? -Infinity;
    if (windows().every(([millis]) => this.#furthestMillis(millis) > atMillis)) return false;
    if (atMillis > this.#gaveWayMillis) {
      await sleep(client.runtime.timers, returnMillis, lost);
      const { kvs } = await client.range({ prefix: `${this.election.name}/` }, { signal: lost });
      if (kvs.length > 1) {
        this.#gaveWayMillis = atMillis;
        logger.info("This replica lacks samples, and lets another one lead");
        return true;
      }
    }
    const until = new Date(atMillis).toISOString();
    logger.warn("Leading without some samples; results may be too low", { until });
    return false;
  }

  /**
   * Sends the queued flushes to each receiver until the leadership is lost. Windows of the same length
   * are sent oldest first.
   */
  async #sendAll(leadership: Leadership, term: Term): Promise<void> {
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
    /**
     * The pairs of receiver and window length for which this leader has sent a window. Only the first
     * window of each pair may have been sent by the previous leader too.
     */
    const continued = new Set<ProgressId>();
    while (leadership.isHeld()) {
      for (const [receiver, sending] of sendings) {
        const passThrough = progressId(passThroughWindow, receiver.name);
        keepGoing(passThrough, () => this.#sendPassThrough(leadership, receiver, sending));
        for (const [windowMillis] of windows()) {
          keepGoing(progressId(windowMillis, receiver.name), async () => {
            const endMillis = await term.announce(windowMillis);
            if (endMillis === undefined) return;
            await this.#sendNext(leadership, receiver, { windowMillis, endMillis }, continued);
          });
        }
      }
      // Followers wait for announcements, even while no receiver accepts anything.
      for (const [windowMillis] of windows())
        keepGoing(String(windowMillis), async () => void (await term.announce(windowMillis)));
      await sleep(client.runtime.timers, pauseMillis, leadership.lost);
    }
    await Promise.allSettled(busy.values());
  }

  /**
   * Sends pass-through samples in their order of arrival. Other replicas received them at other times,
   * so progress is recorded by the samples' own timestamps, and the next leader repeats the last
   * seconds.
   */
  async #sendPassThrough(
    leadership: Leadership,
    receiver: ResultReceiver,
    sending: PassThroughSending,
  ): Promise<void> {
    const id = progressId(passThroughWindow, receiver.name);
    const { feed, rounds, repeatedUntilMillis } = sending;
    // A receiver would reject a router's backlog as out of order, once it has newer samples of those series.
    while (this.#dependencies.awaitsBacklog?.() !== true) {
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
      // Senders may have delivered to the previous leader first, so it can be ahead by up to the
      // lateness.
      repeatedUntilMillis: isFirst ? -Infinity : nowMillis + this.#options.latenessMillis,
      rounds: [],
      goal: passThroughProgress(),
    };
  }

  /**
   * Sends the queued windows of one length to a receiver. @param finished - The newest window that is
   * announced.
   */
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
      const next = await queue.next(windowMillis, sentMillis);
      const flush = next !== undefined && next.endMillis <= finished.endMillis ? next : undefined;
      // Windows without results are recorded as sent before this shard set waits for any other, because
      // that set may itself be waiting for this record.
      const emptyMillis = (flush ?? finished).endMillis - (flush?.windowMillis ?? 0);
      if (emptyMillis > sentMillis && !(await this.#advance(leadership, id, emptyMillis))) return;
      const isRepeated = !continued.has(id);
      if (flush === undefined || !(await this.#send(leadership, receiver, flush, { isRepeated })))
        return;
      continued.add(id);
      if (!(await this.#advance(leadership, id, flush.endMillis))) return;
    }
  }

  /** Sends one flush. @returns False if this instance no longer leads, and sent nothing. */
  async #send(
    leadership: Leadership,
    receiver: ResultReceiver,
    queued: Flush,
    options: { readonly isRepeated: boolean },
  ): Promise<boolean> {
    const id = progressId(queued.windowMillis, receiver.name);
    await this.#awaitFormerOwners(leadership, id, queued);
    const flush = (await this.#dependencies.handover?.fit(queued, id, leadership.lost)) ?? queued;
    if (this.#leadership !== leadership || !leadership.isHeld()) return false;
    const { windowMillis, endMillis, samples } = flush;
    const attributes = { receiver: redactUrl(receiver.name), windowMillis, endMillis, samples };
    await inSpan(this.#dependencies.client.runtime.tracer, "send window", attributes, () =>
      receiver.send(flush, leadership.lost, options),
    );
    return true;
  }

  /**
   * Waits until shard sets that gave shards to this one have sent their last windows, for five minutes
   * at most. A receiver rejects samples that are older than the newest one of their series.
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
   * Records in etcd or Quorate that a window was sent. It retries until the write succeeds or the
   * leadership is lost, because the next window must not be sent before that.
   *
   * @returns Whether this instance still leads.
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
    for await (const news of this.#progress.watch(revision, signal)) {
      this.#hasFollowed ||= this.#leadership === undefined;
      await this.#note(news);
    }
  }

  /** The end of the last window of a length that any receiver has; 0 if there is none. */
  #furthestMillis(windowMillis: number): number {
    const { receivers } = this.#dependencies;
    return Math.max(
      0,
      ...receivers.map(({ name }) => this.#sent.get(progressId(windowMillis, name)) ?? 0),
    );
  }

  /** Adopts progress records, and drops the flushes that all receivers have from the queue. */
  async #note(ends: ReadonlyMap<ProgressId, number>): Promise<void> {
    // A record from the watch may be older than one that was read directly.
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

/** Whether two values of election keys name one instance, perhaps before and after its upgrade. */
function isSameInstance(one: string, other: string): boolean {
  const [a, b] = [parseFields(one), parseFields(other)];
  return a["id"] === b["id"] && a["url"] === b["url"];
}
