/**
 * Ingests requests on the leader, and turns each into a log entry. Only this file decides about a
 * request.
 */
import { nextTurn, type Timers, within } from "@quorate/platform";
import { type InputCounts, rereadBatch, Scratch, type SeriesBatch } from "@quorate/samples";
import { lookbackMillis } from "../aggregate/counter.ts";
import type { MetricTypes } from "../aggregate/matching/series-type.ts";
import { gatePassThrough } from "../budgets/gates.ts";
import { InputGuard } from "../budgets/input-guard.ts";
import { compress } from "../model/compress.ts";
import { passThroughWindow } from "../model/flush.ts";
import { NotReadyError } from "../model/not-ready-error.ts";
import {
  isDivided,
  noSamples,
  type Receipt,
  type RoutedPart,
  type RoutedSamples,
} from "../model/routed-part.ts";
import {
  formerOwnerMillis,
  heartbeatMillis,
  patienceMillis,
  requestMillis,
} from "../model/times.ts";
import { LastSamples } from "../remote-write/pass-through/last-samples.ts";
import type { PassThroughDelays } from "../remote-write/pass-through/pass-through-feed.ts";
import {
  type PassThroughArrival,
  PassThroughWriter,
} from "../remote-write/pass-through/pass-through-writer.ts";
import type { RequestEntry } from "../storage/entry.ts";
import { uncompress } from "../storage/state-format.ts";
import type { Log } from "./log.ts";
import type { Senders } from "./senders.ts";
import { appendAdmissions, type Term } from "./term.ts";

/** Gets each batch, to list the arriving series for `/arrivals`. */
export interface Taps {
  offer(tenant: string, batch: SeriesBatch, types: MetricTypes): void;
}

/** Counts the series that senders write. */
export interface Counter {
  add(tenant: string, batch: SeriesBatch): SeriesBatch;
  createEmpty(): Counter;
}

export interface SequencerDependencies {
  readonly log: Log;
  readonly term: Term;
  readonly senders: Senders;
  readonly timers: Timers;
  readonly taps?: Taps | undefined;
  /**
   * Whether the known rules and placement are certainly current. If not, senders are asked to
   * retry.
   */
  hasCurrentRules(): boolean;
}

/** Two replicas receive and forward their copies of a StatsD line within this time. */
const copyMillis = 200;
/**
 * Another replica's StatsD lines are counted once the chosen replica, though present, has had none
 * for this long.
 */
const idleEntranceMillis = 60_000;
/** The maximum number of senders that are tracked to see whether they write to several replicas. */
const maxSenders = 10_000;

export class Sequencer {
  readonly #latenessMillis: number;
  readonly #dependencies: SequencerDependencies;
  readonly #guard: InputGuard;
  readonly #passThrough: PassThroughWriter;
  readonly #lastSamples: LastSamples;
  readonly #scratch = new Scratch();
  /**
   * The newest timestamp in each sender's last request to the leader itself, and in its last one to
   * a follower.
   */
  readonly #paths = new Map<string, [own: number, forwarded: number]>();
  /** When an earlier leader last received a request. That leader may have seen any older sample. */
  readonly #beforeMillis: number;
  /** The commit for which a request has timed out, until it completes. */
  #overdue: Promise<unknown> | undefined;
  /** The rows of all series that had ended by this time have been freed. */
  #freedMillis = -Infinity;
  /** Resolves when the current scan ends. Requests wait for it in order of arrival. */
  #scanned: Promise<void> | undefined;

  constructor(options: PassThroughDelays, dependencies: SequencerDependencies) {
    const { latenessMillis, originalsDelayMillis = 0 } = options;
    const { budgets, order, leftOut, receivedMillis = 0 } = dependencies.log.state;
    this.#beforeMillis = receivedMillis;
    this.#latenessMillis = latenessMillis;
    this.#dependencies = dependencies;
    this.#guard = new InputGuard(budgets);
    this.#passThrough = new PassThroughWriter(
      order,
      Math.max(latenessMillis, originalsDelayMillis),
    );
    this.#lastSamples = new LastSamples(order, leftOut, () => dependencies.senders.now.logMillis);
  }

  /** The end of the first wait for overtaken requests that is not over, or Infinity. */
  get waitGateMillis(): number {
    return this.#passThrough.gateMillis(this.#dependencies.senders.clock.wallMillis());
  }

  /** Why samples cannot be accepted now; undefined if they can. */
  problem(canRepeat: boolean = true): string | undefined {
    const { log, term, hasCurrentRules } = this.#dependencies;
    // StatsD samples are accepted even without current rules or a working disk, because their
    // senders never retry.
    if (canRepeat && !hasCurrentRules())
      return "the leader waits for the store to confirm its rules, which may have changed";
    if (log.diskProblem !== undefined)
      return canRepeat ? `the leader waits for its disk (${log.diskProblem})` : undefined;
    // A missing member may lead by now, and close windows while the sender waits here.
    if (this.#overdue !== undefined || (canRepeat && term.missing.length > 0)) return unconfirmed;
    return log.queue.isFull ? "the receivers do not accept the results" : undefined;
  }

  /**
   * Ingests a part, immediately unless a closing window is scanning the series. When the promise
   * resolves, all in-sync replicas have the part.
   *
   * @param read - The part's samples, if this process has just read them.
   * @throws NotReadyError if the sender should retry.
   */
  async write(part: RoutedPart, read?: SeriesBatch): Promise<Receipt> {
    const { log, senders, term } = this.#dependencies;
    const { samples, watermark } = part;
    if (log.state.aggregation.isScanning || this.#scanned !== undefined) {
      await (this.#scanned ??= this.#awaitScan().finally(() => (this.#scanned = undefined)));
      read = undefined;
    }
    term.signal.throwIfAborted();
    const problem = this.problem(samples?.canRepeat ?? true);
    if (problem !== undefined) throw new NotReadyError(problem);
    if (watermark !== undefined) senders.watermarks.hear(watermark);
    let counts: InputCounts | undefined;
    if (samples === undefined) {
      if (part.windowsMillis !== undefined) this.#append(this.#entryOf(part));
      await this.#committed();
    } else counts = await this.#ingest(part, samples, read ?? this.#reread(part));
    // The window of a shard set's very first sample is skipped, so any sample is useful until that
    // one has arrived. Newer ones may overtake it, which does not matter to a set whose shards come
    // later.
    const { aggregation, deliveries, ownership } = log.state;
    const isSettled = senders.now.logMillis - deliveries.firstMillis >= this.#latenessMillis;
    const hasBegun =
      aggregation.tracker.beganMillis < Infinity &&
      (isSettled || ownership.formerOwners.length > 0);
    const dropsOriginals = log.state.config?.settings.passesOriginals === false && hasBegun;
    const receipt = { isLeading: true, isReplicated: true, dropsOriginals } as const;
    return counts?.skipped.length ? { ...receipt, counts } : receipt;
  }

  /**
   * Queues the samples of one request that were thinned out, if their series have fallen silent.
   *
   * @returns False if none were due.
   */
  queueLastSamples(): boolean {
    const { log, senders } = this.#dependencies;
    const { aggregation, ownership, leftOut } = log.state;
    if (leftOut.size === 0 || aggregation.isScanning || this.problem() !== undefined) return false;
    const due = this.#lastSamples.takeDue(this.#isCeding());
    if (due === undefined) return false;
    const originals =
      due.batch &&
      this.#passThrough.write(due.batch, {
        tenant: due.tenant,
        prometheusUrl: due.prometheusUrl,
        nowMillis: senders.clock.wallMillis(),
        afterMillis: log.queue.lastEndMillis(passThroughWindow),
        mayBeCopy: false,
        backoff: undefined,
        retryMillis: 0,
        movedMillis: this.#movesOf({ use: ownership.isDivided ? "originals" : "all" }),
      });
    const entry = this.#entryOf({ shardSet: 0, compressed: noSamples });
    this.#append({ ...entry, originals, ...this.#lastSamples.takeChanges() });
    return true;
  }

  /**
   * Whether series are moving to another shard set. Nothing may be left out then: it would come
   * after that set's samples.
   */
  #isCeding(): boolean {
    const { log, senders } = this.#dependencies;
    return log.state.ownership.cedesAround(senders.clock.wallMillis(), formerOwnerMillis);
  }

  /**
   * Waits for the scan. A request would force it to finish in one go, which delays heartbeats for
   * the whole scan.
   */
  async #awaitScan(): Promise<void> {
    const { log, term, timers } = this.#dependencies;
    while (log.state.aggregation.isScanning && !term.signal.aborted) await nextTurn(timers);
  }

  #reread({ samples, compressed }: RoutedPart): SeriesBatch {
    const batch = rereadBatch(uncompress(compressed, this.#scratch), this.#scratch);
    return samples?.isPlain === true || samples?.use === "results"
      ? { ...batch, compressed }
      : batch;
  }

  /** @returns Undefined if the samples are a duplicate. */
  async #ingest(
    part: RoutedPart,
    samples: RoutedSamples,
    batch: SeriesBatch,
  ): Promise<InputCounts | undefined> {
    const { log, senders, taps } = this.#dependencies;
    const { source, tenant, canRepeat } = samples;
    if (this.#isCopy(part)) {
      senders.tally.rejected.repeated += batch.sampleCount;
      return void (await this.#committed());
    }
    this.#makeRoom(batch.seriesCount);
    const { state } = log;
    const { types } = state.aggregation.binder;
    const entry = this.#entryOf(part);
    const { receivedMillis } = entry;
    state.ownership.isDivided ||= entry.isDivided;
    const path = part.isSingle === true ? undefined : this.#pathOf(source);
    const side = part.via === undefined ? 0 : 1;
    const otherMillis = path?.[1 - side] ?? 0;
    const backoff = part.watermark?.backoff;
    const { failedAgoMillis, retryMillis } = senders.watermarks;
    // A request that has hung is that old too, and its loss must not pass for a repetition.
    const mayHaveHung = backoff !== undefined && failedAgoMillis < patienceMillis;
    const isBefore =
      !mayHaveHung && (batch.numbers[0] ?? Infinity) <= Math.max(this.#beforeMillis, otherMillis);
    const mayBeCopy =
      path !== undefined && (isBefore || otherMillis > receivedMillis - 2 * this.#latenessMillis);
    const refused: number[] = [];
    const aggregated = state.ingest(
      batch,
      { tenant, receivedMillis, canRepeat, mayBeCopy },
      samples,
      (series, index) => this.#guard.admits(series, index) || (refused.push(series.begin), false),
    );
    const ingested = gatePassThrough(state.budgets, batch, aggregated, entry);
    const { newestMillis, oldestMillis, isWithoutEffect } = ingested;
    if (path !== undefined && newestMillis > -Infinity) path[side] = newestMillis;
    const { tally } = senders;
    const samplesBefore = tally.samples;
    const counts = tally.add(source, batch, ingested, receivedMillis);
    taps?.offer(tenant, batch, types);
    const { beganMillis } = state.aggregation.tracker;
    // Refused series go by their offsets, and any series may have had the very first sample.
    const isWhole = refused.length > 0 || beganMillis !== entry.beganMillis;
    const logged = isWithoutEffect
      ? undefined
      : (!isWhole && this.#extract(batch, ingested.tracked)) || part.compressed;
    const passing = ingested.passThrough.finish(this.#scratch);
    const nowMillis = senders.clock.wallMillis();
    const afterMillis = log.queue.lastEndMillis(passThroughWindow);
    const arrival = {
      tenant,
      prometheusUrl: samples.prometheusUrl,
      nowMillis,
      afterMillis,
      mayBeCopy,
      backoff,
      retryMillis,
      movedMillis: this.#movesOf(samples),
      thinned: state.thinned && !this.#isCeding() ? state.thinned : undefined,
      lastSamples: this.#lastSamples,
    };
    const thinnedBefore = this.#passThrough.thinnedSamples;
    const originals = passing && this.#passThrough.write(passing, arrival);
    const thinned = this.#passThrough.thinnedSamples - thinnedBefore;
    const copies = (passing?.sampleCount ?? 0) - (originals?.samples ?? 0) - thinned;
    tally.addRepeated(Math.min(copies, tally.samples - samplesBefore));
    this.#append({
      ...entry,
      samples: tally.samples - samplesBefore,
      newestMillis,
      oldestMillis,
      beganMillis,
      batch: logged,
      refused: refused.length > 0 && !isWithoutEffect ? refused : undefined,
      learnt: types.changes.length > 0 ? [...types.changes] : undefined,
      originals,
      ...this.#lastSamples.takeChanges(),
    });
    // Even a duplicate needs the sync, because the original may still be waiting for it.
    if (canRepeat || log.diskProblem === undefined) await this.#committed();
    return counts;
  }

  /**
   * Compresses some runs of a batch's bytes; undefined if that would spare followers less than it
   * costs.
   */
  #extract({ bytes }: SeriesBatch, runs: readonly number[]): Uint8Array | undefined {
    const size = runs.reduce((sum, offset, at) => (at % 2 === 0 ? sum - offset : sum + offset), 0);
    if (2 * size > bytes.length) return undefined;
    const extract = new Uint8Array(this.#scratch.take("selected", size), 0, size);
    for (let at = 0, offset = 0; at < runs.length; at += 2) {
      const run = bytes.subarray(runs[at], runs[at + 1]);
      extract.set(run, offset);
      offset += run.length;
    }
    return compress(extract);
  }

  /**
   * Frees the rows of ended series if new series need room, starting with those too old to return
   * from a gap.
   */
  #makeRoom(count: number): void {
    const { log, term } = this.#dependencies;
    const { state } = log;
    const isFull = (): boolean =>
      state.aggregation.seriesCount + count > state.aggregation.options.maxSeries;
    if (!isFull() || !log.isIdle || state.isBusy) return;
    const closedMillis = state.aggregation.openMillis;
    if (closedMillis === this.#freedMillis) return;
    for (const endedMillis of [closedMillis - lookbackMillis, closedMillis]) {
      term.append({ kind: "forget", closedMillis: -Infinity, endedMillis });
      while (state.hasSteps) term.append({ kind: "step" });
      term.append({ kind: "done" });
      if (!isFull()) return;
    }
    this.#freedMillis = closedMillis;
  }

  /** An entry without samples. */
  #entryOf(origin: RoutedPart): RequestEntry {
    const { log, senders } = this.#dependencies;
    const { samples, lines, isSingle = false } = origin;
    const at = senders.now;
    const isCopyDue = at.logMillis - log.state.deliveries.known.watermarksMillis >= heartbeatMillis;
    return {
      kind: "request",
      at,
      watermarks: isCopyDue ? senders.watermarks.save() : undefined,
      isDivided: isDivided(origin),
      source: samples?.source ?? "",
      tenant: samples?.tenant ?? "",
      // After a jump of the system clock, it is not known at first whether the old or the new time
      // is right. The later of the two decides which samples are rejected as too far in the future.
      receivedMillis: at.wallMillis + Math.max(0, senders.clock.stepMillis()),
      samples: 0,
      newestMillis: -Infinity,
      oldestMillis: Infinity,
      heardMillis: origin.newestMillis,
      beganMillis: log.state.aggregation.tracker.beganMillis,
      windowsMillis: origin.windowsMillis,
      expectsDisorder: origin.expectsDisorder,
      lines: lines && { entrance: lines.entrance, serial: lines.serial, isSingle },
    };
  }

  #append(request: RequestEntry): void {
    const { term, senders } = this.#dependencies;
    appendAdmissions(this.#dependencies);
    term.append(request);
    senders.note(request);
  }

  async #committed(): Promise<void> {
    const { term, timers } = this.#dependencies;
    const committed = term.committed("synced").then(() => true);
    if ((await within(timers, requestMillis, committed)) === true) return;
    // Further requests would only pile up in memory.
    this.#overdue ??= committed.catch(() => undefined).finally(() => (this.#overdue = undefined));
    throw new NotReadyError(unconfirmed);
  }

  /**
   * Whether StatsD lines have been counted already. A sender may write them to every replica, and a
   * duplicate looks the same as an equal line. So only one replica's lines count, until that
   * replica is gone or gets no more.
   */
  #isCopy({ lines, isSingle }: RoutedPart): boolean {
    const { log, term, senders } = this.#dependencies;
    const { serials, entrance, deliveries } = log.state;
    if (lines === undefined) return false;
    if (serials.get(lines.entrance) === lines.serial) return true;
    if (isSingle === true || entrance === undefined || entrance === lines.entrance) return false;
    const afterMillis = senders.now.logMillis - lines.ageMillis - deliveries.known.linesMillis;
    return afterMillis < (term.isPresent(entrance) ? idleEntranceMillis : copyMillis);
  }

  #pathOf(source: string): [number, number] {
    if (this.#paths.size >= maxSenders) this.#paths.clear();
    const path = this.#paths.get(source) ?? [0, 0];
    this.#paths.set(source, path);
    return path;
  }

  #movesOf({ use }: Pick<RoutedSamples, "use">): PassThroughArrival["movedMillis"] {
    const { log, senders } = this.#dependencies;
    const { ownership } = log.state;
    const sinceMillis = senders.clock.wallMillis() - patienceMillis;
    return ownership.formerPassThroughOwners.some((each) => each.cutoverMillis > sinceMillis)
      ? (spread, atMillis) => ownership.movedMillis(use === "all" ? undefined : spread, atMillis)
      : undefined;
  }
}

const unconfirmed =
  "the leader waits for its disk or a follower to confirm earlier samples; it can go on without a follower only while the store responds";
