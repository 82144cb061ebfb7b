/**
 * Decides which samples this shard set passes through, and writes what a receiver needs when a
 * series changes between passing through and being counted. A gauge and the result with its name
 * change places at one timestamp, so that their sum stays whole:
 *
 * ```text
 *           12:00           12:01           12:02           12:03
 * input    ─5─|───────────────×               |               |5───5───5──
 * result      |               5───────────────5───────────────5×
 *             the rule comes                                  the rule goes
 * ```
 *
 * A total begins with a 0 of its own, so a counter ends at its first sample that is counted.
 */
import {
  type BatchSelection,
  hashedLayoutOf,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import { allShards } from "../model/ownership.ts";
import type { Share, Use } from "../model/routed-part.ts";
import type { Sample } from "../model/sample.ts";
import { absent } from "../series/interner.ts";
import { SeriesIndex } from "../series/series-index.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { Aggregation } from "./aggregation.ts";
import { lookbackMillis } from "./counter.ts";
import type { Disposition, Selection } from "./matching/selector.ts";
import type { SeriesType } from "./matching/series-type.ts";

/** Knows what this shard set has passed through lately. */
export interface PassHistory {
  /** The newest timestamp of the series at `index` of a hashed layout; -Infinity if there is none. */
  newestMillis(tenant: string, layout: Int32Array, index: number): number;
}

export class Passing {
  /** The place of the current series in its batch. */
  index = 0;
  /** The type that the request states for the current sample. */
  statedType: SeriesType | undefined;
  /**
   * The ingester sets the next fields for an unusual sample, and {@link Passing.settle} clears
   * them. This one is the sample's selection, if more than its disposition may matter.
   */
  selection: Selection | undefined;
  /** Whether its series has found no room in the table. */
  isBeyondLimit = false;
  /** Whether it has found none, but another scraper's copy of it is counted. */
  isCountedByTwin = false;
  /** Whether it is a gauge's, and too late for a result that lacks its series. */
  isLate = false;
  /** Whether its series has just got a row, or has had no type or no punctual sample until now. */
  hasNewBinding = false;
  /** Whether several rules may count its series, so that a close may have changed its outputs. */
  mayHaveNewBinding = false;
  /** The timestamp of the sample before it, if its series has a row and has not ended. */
  beforeMillis: number = -Infinity;
  readonly #aggregation: Aggregation;
  readonly #history: PassHistory | undefined;
  readonly #series: SeriesRef;
  readonly #sample: Sample;
  /** The series that have switched at a change of rules or types, by the time of that change. */
  readonly #switched = new Map<number, SeriesIndex>();
  /** When a request has last changed the type of a metric. */
  #learntMillis = -Infinity;
  /** The next fields describe the current batch. */
  #batch: SeriesBatch | undefined;
  #hashedLayout: Int32Array | undefined;
  /** When late gauges have passed in it, by their keys. The history does not know that yet. */
  readonly #lateMillis = new Map<string, number>();
  #receivedMillis = 0;
  #use: Use = "all";
  #fromMillis = -Infinity;
  #untilMillis = Infinity;

  /** @param series - The ingester's current series, and `sample` its current sample. */
  constructor(
    aggregation: Aggregation,
    history: PassHistory | undefined,
    series: SeriesRef,
    sample: Sample,
  ) {
    this.#aggregation = aggregation;
    this.#history = history;
    this.#series = series;
    this.#sample = sample;
  }

  begin(batch: SeriesBatch, share: Share, receivedMillis: number): void {
    this.#batch = batch;
    this.#receivedMillis = receivedMillis;
    this.#use = share.use;
    this.#fromMillis = share.fromMillis ?? -Infinity;
    this.#untilMillis = share.untilMillis ?? Infinity;
    for (const millis of this.#switched.keys())
      if (receivedMillis > millis + 2 * lookbackMillis) this.#switched.delete(millis);
  }

  /** Ends a batch, so that its buffer can be freed. */
  finish(): void {
    this.#batch = this.#hashedLayout = undefined;
    if (this.#lateMillis.size > 0) this.#lateMillis.clear();
    this.#learntMillis = this.#lastLearntMillis();
  }

  /** Whether this instance is the one that passes the batch's samples with this timestamp through. */
  passes(atMillis: number): boolean {
    if (this.#use === "all") return this.#aggregation.options.ownership.passesThrough(atMillis);
    const isInShare = this.#fromMillis <= atMillis && atMillis < this.#untilMillis;
    return this.#use === "originals" && isInShare;
  }

  /**
   * Finishes the current sample, once it has been ingested.
   *
   * @param row - The row of its series, if any.
   * @returns Whether this instance passes it through.
   */
  // Hot: test/bench/aggregator.
  settle(disposition: Disposition, row: number, passThrough: BatchSelection): boolean {
    const mayBeCounted = this.hasNewBinding || this.mayHaveNewBinding || this.isCountedByTwin;
    if (this.selection === undefined && !mayBeCounted && !disposition.wasPassedThrough)
      return disposition.isPassedThrough && this.passes(this.#sample.atMillis);
    // A follower finds what has passed through in the log.
    const passes = this.#untilMillis > -Infinity && this.#settle(disposition, row, passThrough);
    this.selection = undefined;
    this.isBeyondLimit = this.hasNewBinding = this.mayHaveNewBinding = false;
    this.isCountedByTwin = this.isLate = false;
    this.beforeMillis = -Infinity;
    return passes;
  }

  /** When the current series has last passed through; -Infinity unless a query still sees that. */
  passedMillis(): number {
    const known = this.#history?.newestMillis(this.#series.tenant, this.#layout(), this.index);
    const late = this.#lateMillis.size > 0 ? this.#lateMillis.get(this.#series.key()) : undefined;
    const millis = Math.max(known ?? -Infinity, late ?? -Infinity);
    return millis > this.#sample.atMillis - lookbackMillis ? millis : -Infinity;
  }

  #settle(disposition: Disposition, row: number, passThrough: BatchSelection): boolean {
    const { selection } = this;
    if (this.hasNewBinding || this.isCountedByTwin) this.#uncount();
    if (selection !== undefined && this.isLate) return this.#passLate(selection);
    if (selection !== undefined && this.isBeyondLimit) {
      const standsIn = selection.passesAtLimit && !selection.isPassedThrough;
      const isOwn = this.#ownsResultOf(selection);
      if (isOwn) this.#count(selection, selection.limited, !standsIn || !selection.addsUp);
      if (standsIn) return isOwn;
    }
    if (!disposition.isPassedThrough) {
      if (selection?.passedDespite.length && this.#ownsResultOf(selection))
        this.#count(selection, selection.passedDespite, true);
      this.#endIfPassed(disposition, row, passThrough);
      return false;
    }
    const isRouted = selection?.isInDoubt === true && this.#use !== "all";
    const isOwn = isRouted ? this.#ownsResultOf(selection) : this.passes(this.#sample.atMillis);
    if (!isOwn || selection === undefined) return isOwn;
    this.#count(selection, selection.passedDespite, !selection.addsUp);
    return this.#resume(selection, row, passThrough);
  }

  /** @returns Whether this instance passes the current sample of a late gauge through. */
  #passLate(selection: Selection): boolean {
    if (!this.#ownsResultOf(selection)) return false;
    const rules = selection.limited.map(({ rule }) => ({ rule, cause: "late" as const }));
    this.#count(selection, rules, false);
    const { atMillis, isMarker } = this.#sample;
    const passedMillis = this.passedMillis();
    if (isMarker && passedMillis === -Infinity) return false;
    this.#lateMillis.set(this.#series.key(), Math.max(atMillis, passedMillis));
    return true;
  }

  /**
   * Whether this shard set stands for the current series' results. Routers know neither types nor
   * the limit of series, so it is the one that passes the series through if it cannot count it.
   */
  #ownsResultOf(selection: Selection): boolean {
    const { binder, options } = this.#aggregation;
    const { atMillis } = this.#sample;
    if (this.#use === "originals") return false;
    if (options.ownership.signature === allShards) return true;
    // Unless shards or rules are about to change, a router sends such a series only to its owner.
    const isLasting = this.#untilMillis === Infinity && selection.scope.untilMillis === Infinity;
    const isInShare = this.#use === "results" && this.#fromMillis <= atMillis;
    if (isInShare && isLasting && selection.hasOneOutput) return true;
    const key = binder.owningKeyOf(this.#series, selection, atMillis);
    return key !== undefined && options.ownership.owns(key, atMillis);
  }

  #count({ metric: { name } }: Selection, rules: Selection["limited"], isMissing: boolean): void {
    if (rules.length === 0) return;
    if (this.#sample.isMarker) return this.#uncount();
    const { tenant } = this.#series;
    const hash = this.#hash();
    const sighting = { tenant, name, hash, isMissing, nowMillis: this.#receivedMillis };
    for (const each of rules) this.#aggregation.binder.passed.note(each, sighting);
  }

  /** Takes the current series out of the counts of those that rules leave alone. */
  #uncount(): void {
    const { binder } = this.#aggregation;
    if (binder.passed.isEmpty) return;
    const { limited } = binder.select(this.#series, this.statedType, this.#sample.atMillis);
    const series = { tenant: this.#series.tenant, hash: this.#hash() };
    for (const { rule } of limited) binder.passed.remove(rule, series);
  }

  #hash(): number {
    return this.#layout()[this.index * seriesLayout.stride + seriesLayout.hash] ?? 0;
  }

  /** Sends a staleness marker for the current series, if it has passed through until this sample. */
  #endIfPassed(disposition: Disposition, row: number, passThrough: BatchSelection): void {
    const { fromMillis, isTracked, isUnfit, wasPassedThrough } = disposition;
    const { atMillis } = this.#sample;
    const isAtCutover = wasPassedThrough && atMillis < fromMillis + lookbackMillis;
    const learntMillis = this.mayHaveNewBinding ? this.#lastLearntMillis() : -Infinity;
    const mayBeTyped = atMillis < learntMillis + lookbackMillis;
    if (isAtCutover && this.passes(atMillis)) {
      if (mayBeTyped) this.#isFirstSince(learntMillis);
      const hasRow = row !== absent && isTracked && !isUnfit;
      if (hasRow || this.#isFirstSince(fromMillis))
        this.#end(row, this.passedMillis(), passThrough);
      return;
    }
    // Otherwise it may have lacked a type or room, or have been late.
    if (!this.hasNewBinding && !mayBeTyped && !this.isCountedByTwin) return;
    const millis = this.passedMillis();
    if (millis === -Infinity) return;
    const selection = this.#aggregation.binder.select(this.#series, this.statedType, atMillis);
    // The result with the series' own labels may be another shard set's.
    if (selection.continuesSeries) return;
    // What has passed before a cut-over is ended by the shard set that had it then.
    if (selection.wasPassedThrough && millis < selection.fromMillis) return;
    if (isAtCutover && millis >= atMillis) return;
    // The history takes a marker for a sample, so it cannot tell whether the series has had one.
    const periodMillis = atMillis - (atMillis % (2 * lookbackMillis));
    const mayRecur = mayBeTyped || this.isCountedByTwin;
    if (mayRecur && !this.#isFirstSince(mayBeTyped ? learntMillis : periodMillis)) return;
    this.#end(row, millis, passThrough);
  }

  #lastLearntMillis(): number {
    const { changes } = this.#aggregation.binder.types;
    return changes.length > 0 ? this.#receivedMillis : this.#learntMillis;
  }

  /** Ends the current series at the receivers, whose last sample of it is at `passedMillis`. */
  #end(row: number, passedMillis: number, passThrough: BatchSelection): void {
    const { binder, outputs, tracker } = this.#aggregation;
    const series = this.#series;
    const { atMillis, isMarker } = this.#sample;
    const { gaugeWindowMillis, scope } = binder.select(series, this.statedType, atMillis);
    // This is a late sample, and the series passes through under later rules.
    if (passedMillis >= scope.untilMillis) return;
    const key = series.key();
    // No marker is sent if an output continues the series under the same labels.
    if (outputs.sending(key, series.tenant).length > 0) return;
    let millis = atMillis;
    if (gaugeWindowMillis > 0 && !isMarker) {
      // The window in which ingestion began has no result.
      const first = Math.ceil(Math.min(tracker.beganMillis, atMillis) / gaugeWindowMillis);
      const countedMillis = Math.min(atMillis, this.#twinMillis(row, scope.fromMillis));
      const window = Math.max(first, Math.floor(countedMillis / gaugeWindowMillis));
      millis = Math.min((window + 1) * gaugeWindowMillis, atMillis + lookbackMillis);
    }
    // Behind routers, both parts of a request can end the series.
    if (millis > atMillis && millis === passedMillis) return;
    // A request that is sent again may be counted after it has passed through.
    passThrough.addMarker(key, Math.max(millis, passedMillis + 1));
  }

  /**
   * The oldest recent sample from `fromMillis` on by which another scraper's copy of a series has
   * counted in its place; Infinity if there is none.
   */
  #twinMillis(row: number, fromMillis: number): number {
    const { table, bindings } = this.#aggregation;
    const { index, states, history } = table;
    if (row === absent || !index.twins.standsBy(row)) return Infinity;
    const leader = index.twins.leaderOf(row);
    const { outputs = [] } = bindings.get(states.ownerAt(row)) ?? {};
    if (leader === absent || outputs.some(({ isRenamed }) => !isRenamed)) return Infinity;
    const sinceMillis = Math.max(fromMillis, this.#sample.atMillis - lookbackMillis);
    let millis = Infinity;
    let state: SeriesState | undefined = states.read(leader, new SeriesState());
    for (
      ;
      state !== undefined && state.lastMillis >= sinceMillis;
      state = history.before(leader, state)
    ) {
      if ((state.flags & seriesFlags.hasEnded) !== 0) break;
      millis = state.lastMillis;
    }
    return millis;
  }

  /**
   * Repeats the first value of a gauge whose rule has gone right after the rule's last result.
   *
   * @returns Whether the sample itself passes through too.
   */
  #resume(selection: Selection, row: number, passThrough: BatchSelection): boolean {
    const { formerGaugeWindowMillis: windowMillis, fromMillis } = selection;
    const { atMillis, value, isMarker, histogram } = this.#sample;
    if (windowMillis === 0 || isMarker || histogram !== undefined) return true;
    const resultMillis = Math.floor(fromMillis / windowMillis) * windowMillis;
    // Behind routers this shard set has no row, and takes a series that comes soon for an old one.
    const wasCounted =
      this.#use === "originals"
        ? atMillis < fromMillis + Math.min(windowMillis, lookbackMillis)
        : this.beforeMillis < fromMillis && this.beforeMillis > atMillis - lookbackMillis;
    if (!wasCounted || atMillis === resultMillis + 1) return true;
    // A sample at the time of the last result moves behind it.
    const passes = atMillis > resultMillis;
    if (this.passedMillis() > resultMillis) return passes;
    if (row === absent && !this.#isFirstSince(fromMillis)) return passes;
    const key = this.#series.key();
    passThrough.addEarlier({ series: this.index, key, atMillis: resultMillis + 1, value });
    return passes;
  }

  /** Whether the current series is seen for the first time since a change. */
  #isFirstSince(changeMillis: number): boolean {
    const switched = this.#switched.get(changeMillis) ?? new SeriesIndex();
    this.#switched.set(changeMillis, switched);
    if (switched.isFull || switched.find(this.#series) !== absent) return false;
    switched.add(this.#series);
    return true;
  }

  #layout(): Int32Array {
    return (this.#hashedLayout ??= this.#batch ? hashedLayoutOf(this.#batch) : new Int32Array());
  }
}
