/**
 * Sends the queue to the receivers, on the leader. Each receiver gets the flushes of each window length one after
 * the other. A flush goes out only once it is committed, and the next one only once the log says that it has
 * arrived. Of pass-through samples the log also says which round goes out.
 *
 * ```text
 * leader A    done 12:01   sends   sent 12:01   done 12:02   sends   dies
 * replica B                                                          leads: sends 12:02 again, byte for byte
 * ```
 *
 * So a new leader repeats at most one flush for each receiver and window length. If A was only suspended and
 * wakes up, it too only repeats that one, because it cannot commit the next.
 */
import { type Client, EtcdError } from "@quorate/client";
import { shardSetPrefix } from "@quorate/placement";
import { FileSystemError, nextTurn, redactUrl, sleep } from "@quorate/platform";
import { inSpan } from "@quorate/platform/tracing";
import {
  type Flush,
  passThroughWindow,
  type PassThroughProgress,
  progressId,
} from "../model/flush.ts";
import { tickMillis } from "../model/times.ts";
import type { Log } from "../pipeline/log.ts";
import type { Senders } from "../pipeline/senders.ts";
import type { Term } from "../pipeline/term.ts";
import {
  type PassThroughDelays,
  PassThroughFeed,
  type Rounds,
  roundsBetween,
} from "../remote-write/pass-through/pass-through-feed.ts";
import type { SendOptions } from "../remote-write/remote-writer.ts";
import { filterFlush } from "../storage/filter-flush.ts";
import type { Handover } from "./handover.ts";
import type { SetKeys } from "./in-sync.ts";
import { readProgress, writeProgress } from "./progress.ts";

/** A remote-write receiver, as the leader sees it. */
export interface ResultReceiver {
  /** The name under which the receiver's progress is recorded. */
  readonly name: string;
  /**
   * Sends a flush, retrying as needed. Resolves when the receiver has accepted or rejected all of it;
   * the promise is rejected only when the signal aborts.
   */
  send(flush: Flush, signal: AbortSignal, options: SendOptions): Promise<unknown>;
}

export interface DeliveryOptions extends PassThroughDelays {
  /** The prefix of all the aggregator's keys. */
  readonly prefix: string;
  /** Pass-through flushes that end by this time may have been sent by an earlier release, in any requests. */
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
}

/** How long after a move of shards the new owner waits for the former owner's last windows. */
const formerOwnerMillis = 300_000;

export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #dependencies: DeliveryDependencies;
  /** Moves of shards for which the wait for the former owner is over. */
  readonly #awaited = new Set<string>();
  /** The flushes that are on their way, until the log says that they have arrived. */
  readonly #underWay = new Set<Promise<unknown>>();
  #isPaused = false;

  constructor(options: DeliveryOptions, dependencies: DeliveryDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  /** Sends until the term ends. @throws The reason of the term's signal. */
  async run(): Promise<void> {
    const { client, log, term, receivers } = this.#dependencies;
    const tasks = [this.#publish(), ...receivers.map((each) => this.#sendPassThrough(each))];
    const lengths = new Set<number>();
    do {
      for (const [windowMillis] of log.state.finished) {
        if (lengths.has(windowMillis)) continue;
        lengths.add(windowMillis);
        tasks.push(...receivers.map((each) => this.#sendResults(each, windowMillis)));
      }
    } while (await sleep(client.runtime.timers, tickMillis, term.signal));
    await Promise.all(tasks);
  }

  /** Begins nothing new until the result is disposed of. `idle` resolves when nothing is on its way. */
  pause(): Disposable & { readonly idle: Promise<unknown> } {
    this.#isPaused = true;
    const idle = Promise.allSettled(this.#underWay);
    return { idle, [Symbol.dispose]: () => (this.#isPaused = false) };
  }

  /** Repeats a step until the term ends, with a pause whenever it has nothing to do. */
  async #repeat(step: () => Promise<boolean>): Promise<void> {
    const { client, term } = this.#dependencies;
    while (!term.signal.aborted) {
      const hasWorked = await step().catch((error: unknown) => {
        const isTransient = error instanceof EtcdError || error instanceof FileSystemError;
        if (isTransient || term.signal.aborted) return false;
        throw error;
      });
      if (!hasWorked) await sleep(client.runtime.timers, tickMillis, term.signal);
    }
  }

  #sendResults(receiver: ResultReceiver, windowMillis: number): Promise<void> {
    const { log, term, handover } = this.#dependencies;
    const { state, queue } = log;
    const id = progressId(windowMillis, receiver.name);
    /** Only the oldest flush that the previous leader has left can have been on its way. */
    let leftMillis = new Map(state.finished).get(windowMillis) ?? 0;
    return this.#repeat(async () => {
      const queued = await queue.next(windowMillis, state.sent.get(id) ?? 0);
      const finishedMillis = new Map(state.finished).get(windowMillis) ?? 0;
      if (queued === undefined || queued.endMillis > finishedMillis) return false;
      const { endMillis } = queued;
      await this.#awaitFormerOwners(id, queued);
      const flush = await handover.fit(this.#ownPart(queued), id, term.signal);
      await term.committed("synced");
      await this.#send(receiver, flush, { wasUnderWay: endMillis <= leftMillis }, endMillis);
      leftMillis = 0;
      return true;
    });
  }

  /** Leaves out the results that belong to other shard sets since the first placement. Those send them too. */
  #ownPart(flush: Flush): Flush {
    const { inheritedMillis, ownership } = this.#dependencies.log.state;
    if (flush.endMillis > inheritedMillis) return flush;
    return filterFlush(flush, (key) => ownership.owns(key, flush.endMillis - flush.windowMillis));
  }

  #sendPassThrough(receiver: ResultReceiver): Promise<void> {
    const { client, log, term, senders } = this.#dependencies;
    const { state, queue } = log;
    const { name } = receiver;
    const id = progressId(passThroughWindow, name);
    let left = state.sending.get(name);
    const feed = new PassThroughFeed(this.#options, left?.untilMillis ?? state.sent.get(id) ?? 0, {
      queue,
      clock: senders.clock,
      expectsDisorder: () => senders.expectDisorder,
      nextTurn: () => nextTurn(client.runtime.timers),
    });
    let next: Rounds | undefined;
    return this.#repeat(async () => {
      if (left !== undefined) {
        const { untilMillis, sorted } = left;
        const rounds = sorted ?? (await roundsBetween(queue, state.sent.get(id) ?? 0, untilMillis));
        next = { untilMillis, rounds, isSorted: false };
      }
      next ??= await feed.next();
      if (next === undefined) return false;
      const { untilMillis, rounds, isSorted } = next;
      await this.#awaitFormerOwners(id, {
        windowMillis: passThroughWindow,
        endMillis: untilMillis,
      });
      for (let round = left?.round ?? 0; round < Math.max(1, rounds.length); round++) {
        await this.#whilePaused();
        const sorted = isSorted && round === 0 ? rounds : undefined;
        term.append({ kind: "sending", receiver: name, untilMillis, round, sorted });
        await term.committed("written");
        const isRepeated = untilMillis <= this.#options.repeatedUntilMillis;
        const options = left?.round === round ? { wasUnderWay: true } : { isRepeated };
        const flush = rounds[round] ?? { ...noSamples, endMillis: untilMillis };
        await this.#send(
          receiver,
          flush,
          options,
          round >= rounds.length - 1 ? untilMillis : undefined,
        );
      }
      left = next = undefined;
      return true;
    });
  }

  /** @param endMillis - Up to where the receiver has everything afterwards, if that changes. */
  async #send(
    receiver: ResultReceiver,
    flush: Flush,
    options: SendOptions,
    endMillis: number | undefined,
  ): Promise<void> {
    const { client, term } = this.#dependencies;
    const { windowMillis, samples } = flush;
    await this.#whilePaused();
    const attributes = {
      receiver: redactUrl(receiver.name),
      windowMillis,
      endMillis: flush.endMillis,
      samples,
    };
    const sent = inSpan(client.runtime.tracer, "send window", attributes, async () => {
      await receiver.send(flush, term.signal, options);
      if (endMillis !== undefined)
        term.append({ kind: "sent", receiver: receiver.name, windowMillis, endMillis });
    });
    this.#underWay.add(sent);
    await sent.finally(() => this.#underWay.delete(sent));
  }

  async #whilePaused(): Promise<void> {
    const { client, term } = this.#dependencies;
    while (this.#isPaused && (await sleep(client.runtime.timers, tickMillis, term.signal)));
    term.signal.throwIfAborted();
  }

  /**
   * Waits until shard sets that gave shards to this one have sent their last windows, for five minutes
   * at most. A receiver rejects samples that are older than the newest one of their series.
   */
  async #awaitFormerOwners(
    id: string,
    flush: Pick<Flush, "windowMillis" | "endMillis">,
  ): Promise<void> {
    const { client, log, term, senders } = this.#dependencies;
    const { formerOwners, formerPassThroughOwners } = log.state.ownership;
    // Routers spread pass-through samples by shard, so those move with the shards as results do.
    const passing = [...formerPassThroughOwners, ...(senders.areRouted ? formerOwners : [])];
    for (const former of flush.windowMillis === passThroughWindow ? passing : formerOwners) {
      const { shardSet, cutoverMillis } = former;
      const change = `${shardSet} ${cutoverMillis} ${id}`;
      if (flush.endMillis <= cutoverMillis || this.#awaited.has(change)) continue;
      const prefix = shardSetPrefix(this.#options.prefix, shardSet);
      while (senders.clock.wallMillis() - cutoverMillis < formerOwnerMillis) {
        if ((await readProgress(client, prefix, id, term.signal)) >= cutoverMillis) break;
        await sleep(client.runtime.timers, tickMillis, term.signal);
        term.signal.throwIfAborted();
      }
      this.#awaited.add(change);
    }
  }

  /** Copies the receivers' progress to the store, for other shard sets. Nothing here waits for that. */
  #publish(): Promise<void> {
    const { log, term, keys, receivers, passThroughProgress } = this.#dependencies;
    const { state, queue } = log;
    /** For each receiver, the progress of pass-through samples that holds once it has the flushes of that time. */
    const goals = new Map(receivers.map(({ name }) => [name, passThroughProgress()]));
    const reached = new Map<string, number>();
    return this.#repeat(async () => {
      for (const [name, goal] of goals) {
        for (const [windowMillis, finishedMillis] of state.finished) {
          const id = progressId(windowMillis, name);
          const nextMillis = queue.nextEndMillis(windowMillis, state.sent.get(id) ?? 0);
          reached.set(id, Math.min(finishedMillis, nextMillis - windowMillis));
        }
        const id = progressId(passThroughWindow, name);
        if (queue.nextEndMillis(passThroughWindow, state.sent.get(id) ?? 0) <= goal.lastEndMillis)
          continue;
        reached.set(id, goal.untilMillis);
        goals.set(name, passThroughProgress());
      }
      const { sent } = keys;
      const news = [...reached].filter(([id, endMillis]) => endMillis > (sent.get(id) ?? 0));
      if (news.length === 0) return false;
      await term.committed("synced");
      for (const [id, endMillis] of news) await writeProgress(keys, id, endMillis, term.signal);
      return false;
    });
  }
}

const noSamples = { windowMillis: passThroughWindow, requests: [], samples: 0 };
