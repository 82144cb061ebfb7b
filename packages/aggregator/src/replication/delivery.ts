/**
 * Sends the queue to the receivers, on the leader. Each lane (see `lane.ts`) sends its flushes one
 * after the other, and waits for no other lane. A flush goes out only once it is committed, and the
 * next one only once the log says that it has arrived. Of pass-through samples the log also says
 * which round goes out.
 *
 * ```text
 * leader A    done 12:01   sends   sent 12:01   done 12:02   sends   dies
 * replica B                                                          leads: sends 12:02 again, byte for byte
 * ```
 *
 * So a new leader repeats at most one flush for each lane. If A was only suspended and
 * wakes up, it too only repeats that one, because it cannot commit the next.
 */
import { type Client, EtcdError } from "@quorate/client";
import { shardSetPrefix } from "@quorate/placement";
import { FileSystemError, inSpan, nextTurn, redactUrl, sleep, within } from "@quorate/platform";
import { totalKeyOf } from "../aggregate/companions.ts";
import {
  type Flush,
  passThroughWindow,
  type PassThroughProgress,
  progressId,
} from "../model/flush.ts";
import type { FormerOwner } from "../model/ownership.ts";
import { decodeQueued } from "../model/queued-request.ts";
import { nextTick } from "../model/next-tick.ts";
import { formerOwnerMillis, patienceMillis, tickMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import type { Senders } from "../pipeline/senders.ts";
import type { Term } from "../pipeline/term.ts";
import {
  type PassThroughDelays,
  PassThroughFeed,
  roundsBetween,
} from "../remote-write/pass-through/pass-through-feed.ts";
import type { SendOptions, SendResult } from "../remote-write/remote-writer.ts";
import type { Sending, Sent } from "../storage/entry.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import { splitCompanions } from "./companion-delivery.ts";
import { Freshness } from "./freshness.ts";
import { GatedQueue } from "./gated-queue.ts";
import type { Handover } from "./handover.ts";
import type { SetKeys } from "./in-sync.ts";
import { type Lane, lanesOf, unsentMillis } from "./lane.ts";
import { readProgress, storedId, writeProgress } from "./progress.ts";

/** A remote-write receiver, as the leader sees it. */
export interface ResultReceiver {
  /** The name under which the receiver's progress is recorded. */
  readonly name: string;
  /**
   * @internal Whether its queries are right with the short-lived series of `companions.ts`.
   * @default false
   */
  readonly takesCompanions?: boolean;
  /**
   * Sends a flush, retrying as needed. Resolves when the receiver has accepted or rejected all of
   * it; the promise is rejected only when the signal aborts.
   */
  send(flush: Flush, signal: AbortSignal, options: SendOptions): Promise<SendResult | void>;
  /**
   * @internal Offers the starting zeros of companions. @returns Whether it has taken all of them.
   */
  hasRoom?(zeros: Flush, signal: AbortSignal, options: SendOptions): Promise<boolean>;
}

export interface DeliveryOptions extends PassThroughDelays {
  /** The prefix of all the aggregator's keys. */
  readonly prefix: string;
  /**
   * Pass-through flushes that end by this time may have been sent by an earlier release, in any
   * requests.
   */
  readonly repeatedUntilMillis: number;
}

export interface DeliveryDependencies {
  readonly client: Client;
  readonly log: Log;
  readonly term: Term;
  readonly keys: SetKeys;
  readonly senders: Senders;
  readonly handover: Handover;
  readonly receivers: readonly ResultReceiver[];
  /** How far the queue of pass-through samples is complete. */
  passThroughProgress(): PassThroughProgress;
  /** The gate of the first wait for overtaken requests that is not over, or Infinity. */
  waitGateMillis(): number;
}

/** Sends what is due. @returns False if there was nothing. */
type Step = () => Promise<boolean>;

interface ActiveLane {
  readonly lane: Lane;
  readonly step: Step;
  readonly usedMillis: number;
  /** The end of the newest flush of which the receiver has accepted a sample. */
  acceptedMillis?: number;
}

/**
 * How often lanes poll for work while anything is queued. A pass-through sample waits for two
 * polls, within the stated delay of a second.
 */
const dispatchMillis = 100;

export class Delivery {
  readonly freshness: Freshness;
  readonly #options: DeliveryOptions;
  readonly #dependencies: DeliveryDependencies;
  /** How far former owners have sent, by their shard set and `progressId`. */
  readonly #formerProgress = new Map<string, number>();
  /** The flushes that are in flight, until the log records their delivery. */
  readonly #underWay = new Set<Promise<unknown>>();
  /**
   * The lanes that have had work lately, and the tasks of those that have some now, by
   * `progressId`.
   */
  readonly #lanes = new Map<string, ActiveLane>();
  readonly #running = new Map<string, Promise<unknown>>();
  /**
   * What each receiver gets of a flush of results, so that its lanes ask former owners only once.
   */
  readonly #fitted = new WeakMap<Flush, Map<string, Promise<Flush>>>();
  /** The end up to which the previous leader has queued results, by window length. */
  readonly #left: ReadonlyMap<number, number>;
  #isPaused = false;

  constructor(options: DeliveryOptions, dependencies: DeliveryDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
    this.#left = new Map(dependencies.log.state.finished);
    this.freshness = new Freshness(options, {
      log: dependencies.log,
      clock: dependencies.senders.clock,
      waitGateMillis: dependencies.waitGateMillis,
      awaitedBy: (lane) =>
        this.#unfinished(lane.windowMillis, progressId(lane.windowMillis, lane.receiver)).find(
          ({ cutoverMillis }) =>
            lane.windowMillis === passThroughWindow
              ? lane.ahead.length > 0
              : cutoverMillis < lane.nextEndMillis(),
        )?.shardSet,
    });
  }

  /** Sends until the term ends. @throws The reason of the term's signal. */
  async run(): Promise<void> {
    const dispatching = this.#repeat(
      async () => this.#dispatch(),
      () => this.#nextDispatch(),
    );
    await Promise.all([dispatching, this.#publish(), this.#watchFormerOwners()]);
    await Promise.all(this.#running.values());
  }

  /**
   * Starts no new sends until the result is disposed of. `idle` resolves when nothing is in flight.
   */
  pause(): Disposable & { readonly idle: Promise<unknown> } {
    this.#isPaused = true;
    const idle = Promise.allSettled(this.#underWay);
    return { idle, [Symbol.dispose]: () => (this.#isPaused = false) };
  }

  /**
   * Waits for the next poll. While the queue is empty, polls are left out until a flush arrives or
   * an unused lane is due to be forgotten.
   *
   * @returns False if the term has ended.
   */
  async #nextDispatch(): Promise<boolean> {
    const { client, log, term, senders } = this.#dependencies;
    const { timers } = client.runtime;
    const filled = log.queue.whenFilled();
    if (filled === undefined) return await sleep(timers, dispatchMillis, term.signal);
    const beganMillis = senders.clock.monotonicMillis();
    const usedMillis = this.#lanes
      .values()
      .reduce((oldest, lane) => Math.min(oldest, lane.usedMillis), beganMillis);
    await within(timers, usedMillis + patienceMillis - beganMillis, filled, term.signal);
    const waitedMillis = senders.clock.monotonicMillis() - beganMillis;
    return await sleep(timers, dispatchMillis - (waitedMillis % dispatchMillis), term.signal);
  }

  /** Starts the lanes that have work, and records how far all lanes of each receiver have got. */
  #dispatch(): false {
    const { log, term, receivers, senders } = this.#dependencies;
    const { state, queue } = log;
    const nowMillis = senders.clock.monotonicMillis();
    for (const receiver of receivers) {
      for (const windowMillis of [passThroughWindow, ...new Map(state.finished).keys()]) {
        const lanes = lanesOf(state, receiver.name, windowMillis);
        const endMillis = queue.previousEndMillis(windowMillis, unsentMillis(lanes));
        if (endMillis > (state.sent.get(progressId(windowMillis, receiver.name)) ?? 0))
          term.append({ kind: "sent", receiver: receiver.name, windowMillis, endMillis });
        for (const lane of lanes)
          if (lane.nextEndMillis() < Infinity) this.#start(receiver, lane, nowMillis);
      }
    }
    for (const [id, { lane, usedMillis }] of this.#lanes)
      if (nowMillis - usedMillis > patienceMillis && this.#lanes.delete(id))
        this.freshness.forget(lane);
    return false;
  }

  #start(receiver: ResultReceiver, lane: Lane, usedMillis: number): void {
    const id = progressId(lane.windowMillis, lane.name);
    const step =
      this.#lanes.get(id)?.step ??
      (lane.windowMillis === passThroughWindow
        ? this.#passThroughStep(receiver, lane)
        : this.#resultsStep(receiver, lane));
    this.#lanes.set(id, { lane, step, ...this.#lanes.get(id), usedMillis });
    if (this.#running.has(id)) return;
    const task = this.#drain(step).then(() => this.#running.delete(id));
    this.#running.set(id, task);
  }

  /** Repeats a step until the term ends, with a pause whenever it has nothing to do. */
  async #repeat(step: Step, pause = nextTick): Promise<void> {
    const { client, term } = this.#dependencies;
    do await this.#drain(step);
    while (await pause(client.runtime.timers, term.signal));
  }

  async #drain(step: Step): Promise<void> {
    const { signal } = this.#dependencies.term;
    try {
      while (!signal.aborted && (await step()));
    } catch (error) {
      const isTransient = error instanceof EtcdError || error instanceof FileSystemError;
      if (!isTransient && !signal.aborted) throw error;
    }
  }

  #resultsStep(receiver: ResultReceiver, lane: Lane): Step {
    const { log, term } = this.#dependencies;
    const { windowMillis } = lane;
    const id = progressId(windowMillis, receiver.name);
    /** Only the oldest flush that the previous leader left can have been in flight. */
    let leftMillis = this.#left.get(windowMillis) ?? 0;
    return async () => {
      const { sentMillis } = lane;
      const endMillis = lane.nextEndMillis(sentMillis);
      if (endMillis > (new Map(log.state.finished).get(windowMillis) ?? 0)) return false;
      if (endMillis > this.#gateMillis(windowMillis, id)) return false;
      const flush = await lane.next(sentMillis, (queued) => this.#fit(queued, id));
      if (flush?.endMillis !== endMillis) return false;
      await term.committed("synced");
      await this.#confirmTerm({ receiver: lane.name, windowMillis, endMillis: sentMillis });
      await this.#send(
        receiver,
        lane,
        flush,
        { wasUnderWay: endMillis <= leftMillis },
        { endMillis },
      );
      leftMillis = 0;
      return true;
    };
  }

  #fit(queued: Flush, id: string): Promise<Flush> {
    const { term, handover } = this.#dependencies;
    const all = this.#fitted.get(queued) ?? new Map<string, Promise<Flush>>();
    const fitted = all.get(id) ?? handover.fit(this.#ownPart(queued), id, term.signal);
    this.#fitted.set(queued, all.set(id, fitted));
    return fitted;
  }

  /**
   * Proves that this replica still leads by recommitting known progress, which a replaced leader
   * cannot do.
   */
  async #confirmTerm(known: Sent): Promise<void> {
    const { term, senders } = this.#dependencies;
    // A slow confirmation may itself predate a suspension of this process, so it is retried.
    for (let tries = 0, millis = Infinity; tries < 3 && millis > tickMillis; tries++) {
      const beganMillis = senders.clock.monotonicMillis();
      term.append({ kind: "sent", ...known });
      await term.committed("written");
      millis = senders.clock.monotonicMillis() - beganMillis;
    }
  }

  /**
   * Leaves out the results that belong to other shard sets since the first placement. Those send
   * them too.
   */
  #ownPart(flush: Flush): Flush {
    const { inheritedMillis, ownership } = this.#dependencies.log.state;
    if (flush.endMillis > inheritedMillis) return flush;
    const startMillis = flush.endMillis - flush.windowMillis;
    return filterFlush(flush, (key) => ownership.owns(totalKeyOf(key), startMillis));
  }

  #passThroughStep(receiver: ResultReceiver, lane: Lane): Step {
    const { client, log, senders, waitGateMillis } = this.#dependencies;
    const { state } = log;
    const { name } = lane;
    const id = progressId(passThroughWindow, receiver.name);
    const gateMillis = (): number =>
      Math.min(this.#gateMillis(passThroughWindow, id), waitGateMillis());
    const dependencies = {
      clock: senders.clock,
      expectsDisorder: () => log.state.deliveries.expectsDisorder(senders.now),
      nextTurn: () => nextTurn(client.runtime.timers),
    };
    let queue: GatedQueue;
    let feed: PassThroughFeed | undefined;
    return async () => {
      const left = state.sending.get(name);
      const { sentMillis } = lane;
      if (left !== undefined) {
        const then = new GatedQueue(lane, () => left.gateMillis ?? Infinity);
        const rounds = left.sorted ?? (await roundsBetween(then, sentMillis, left.untilMillis));
        return await this.#sendRounds(receiver, lane, { ...left, sorted: undefined }, rounds, true);
      }
      if (feed === undefined || (queue.withheld && queue.withheld.gateMillis !== gateMillis())) {
        queue = new GatedQueue(lane, gateMillis);
        feed = new PassThroughFeed(this.#options, sentMillis, { ...dependencies, queue }, feed);
      }
      const next = await feed.next(this.#running.size);
      if (next === undefined) return false;
      const { untilMillis, rounds, isSorted } = next;
      const { withheld } = queue;
      const sending = {
        receiver: name,
        untilMillis,
        round: 0,
        sorted: isSorted ? rounds : undefined,
        gateMillis: withheld && withheld.endMillis <= untilMillis ? withheld.gateMillis : undefined,
      };
      return await this.#sendRounds(receiver, lane, sending, rounds, false);
    };
  }

  /** @param wasUnderWay - Whether the previous leader has begun the round of `first`. */
  async #sendRounds(
    receiver: ResultReceiver,
    lane: Lane,
    first: Sending,
    rounds: readonly Flush[],
    wasUnderWay: boolean,
  ): Promise<true> {
    const { log, term } = this.#dependencies;
    const { untilMillis: endMillis, gateMillis } = first;
    // The oldest flush decides, because a backlog merges it with newer ones. An earlier release has
    // recorded its rounds for the whole receiver.
    const isRepeated =
      lane.nextEndMillis() <= this.#options.repeatedUntilMillis ||
      log.state.sending.has(receiver.name);
    const last = Math.max(first.round, rounds.length - 1);
    for (let { round, sorted } = first; round <= last; round++, sorted = undefined) {
      await this.#whilePaused();
      term.append({ ...first, kind: "sending", round, sorted });
      await term.committed("written");
      const options = wasUnderWay && round === first.round ? { wasUnderWay } : { isRepeated };
      const flush = rounds[round] ?? { ...noSamples, endMillis };
      await this.#send(
        receiver,
        lane,
        flush,
        options,
        round === last ? { endMillis, gateMillis } : undefined,
      );
    }
    return true;
  }

  /** @param progress - What the receiver has afterwards, if that changes. */
  async #send(
    receiver: ResultReceiver,
    lane: Lane,
    flush: Flush,
    options: SendOptions,
    progress: Pick<Sent, "endMillis" | "gateMillis"> | undefined,
  ): Promise<void> {
    const { client, term, receivers } = this.#dependencies;
    const { windowMillis, samples } = flush;
    await this.#whilePaused();
    const attributes = {
      receiver: redactUrl(receiver.name),
      windowMillis,
      endMillis: flush.endMillis,
      samples,
    };
    const sent = inSpan(client.runtime.tracer, "send window", attributes, async () => {
      const isInTheWay = (): boolean => this.#isInTheWay(lane);
      using _wait = this.freshness.awaitReceiver(lane);
      const all = { ...options, isInTheWay };
      // Totals are the same for all receivers, so they cannot take what only one of several
      // refuses.
      const isAsked = receivers.length === 1 && receiver.hasRoom !== undefined;
      const parts = isAsked ? splitCompanions(flush) : undefined;
      const result = await receiver.send(parts?.totals ?? flush, term.signal, all);
      if (result !== undefined) this.freshness.note(lane, newestOf(flush), result);
      const active = this.#lanes.get(progressId(windowMillis, lane.name));
      if (active && result !== undefined && result.accepted > 0)
        active.acceptedMillis = flush.endMillis;
      const hasRoom = parts && (await receiver.hasRoom?.(parts.zeros, term.signal, all));
      if (parts && hasRoom) {
        // A successor may have been refused meanwhile, and have added them to their totals.
        await this.#confirmTerm({ receiver: lane.name, windowMillis, endMillis: lane.sentMillis });
        await receiver.send(parts.rest, term.signal, all);
      }
      const refused = hasRoom ? undefined : parts?.companions;
      if (progress !== undefined)
        term.append({ kind: "sent", receiver: lane.name, windowMillis, ...progress, refused });
    });
    this.#underWay.add(sent);
    await sent.finally(() => this.#underWay.delete(sent));
  }

  /**
   * Whether a lane holds the older half of a nearly full queue, while another tenant or receiver is
   * getting the newer half. If all lanes fail or are slow, none counts as blocking: the queue
   * fills, and senders keep their samples.
   */
  #isInTheWay(lane: Lane): boolean {
    const { crowdedMillis } = this.#dependencies.log.queue;
    if (crowdedMillis === undefined || lane.nextEndMillis() > crowdedMillis) return false;
    return [...this.#lanes.values()].some(
      ({ lane: other, acceptedMillis = 0 }) =>
        other.name !== lane.name && acceptedMillis > crowdedMillis,
    );
  }

  async #whilePaused(): Promise<void> {
    const { client, term } = this.#dependencies;
    while (this.#isPaused && (await sleep(client.runtime.timers, tickMillis, term.signal)));
    term.signal.throwIfAborted();
  }

  /**
   * The shard sets that gave shards to this one, and have yet to send their last samples. A
   * receiver would reject those after newer ones.
   */
  #unfinished(windowMillis: number, id: string): readonly FormerOwner[] {
    const { log, senders } = this.#dependencies;
    const { formerOwners, formerPassThroughOwners } = log.state.ownership;
    return (windowMillis === passThroughWindow ? formerPassThroughOwners : formerOwners).filter(
      ({ shardSet, cutoverMillis }) =>
        (this.#formerProgress.get(`${shardSet} ${id}`) ?? 0) < cutoverMillis &&
        senders.clock.wallMillis() - cutoverMillis < formerOwnerMillis,
    );
  }

  #gateMillis(windowMillis: number, id: string): number {
    return Math.min(...this.#unfinished(windowMillis, id).map((each) => each.cutoverMillis));
  }

  #watchFormerOwners(): Promise<void> {
    const { client, log, term, senders, receivers } = this.#dependencies;
    return this.#repeat(async () => {
      const lengths = log.state.finished.map(([windowMillis]) => windowMillis);
      if (log.state.config?.settings.passesOriginals === true) lengths.push(passThroughWindow);
      for (const windowMillis of lengths) {
        for (const id of receivers.map(({ name }) => progressId(windowMillis, name))) {
          const formers = this.#unfinished(windowMillis, id);
          for (const { shardSet, cutoverMillis } of formers.toSorted(
            (a, b) => a.cutoverMillis - b.cutoverMillis,
          )) {
            if (cutoverMillis > senders.clock.wallMillis()) break;
            const prefix = shardSetPrefix(this.#options.prefix, shardSet);
            const sentMillis = await readProgress(client, prefix, id, term.signal);
            this.#formerProgress.set(`${shardSet} ${id}`, sentMillis);
            if (sentMillis < cutoverMillis) break;
          }
        }
      }
      return false;
    });
  }

  /**
   * Copies the receivers' progress to the store, for other shard sets. Nothing here waits for that.
   */
  #publish(): Promise<void> {
    const { log, term, keys, receivers, passThroughProgress } = this.#dependencies;
    const { state } = log;
    /**
     * For each receiver, the progress of pass-through samples that holds once it has the flushes of
     * that time.
     */
    const goals = new Map(receivers.map(({ name }) => [name, passThroughProgress()]));
    const reached = new Map<string, number>();
    return this.#repeat(async () => {
      for (const [name, goal] of goals) {
        for (const [windowMillis, finishedMillis] of state.finished) {
          const id = progressId(windowMillis, name);
          const nextMillis = unsentMillis(lanesOf(state, name, windowMillis));
          reached.set(id, Math.min(finishedMillis, nextMillis - windowMillis));
        }
        let gatedMillis = Infinity;
        for (const lane of lanesOf(state, name, passThroughWindow)) {
          // Unlike a move's gate, that of a wait also withholds samples from before its time.
          const ahead = lane.ahead.filter(({ gateMillis }) =>
            state.ownership.formerPassThroughOwners.some(
              (each) => each.cutoverMillis === gateMillis,
            ),
          );
          const gates = [{ endMillis: lane.sentMillis, gateMillis: Infinity }, ...ahead]
            .filter(({ endMillis }) => lane.nextEndMillis(endMillis) > goal.lastEndMillis)
            .map(({ gateMillis = 0 }) => gateMillis);
          gatedMillis = Math.min(gatedMillis, Math.max(...gates));
        }
        if (gatedMillis === -Infinity) continue;
        reached.set(progressId(passThroughWindow, name), Math.min(goal.untilMillis, gatedMillis));
        goals.set(name, passThroughProgress());
      }
      const { sent } = keys;
      const news = [
        ...[...sent].filter(([id]) => id !== storedId(id)),
        ...[...reached].filter(([id, endMillis]) => endMillis > (sent.get(storedId(id)) ?? 0)),
      ];
      if (news.length === 0) return false;
      await term.committed("synced");
      for (const [id, endMillis] of news) await writeProgress(keys, id, endMillis, term.signal);
      return false;
    });
  }
}

function newestOf({ requests, endMillis }: Flush): number {
  return requests.reduce(
    (newest, each) => Math.max(newest, decodeQueued(each).newestMillis ?? endMillis),
    0,
  );
}

const noSamples = { windowMillis: passThroughWindow, requests: [], samples: 0 };
