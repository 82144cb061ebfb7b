/**
 * Aggregates samples in windows by their own timestamps, by the rules in force at that time.
 *
 * ```text
 * rows of the table                  binding  output
 * requests{route="/a",pod="1"}  ─┐
 * requests{route="/a",pod="2"}  ─┴─► 0 ─────► requests_by_route{route="/a"}   windows until 12:01, 12:02
 * requests{route="/b",pod="1"}  ───► 1 ─────► requests_by_route{route="/b"}   windows until 12:01, 12:02
 * up{pod="1"}                        no row: passes through, or is dropped
 * ```
 *
 * Results depend only on the samples and the rules, not on this process or its clock. So all
 * replicas that apply the same log have the same results.
 */
import type { Plan } from "@quorate/planner";
import { type NativeHistogram, type SeriesKey, staleMarker } from "@quorate/samples";
import type { FlushWindow } from "../model/flush.ts";
import type { Ownership } from "../model/ownership.ts";
import { BindingTable } from "./matching/binding.ts";
import { Binder, type BinderOptions } from "./matching/binder.ts";
import { absent } from "../series/interner.ts";
import type { SeriesIndex } from "../series/series-index.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import { SeriesTable } from "../series/series-table.ts";
import { findEndings } from "./endings.ts";
import { admit } from "./feeds/cap-feeder.ts";
import type { HistogramAdjustment } from "./histogram-total.ts";
import { acceptedMillis } from "../model/times.ts";
import { findLags } from "./lags.ts";
import type { Output, Results, WindowGroup } from "./output.ts";
import { endWith, OutputSet } from "./output-set.ts";
import { Tracker, type TrackerOptions } from "./tracker.ts";

export interface AggregationOptions extends BinderOptions, TrackerOptions {
  readonly ownership: Pick<
    Ownership,
    "has" | "owns" | "passesThrough" | "routedSince" | "signature"
  >;
  /** The most input series that rules may aggregate. Samples of further series are rejected. */
  readonly maxSeries: number;
  /** Whether its budget lets a new input series have a row in `index`. @default always */
  admitsInput?(series: SeriesRef, index: SeriesIndex): boolean;
}

/** A callback that receives one sample of an output series. */
export type Emit = (
  key: SeriesKey,
  timestampMillis: number,
  value: number | NativeHistogram,
  plan: Plan,
  startMillis?: number,
) => void;

/** How many outputs are closed before the event loop gets a turn. */
const outputsPerSlice = 2_000;

/**
 * The state of all input series and outputs. `Ingester` adds samples to it. Long operations are
 * generators, so that the caller can yield to the event loop between their steps.
 */
export class Aggregation {
  readonly options: AggregationOptions;
  readonly table: SeriesTable;
  readonly bindings: BindingTable = new BindingTable();
  readonly outputs: OutputSet;
  readonly binder: Binder;
  readonly tracker: Tracker;
  /**
   * How many native histograms among the results were not the plain sum of their inputs, by cause.
   */
  readonly adjustedHistograms: Record<HistogramAdjustment, number> = {
    bucket_limit: 0,
    mixed_buckets: 0,
    restart: 0,
  };
  /**
   * Whether {@link Aggregation.close} is scanning the input series, which must not change during
   * the scan.
   */
  isScanning = false;

  /** @param parts - The series table and outputs of a restored state, if there is one. */
  constructor(
    options: AggregationOptions,
    parts: { readonly table?: SeriesTable; readonly outputs?: OutputSet } = {},
  ) {
    this.options = options;
    this.table = parts.table ?? new SeriesTable();
    this.outputs = parts.outputs ?? new OutputSet();
    this.binder = new Binder(options, this.table.index, this.outputs);
    this.tracker = new Tracker(options, this.table, this.bindings, this.binder);
    this.noteClosed();
  }

  /** The number of input series that rules aggregate. */
  get seriesCount(): number {
    return this.table.index.size;
  }

  /** The number of output series for each metric name. */
  get outputCounts(): ReadonlyMap<string, number> {
    return this.outputs.counts;
  }

  /** Each window length in use, with the end of its last closed window. */
  get closed(): readonly (readonly [windowMillis: number, closedMillis: number])[] {
    return [...this.outputs.schedules.values()].map((schedule) => [
      schedule.windowMillis,
      schedule.closedMillis,
    ]);
  }

  /** Whether some output waits for its inputs. */
  get hasLag(): boolean {
    for (const { levels } of this.outputs.groups)
      for (const { lag } of levels[0] ?? []) if (lag !== undefined && !lag.mayBeIdle) return true;
    return false;
  }

  /** The start of the oldest open window. */
  get openMillis(): number {
    return Math.min(...this.outputs.groups.map(({ closedMillis }) => closedMillis));
  }

  /**
   * The oldest window, of any length, that ends by `closableMillis` of its length and is not
   * closed.
   */
  nextDue(closableMillis: (windowMillis: number) => number): FlushWindow | undefined {
    let due: FlushWindow | undefined;
    for (const windowMillis of this.outputs.schedules.keys()) {
      const lastEndMillis = Math.floor(closableMillis(windowMillis) / windowMillis) * windowMillis;
      const endMillis = this.nextEnd(windowMillis, lastEndMillis) ?? Infinity;
      if (endMillis < (due?.endMillis ?? Infinity)) due = { windowMillis, endMillis };
    }
    return due;
  }

  /**
   * The end of the next window of length `windowMillis` to close; undefined if all that end by
   * `lastEndMillis` are closed.
   */
  nextEnd(windowMillis: number, lastEndMillis: number): number | undefined {
    const { closedMillis, groups } = this.outputs.scheduleOf(windowMillis);
    if (!(closedMillis < lastEndMillis)) return undefined;
    // Windows without results are skipped.
    let endMillis = lastEndMillis;
    for (const { levels, delayMillis } of groups) {
      for (const outputs of levels) {
        for (const output of outputs) {
          if (output.isActive && closedMillis > -Infinity) return closedMillis + windowMillis;
          endMillis = Math.min(endMillis, output.firstEndMillis + delayMillis);
        }
      }
    }
    return Math.max(endMillis, closedMillis + windowMillis);
  }

  /**
   * Finds the new outputs of each input series after a change of rules. It works in steps, so that
   * {@link Aggregation.close} does not block the event loop with that.
   */
  *prepareClose(windowMillis: number, endMillis: number): Generator<undefined> {
    const { groups } = this.outputs.scheduleOf(windowMillis);
    // Series may be about to get their first output here, and checkpoints hold no group without
    // one.
    if (groups.length === 0) yield* this.tracker.refreshBindings(endMillis);
    for (const group of groups) yield* this.tracker.refreshBindings(endWith(group, endMillis));
  }

  /**
   * Closes the windows that are flushed at `endMillis`, which must come from {@link
   * Aggregation.nextEnd}, and emits their results. From the first step on, further samples for
   * these windows are late.
   *
   * @param slowReachedMillis - The newest timestamp from senders that are late, or about to be.
   * @param hasCompanions - Whether all receivers can use the series of `companions.ts`.
   */
  *close(
    windowMillis: number,
    endMillis: number,
    emit: Emit,
    slowReachedMillis?: number,
    hasCompanions: boolean = false,
  ): Generator<undefined> {
    this.bindings.pending.settleAll();
    const schedule = this.outputs.scheduleOf(windowMillis);
    const due = [];
    this.isScanning = true;
    for (const group of schedule.groups)
      for (const end of endsOf(group, schedule.closedMillis, endMillis)) {
        const lags = yield* findLags(this, group, end, slowReachedMillis);
        yield* this.tracker.carryInto(group, end, lags, this.options.ownership.routedSince(end));
        const endings = yield* findEndings(this, group, end);
        for (const [output, { lag }] of lags) output.lag = lag;
        group.closedMillis = end;
        due.push({ group, end, lags, endings });
      }
    this.isScanning = false;
    schedule.closedMillis = endMillis;
    this.noteClosed();
    let left = outputsPerSlice;
    const ended: Ended[] = [];
    // An output can end a series in one window both as its own and as an inherited one.
    const noteEnd: Results["end"] = (output, key, end) => {
      const recent = ended.slice(-output.keys.length);
      if (!recent.some((each) => each[0] === output && each[1] === key && each[2] === end))
        ended.push([output, key, end]);
    };
    for (const { group, end, lags, endings } of due.sort((a, b) => a.end - b.end)) {
      for (const [level, outputs] of group.levels.entries()) {
        const results = this.#resultsOf(level, emit, noteEnd, hasCompanions);
        admit(outputs, end);
        for (const output of outputs) {
          const { fromMillis = end - windowMillis, untilMillis = end } = lags.get(output) ?? {};
          const isHeavy = output.plan.kind.startsWith("histogram") || output.consumes === "series";
          for (let at = fromMillis + windowMillis; at <= untilMillis; at += windowMillis) {
            // An output that catches up may resume after it has ended.
            if (ended.at(-1)?.[0] === output && output.windowEnding(at) !== undefined) {
              const own = ended.splice(ended.findLastIndex(([other]) => other !== output) + 1);
              for (const each of own) this.#markStale(each, emit);
            }
            output.close(at, results);
            left -= isHeavy ? 100 : 1;
          }
          const markerMillis = endings.size === 0 ? undefined : endings.get(output);
          if (markerMillis !== undefined && untilMillis === end)
            output.retire(markerMillis, end, results);
          if (left <= 0) left = (yield) ?? outputsPerSlice;
        }
      }
    }
    // Staleness markers come last: only now is it known whether another output continues the
    // series.
    for (const each of ended) {
      this.#markStale(each, emit);
      if (--left <= 0) left = (yield) ?? outputsPerSlice;
    }
  }

  /**
   * Removes input series and outputs whose last sample is more than `--series-ttl` before
   * `closedMillis`.
   *
   * @param endedMillis - Input series with a staleness marker before this time are removed too.
   */
  *forget(closedMillis: number, endedMillis: number = -Infinity): Generator<undefined> {
    const { index, states } = this.table;
    const { groups } = this.outputs;
    const delayMillis = Math.max(0, ...groups.map((group) => group.delayMillis));
    const beforeMillis = closedMillis - delayMillis - this.options.seriesTtlMillis;
    // Open windows of `growth-statistics` refer to series by row, so those rows cannot be reused
    // yet.
    const referringMillis = groups
      .filter(({ levels: [outputs = []] }) => [...outputs].some(refersToRows))
      .reduce((min, group) => Math.min(min, group.closedMillis), beforeMillis);
    for (let row = 0, work = 0; row < index.end; row++) {
      if (++work > 200_000) work = (yield) ?? 0;
      if (!index.has(row)) continue;
      const limitMillis = states.hasEndedAt(row)
        ? Math.max(endedMillis, referringMillis)
        : referringMillis;
      if (states.lastMillisAt(row) >= limitMillis) continue;
      if (states.ownerAt(row) !== absent) this.bindings.move(states.ownerAt(row), undefined);
      this.table.remove(row);
      work += 20;
    }
    yield* this.outputs.forget(beforeMillis, this.options.seriesTtlMillis);
  }

  /**
   * Tells the tracker how far back it needs the history of samples. Call it after adding groups or
   * closing windows.
   */
  noteClosed(): void {
    // The history checks its capacity only when it wraps, perhaps just after a close, so it gets a
    // spare window.
    const starts = this.outputs.groups.map((group) => group.closedMillis - group.windowMillis);
    this.tracker.historyMillis = starts.length === 0 ? -Infinity : Math.min(...starts);
  }

  /** Emits the staleness marker of a series, unless another output continues it. */
  #markStale([output, key, end]: Ended, emit: Emit): void {
    // The output of a feeder does not exist before the feeder has closed its first window.
    const isFed = this.outputs.feeding(output).some((other) => isToCome(other, end));
    const heirs = this.outputs.overlapping(output).filter((other) => continues(other, key, end));
    if (!isFed && heirs.length === 0) emit(key, end, staleMarker, output.plan);
    for (const heir of heirs) if (!heir.shows(key)) heir.inheritedMillis = end;
  }

  #resultsOf(level: number, emit: Emit, end: Results["end"], hasCompanions: boolean): Results {
    const { ownership, seriesTtlMillis } = this.options;
    // The window in which the first sample was ingested is not sent, since its result would be
    // partial. That does not concern an output whose late inputs have begun in an earlier one.
    const wants = (output: Output, startMillis: number): boolean => {
      const { beganMillis } = this.tracker;
      const isFirst =
        startMillis < beganMillis && beganMillis < startMillis + output.plan.windowMillis;
      return (!isFirst || output.hasResults) && ownership.owns(output.lastKey, startMillis);
    };
    return {
      ttlMillis: seriesTtlMillis,
      wants,
      emit: ({ plan, totalStartMillis }, key, atMillis, value) =>
        emit(key, atMillis, value, plan, totalStartMillis),
      companionsOf: ({ plan, group, totalStartMillis }) => {
        if (!hasCompanions) return undefined;
        const { index } = this.table;
        return {
          earliestMillis: Math.max(totalStartMillis, group.closedMillis - 0.75 * acceptedMillis),
          keyOf: (row) => (row >= 0 && index.has(row) ? index.read(row).key() : undefined),
          emit: (key, atMillis, value) => emit(key, atMillis, value, plan),
        };
      },
      adjustHistogram: (cause) => void (this.adjustedHistograms[cause] += 1),
      begin: (output, endMillis) => {
        for (const other of this.outputs.overlapping(output)) output.succeed(other, endMillis);
      },
      end,
      mark: ({ plan }, key, atMillis) => emit(key, atMillis, staleMarker, plan),
      nextOf: (output) => this.outputs.nextOf(output, level),
      contextOf: (output, endMillis) => ({
        target: (key) => this.outputs.fedBy(output, level, key).windowAt(endMillis - 1),
        endOf: (rule, sinceMillis) => this.binder.endOf(rule, sinceMillis),
        others: (closedMillis) =>
          this.outputs
            .feeding(output)
            .flatMap((other) => (other.closedMillis >= closedMillis && other.feeder) || []),
        hasAllSince: (millis) => millis >= this.tracker.beganMillis && wants(output, millis),
        isSettled: (atMillis, sinceMillis) => this.tracker.isSettled(atMillis, sinceMillis),
      }),
    };
  }
}

/** An output series that has gone stale in the window with this end. */
type Ended = readonly [output: Output, key: SeriesKey, endMillis: number];

function refersToRows({ plan }: Output): boolean {
  return plan.kind === "growth-statistics";
}

/**
 * The ends of a group's windows that go into the flush at `flushMillis`. That is usually one
 * window. After a change of rules, windows can be held back while the old rule waits for late
 * samples (see `Hold`); they then go into one flush together.
 */
function endsOf(group: WindowGroup, beforeMillis: number, flushMillis: number): readonly number[] {
  const { windowMillis, closedMillis, hold = [0, -Infinity] } = group;
  const lastMillis = endWith(group, flushMillis);
  const ends: number[] = [];
  if (beforeMillis < hold[1] && closedMillis > -Infinity) {
    const heldMillis = Math.min(lastMillis, hold[1]);
    for (let end = closedMillis + windowMillis; end < heldMillis; end += windowMillis)
      ends.push(end);
  }
  return lastMillis > closedMillis ? [...ends, lastMillis] : [];
}

/**
 * Whether `other` keeps writing the series `key` that another output has ended, so no marker is
 * due.
 */
function continues(other: Output, key: SeriesKey, endMillis: number): boolean {
  return other.keys.includes(key) && (isToCome(other, endMillis) || other.shows(key));
}

/**
 * An output that lags, or has a longer window or lateness, has not closed up to this time, and may
 * still have a result.
 */
function isToCome(output: Output, endMillis: number): boolean {
  const hasBegun = output.isActive || output.firstEndMillis - output.plan.windowMillis < endMillis;
  return output.closedMillis < endMillis && hasBegun;
}
