/**
 * The single entry point for samples. Every process that receives samples has an entrance: a
 * router, a worker, a follower and a leader. The entrance admits, parses and forwards requests, and
 * tracks the time up to which it has forwarded all of them.
 *
 * ```text
 * sender ─► entrance ─► parts, each with the watermark ─► a link, or a call ─► the leader's sequencer
 * ```
 */
import type { Runtime } from "@quorate/platform";
import { type InputCounts, readBatch, Scratch, type SeriesBatch } from "@quorate/samples";
import {
  type Backoff,
  backoffs,
  longerOf,
  pauseOf,
  type SenderInput,
  type SlowSender,
} from "../model/backoff.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import type { RoutedSamples, Watermark } from "../model/routed-part.ts";
import { patienceMillis } from "../model/times.ts";
import type { Counter } from "../pipeline/sequencer.ts";
import type { SteadyClock } from "../pipeline/steady-clock.ts";
import { Admission, horizonMillis } from "./admission.ts";
import { Refusals } from "./refusals.ts";

export interface EntranceDependencies extends Pick<Runtime, "timers" | "random"> {
  readonly clock: SteadyClock;
  /** Counts the series that senders write. */
  readonly counter?: Counter | undefined;
  /** Forwards a request to the shard sets. Resolves when they have stored it safely. */
  passOn(request: Request): Promise<InputCounts>;
}

/**
 * A parsed request. Its batch is valid only until the next request is parsed, so use all of it at
 * once.
 */
export interface Request {
  readonly batch: SeriesBatch;
  readonly samples: Omit<RoutedSamples, "use">;
  readonly receivedMillis: number;
  readonly newestMillis: number;
}

/** Looks at a request as soon as it is parsed. */
export type Inspect = (batch: SeriesBatch) => void;

/** An unacknowledged request, with the monotonic times of its arrival and of its oldest sample. */
interface Held {
  readonly arrivedMillis: number;
  oldestMillis: number;
  /** The earliest time at which it can have been sent for the first time. */
  madeMillis: number;
}

export class Entrance {
  /** Whether a sender has ever written here. */
  isUsed = false;
  isStopping = false;
  readonly #name: string;
  readonly #dependencies: EntranceDependencies;
  readonly #admission: Admission;
  readonly #scratch = new Scratch();
  /** The unacknowledged requests, in order of arrival. */
  readonly #held = new Set<Held>();
  readonly #refusals = new Refusals(this.#held);
  /** The monotonic time at which a request was last acknowledged. */
  #passedMillis = -Infinity;
  /** The monotonic time of the last request of each kind of sender. */
  readonly #seen = new Map<SlowSender, number>();
  /**
   * The time spent parsing and ingesting in the current period, and the share of the previous
   * period so spent.
   */
  #work = { sinceMillis: 0, millis: 0, share: 0 };

  constructor(name: string, dependencies: EntranceDependencies) {
    this.#name = `${name}/${dependencies.random.nextBigUint64().toString(36)}`;
    this.#dependencies = dependencies;
    this.#admission = new Admission(dependencies.clock, dependencies.timers);
  }

  /**
   * Whether vmagent has written lately. Its parallel queues reorder requests when one of them
   * retries.
   */
  get expectsDisorder(): boolean {
    return this.#seen.has("vmagent");
  }

  get watermark(): Watermark {
    const nowMillis = this.#dependencies.clock.monotonicMillis();
    const [{ arrivedMillis = nowMillis } = {}] = this.#held;
    const { sinceMillis, millis } = this.#work;
    if (nowMillis - sinceMillis > 4 * horizonMillis)
      this.#work = { sinceMillis: nowMillis, millis: 0, share: millis / (nowMillis - sinceMillis) };
    let backoff: Backoff | undefined;
    for (const [sender, seenMillis] of this.#seen)
      if (nowMillis - seenMillis > patienceMillis) this.#seen.delete(sender);
      else backoff = longerOf(backoff, backoffs[sender]);
    let oldestMillis = Math.min(arrivedMillis, this.#refusals.oldestMillis(nowMillis));
    // A request that hangs here may be the retry for which another entrance is about to stop
    // waiting.
    if (nowMillis - Math.max(arrivedMillis, this.#passedMillis) > horizonMillis)
      for (const { madeMillis } of this.#held) oldestMillis = Math.min(oldestMillis, madeMillis);
    return {
      backoff,
      entrance: this.#name,
      sentMillis: nowMillis,
      heldMillis: nowMillis - oldestMillis,
      ...(this.isStopping && { isStopping: true }),
      isOverloaded:
        nowMillis - arrivedMillis > horizonMillis || this.#work.share > 0.5 || undefined,
    };
  }

  /**
   * Ingests a sender's request. When the promise resolves, all replicas that are in sync have the
   * accepted samples.
   *
   * @throws NotReadyError if the sender should retry later; InputError if the request is malformed.
   */
  async write(input: SenderInput, inspect?: Inspect): Promise<InputCounts> {
    const { clock } = this.#dependencies;
    const arrivedMillis = clock.monotonicMillis();
    const held = { arrivedMillis, oldestMillis: arrivedMillis, madeMillis: arrivedMillis };
    if (input.sender !== undefined) this.#seen.set(input.sender, arrivedMillis);
    this.isUsed = true;
    // StatsD senders never retry, so their lines are neither refused nor waited for. The listener
    // limits them.
    if (input.format === "statsd") return await this.#passOn(input, held);
    this.#held.add(held);
    try {
      const sizeBytes = (input.compressed ?? input.bytes)?.length ?? 0;
      const counts = await this.#admission.run(sizeBytes, () => this.#passOn(input, held, inspect));
      this.#passedMillis = clock.monotonicMillis();
      return counts;
    } catch (error) {
      const nowMillis = clock.monotonicMillis();
      const pauseMillis =
        input.sender && pauseOf(backoffs[input.sender], nowMillis - held.madeMillis);
      if (error instanceof NotReadyError)
        this.#refusals.add(nowMillis, held.oldestMillis, pauseMillis);
      throw error;
    } finally {
      this.#held.delete(held);
    }
  }

  /**
   * Counts the requests that await their retries as refused again, since a load balancer may have
   * done that.
   */
  refuseAgain(): void {
    const { sentMillis: nowMillis, backoff } = this.watermark;
    const oldestMillis = this.#refusals.oldestMillis(nowMillis);
    if (oldestMillis === Infinity) return;
    this.#refusals.add(
      nowMillis,
      oldestMillis,
      backoff && pauseOf(backoff, nowMillis - oldestMillis),
    );
  }

  #passOn(input: SenderInput, held: Held, inspect?: Inspect): Promise<InputCounts> {
    const { clock, counter, passOn } = this.#dependencies;
    const { source, tenant = "", prometheusUrl = "" } = input;
    const beganMillis = clock.monotonicMillis();
    const canRepeat = input.format !== "statsd";
    const receivedMillis = input.receivedMillis - clock.stepMillis();
    const read = readBatch({ ...input, receivedMillis }, { scratch: this.#scratch });
    inspect?.(read);
    const batch = counter?.add(tenant, read) ?? read;
    const { oldestMillis, newestMillis } = timesOf(batch);
    // A retry may arrive at another entrance, and only its timestamps show how long it has been
    // delayed.
    held.oldestMillis -= Math.min(patienceMillis, Math.max(0, receivedMillis - oldestMillis));
    if (batch.sampleCount > 0) held.madeMillis -= Math.max(0, receivedMillis - newestMillis);
    const isPlain = batch.compressed !== undefined;
    const samples = { source, prometheusUrl, tenant, canRepeat, isPlain };
    const passed = passOn({ batch, samples, receivedMillis, newestMillis });
    this.#work.millis += clock.monotonicMillis() - beganMillis;
    return passed;
  }
}

/**
 * The oldest and newest timestamps in a batch. Samples of any age may be queued behind a
 * metadata-only batch.
 */
function timesOf({ numbers, sampleCount }: SeriesBatch): {
  readonly oldestMillis: number;
  readonly newestMillis: number;
} {
  let oldestMillis = sampleCount === 0 ? 0 : Infinity;
  let newestMillis = -Infinity;
  for (let at = 0; at < sampleCount; at++) {
    const atMillis = numbers[2 * at] ?? 0;
    if (atMillis < oldestMillis) oldestMillis = atMillis;
    if (atMillis > newestMillis) newestMillis = atMillis;
  }
  return { oldestMillis, newestMillis };
}
