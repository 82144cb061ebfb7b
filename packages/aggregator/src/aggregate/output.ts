import { isAlike, lastKeyOf, type Plan, resultKeysOf } from "@quorate/planner";
import type { NativeHistogram, SeriesKey } from "@quorate/samples";
import { limitBuckets } from "@quorate/samples/internal";
import { type CompanionContext, writeCompanion } from "./companions.ts";
import { emptied, lookbackMillis } from "./counter.ts";
import type { FeedContext, Feeder } from "./feeds/feeder.ts";
import { feederOf } from "./feeds/index.ts";
import { cutGaps, noteLateness } from "./first-gaps.ts";
import { breakMillisOf, type Debt, missedAfter, shareOf, spreadGaps } from "./gaps.ts";
import {
  addToTotal,
  type HistogramAdjustment,
  maxBuckets,
  needsRestart,
  windowsBetweenRestarts,
} from "./histogram-total.ts";
import type { OutputKind, Period, Window } from "./kinds/accumulator.ts";
import { outputKinds } from "./kinds/index.ts";
import { fillOpenGaps } from "./open-gaps.ts";
import { createMemory, type StepMemory, transform } from "./steps.ts";

/** Outputs with the same window length and lateness, whose windows are therefore closed together. */
export interface WindowGroup extends Pick<Plan, "windowMillis" | "delayMillis" | "hold"> {
  /** The end of the group's last closed window. */
  closedMillis: number;
  /**
   * The outputs in the order of closing: level 0 is computed from samples, level 1 from results of level
   * 0, and so on.
   */
  readonly levels: Set<Output>[];
  /**
   * The period of the window that was opened last. Outputs share the object, so it stays in the CPU
   * cache.
   */
  lastPeriod: Period | undefined;
}

/** What an output needs from the aggregation while it closes a window, and where its results go. */
export interface Results {
  /** A total restarts from 0 if its output had no samples for this long. */
  readonly ttlMillis: number;
  /**
   * Whether this instance sends the results of the window that starts at `startMillis`. If not, totals
   * restart from 0.
   */
  wants(output: Output, startMillis: number): boolean;
  emit(output: Output, key: SeriesKey, atMillis: number, value: number | NativeHistogram): void;
  /** Called before an output emits its first result, or its first one after going stale. */
  begin(output: Output, endMillis: number): void;
  /** Called when an output series has gone stale. */
  end(output: Output, key: SeriesKey, endMillis: number): void;
  /** The output of the next rollup in an M3 pipeline, which receives this output's results. */
  nextOf(output: Output): Output;
  /** The context for the feeder of `output`, while it closes the window that ends at `endMillis`. */
  contextOf(output: Output, endMillis: number): FeedContext;
  /** The version that the log uses. */
  readonly version: number;
  /** What an output needs to write companions; undefined if a receiver cannot use them. */
  companionsOf(
    output: Output,
  ): Pick<CompanionContext, "earliestMillis" | "keyOf" | "emit"> | undefined;
  /** Whether the rule that maps a row to the output is in force in the window that ends at `endMillis`. */
  feeds(row: number, output: Output, endMillis: number): boolean;
  /** The timestamp of the newest sample of the input series in a row. */
  lastMillisOf(row: number): number;
  /** Reports an increase that was left out of the output, because it built up in a gap. */
  leaveOut(output: Output, increase: number): void;
  /** Reports that a native histogram is not the plain sum of its inputs. */
  adjustHistogram(cause: HistogramAdjustment): void;
}

/** The part of an output's state that its next results continue from. */
export interface OutputTotals {
  readonly plan: Plan;
  readonly memories: StepMemory[];
  readonly histogramTotal: NativeHistogram | undefined;
  readonly activeMillis: number;
  readonly openResults: number;
  /** The timestamp of the last result; absent in states of earlier releases. */
  readonly resultMillis?: number | undefined;
  /** The time from which the total counts; absent or 0 if that is unknown. */
  readonly totalStartMillis?: number | undefined;
  /** The start of the window in which `histogramTotal` last restarted to change its buckets, if it has. */
  readonly restartMillis?: number | undefined;
  /** A bit for each of the last windows that had late samples. */
  readonly lateWindows?: number | undefined;
}

/** The progress of an output that waits for its inputs while its group continues. See `lags.ts`. */
export interface Lag {
  /** The end of its own last closed window. */
  readonly closedMillis: number;
  /** The end of its newest open window when the group last closed one; `closedMillis` if it had none. */
  readonly frontMillis: number;
  /** Whether its inputs are deltas, which are also silent while nothing happens. */
  readonly mayBeIdle?: boolean | undefined;
}

/** The windows that an output closes in place of its group's next one, and its lag afterwards. */
export interface CatchUp {
  readonly fromMillis: number;
  readonly untilMillis: number;
  readonly lag: Lag | undefined;
}

/** An {@link Output} as plain data. */
export interface SavedOutput extends OutputTotals {
  readonly windows: readonly SavedWindow[];
  readonly liveSeries?: number | undefined;
  readonly isLive: boolean;
  readonly lag?: Lag | undefined;
  readonly isRenamed: boolean;
  readonly debts?: readonly Debt[] | undefined;
  readonly companionEnds?: readonly number[] | undefined;
  readonly hole?: Period | undefined;
  readonly inheritedMillis?: number | undefined;
  readonly feeder?: unknown;
}

/** A {@link Window} as plain data. */
export interface SavedWindow {
  readonly endMillis: number;
  readonly liveSeries: number;
  readonly accumulator: unknown;
  readonly silentSeries?: number | undefined;
  readonly missed?: Window["missed"];
  readonly newestMillis?: number | undefined;
  readonly gaps?: Window["gaps"];
  readonly late?: Window["late"];
}

/** How a window is closed. */
interface Closing {
  readonly startMillis: number;
  /** The timestamp of its results. */
  readonly atMillis: number;
  /** Whether its increase includes that of a gap since the last result, which a starting value would make a spike. */
  readonly resumes: boolean;
  /** Whether all its input series are silent. */
  readonly isSilent: boolean;
}

/** A placeholder whose period contains no time. */
const noWindow: Window = {
  period: { startMillis: Infinity, endMillis: -Infinity },
  accumulator: new outputKinds["growth-sum"]([]),
  liveSeries: 0,
  silentSeries: 0,
  newestMillis: -Infinity,
  missed: undefined,
  gaps: undefined,
};

/** The state of one output: its open windows, its running totals, and which of its series are not stale. */
export class Output {
  readonly plan: Plan;
  readonly group: WindowGroup;
  readonly consumes: OutputKind["consumes"];
  readonly firstValue: OutputKind["firstValue"];
  /** The metric name. */
  readonly name: string;
  /** The label sets of its output series, one for each aggregation; empty if it only feeds another output. */
  readonly keys: readonly SeriesKey[];
  /** The label set at the end of its pipeline, which decides the shard. */
  readonly lastKey: SeriesKey;
  /** The number of bindings in use that lead to this output. */
  bindings = 0;
  /**
   * Whether the output's metric name differs from its inputs'. If so, an incoming sample with the
   * output's labels can only be one of its own results, sent back by a receiver.
   */
  isRenamed = false;
  isForgotten = false;
  /** The output that receives this one's results, cached after the first lookup. */
  next: Output | undefined;
  /** Hands closed windows to other outputs; undefined if this output has results of its own. */
  feeder: Feeder | undefined;
  /** The time from which its total counts, which receivers get as the start time; 0 if there is none. */
  totalStartMillis = 0;
  /** Defined while it waits for its inputs. */
  lag: Lag | undefined;
  /** The end of the last window in which a feeder had series for this output. */
  fedMillis = 0;
  /** The end of the window in which another output left its series to this one, until this one has closed it too. */
  inheritedMillis: number | undefined;
  /** The increases of gaps that this output has yet to count; undefined if there are none. */
  #debts: readonly Debt[] | undefined;
  /** The timestamp of the last sample of each of its companions. */
  #companionEnds: readonly number[] | undefined;
  /** The last time between two of its results in which it has none, if it takes companions. */
  #hole: Period | undefined;
  #windows: Window[] = [];
  /** The window that was used last, which the next sample most likely needs too. */
  #current = noWindow;
  /** The state of each step, such as a running total, at index `aggregation * steps + step`. */
  #memories: StepMemory[] = [];
  #histogramTotal: NativeHistogram | undefined;
  #restartMillis: number | undefined;
  /** The end of the last closed window that was not empty. */
  #activeMillis = -Infinity;
  /** A bit for each of `keys` that has had a result since its last staleness marker. */
  #openResults = 0;
  /** How many input series were not stale at the end of the last closed window. */
  #liveSeries = 0;
  /** The timestamp of the last result; -Infinity if there is none that the next one continues. */
  #resultMillis = -Infinity;
  /**
   * The time of the last result, while a total has none because its inputs are silent; otherwise
   * Infinity.
   */
  #silentMillis = Infinity;
  /** A bit for each of the last windows that had late samples. */
  #lateWindows = 0;
  /**
   * Copy on write for checkpoints: true while a checkpoint still has to read this output, or the copy
   * made when it changed before that.
   */
  #unsaved: SavedOutput | boolean = false;

  constructor(plan: Plan, group: WindowGroup, name: string) {
    this.plan = plan;
    this.group = group;
    this.consumes = outputKinds[plan.kind].consumes;
    this.firstValue = outputKinds[plan.kind].firstValue;
    this.feeder = feederOf(plan);
    this.name = name;
    this.keys = resultKeysOf(plan);
    this.lastKey = lastKeyOf(plan);
  }

  /** Whether the next window must be closed even if no sample arrives, to emit a result or a marker. */
  get isActive(): boolean {
    return (
      this.#isLive ||
      this.#openResults !== 0 ||
      this.lag !== undefined ||
      this.#debts !== undefined ||
      this.feeder?.isActive === true
    );
  }

  /** Whether it keeps a running total. */
  get hasTotals(): boolean {
    return this.plan.steps.some(isAdd);
  }

  /** The end of its last closed window. */
  get closedMillis(): number {
    return (this.lag ?? this.group).closedMillis;
  }

  /** How many input series were not stale at the end of that window. */
  get liveSeries(): number {
    return this.#liveSeries;
  }

  /** Whether it can close its windows later than its group: it sends nothing for silent inputs, and shares no later step. */
  get canLag(): boolean {
    const { feeds: [feed, other] = [] } = this.plan;
    if (feed === undefined) return this.keys.length > 0 && !this.#addsOldValues;
    return feed.type === "series" && feed.rangeMillis === 0 && other === undefined;
  }

  /** A total of gauges adds their last values in every window, even if those are old. */
  get #addsOldValues(): boolean {
    return this.consumes === "latest" && this.hasTotals;
  }

  /**
   * The time from which increases count in their own windows. A total whose inputs are silent has sent
   * nothing since its last result, so the windows after that one can still be filled in.
   */
  get openMillis(): number {
    return Math.min(this.closedMillis, this.#silentMillis);
  }

  get #isLive(): boolean {
    return this.#liveSeries > 0;
  }

  /** Whether it sums counters into one total that it sends itself. */
  get #isPlainTotal(): boolean {
    const { steps } = this.plan;
    const isTotal = steps.length === 1 && this.hasTotals;
    return isTotal && this.consumes === "increase" && this.feeder === undefined;
  }

  /** Queries add up a total that has its inputs' name. One with a name of its own may be read without `sum`. */
  get #takesCompanions(): boolean {
    const { key, kind, keepsTotal } = this.plan;
    const isSum = this.#isPlainTotal && kind !== "growth-statistics" && this.keys[0] === key;
    return isSum && !this.isRenamed && keepsTotal !== true;
  }

  /** The open windows, oldest first. */
  get windows(): readonly Window[] {
    return this.#windows;
  }

  /** The end of the oldest open window; Infinity if there is none. */
  get firstEndMillis(): number {
    return this.#windows[0]?.period.endMillis ?? Infinity;
  }

  /** The end of the newest open window; -Infinity if there is none. */
  get lastEndMillis(): number {
    return this.#windows.at(-1)?.period.endMillis ?? -Infinity;
  }

  /** The open window that ends at `endMillis`, if any. Earlier windows must be closed already. */
  windowEnding(endMillis: number): Window | undefined {
    return this.firstEndMillis <= endMillis ? this.#windows[0] : undefined;
  }

  /** Whether the output series `key` has had a result since its last staleness marker. */
  shows(key: SeriesKey): boolean {
    return (this.#openResults & (1 << this.keys.indexOf(key))) !== 0;
  }

  /** Whether the output has had no samples after `millis`, and has no open window or pending marker. */
  isIdleSince(millis: number): boolean {
    return !this.isActive && this.#windows.length === 0 && this.#activeMillis <= millis;
  }

  /** Whether both times lie in the window that was used last. `fromMillis` must be the earlier one. */
  isWithinWindow(fromMillis: number, toMillis: number): boolean {
    const { period } = this.#current;
    return fromMillis >= period.startMillis && toMillis < period.endMillis;
  }

  /** The window that contains a timestamp, opened if needed. The caller may change it. */
  // Hot: once for each sample and output. See test/bench/aggregator.
  windowAt(atMillis: number): Window {
    return this.isWithinWindow(atMillis, atMillis) ? this.#current : this.#open(atMillis);
  }

  /** Closes the window that ends at `endMillis`, even an empty one, and those before it that were filled in. */
  close(endMillis: number, results: Results): void {
    while (this.#silentMillis < Infinity && this.firstEndMillis < endMillis) {
      if (results.wants(this, endMillis - this.plan.windowMillis))
        this.#close(this.firstEndMillis, results, true);
      // The shard has moved. Its new owner receives the backlog too, and may have sent newer results already.
      else this.#windows.shift();
    }
    if (this.#windows.some(hasGaps)) this.#fillOpenGaps(endMillis, results);
    this.#close(endMillis, results, false);
    if (endMillis < (this.inheritedMillis ?? Infinity)) return;
    // An inherited series needs its staleness marker even if this output never has a result for it.
    this.inheritedMillis = undefined;
    for (const [index, key] of this.keys.entries()) {
      if (this.shows(key) || !results.wants(this, endMillis - this.plan.windowMillis)) continue;
      this.#openResults |= 1 << index;
      this.#end(index, endMillis, results);
    }
  }

  /**
   * Takes over from `other`, an output that writes the same series, as after a change of rules. Does
   * nothing unless `other` was active more recently. Its totals are copied if the two plans differ only
   * in when windows close; otherwise totals restart from 0, because receivers have seen other values
   * meanwhile.
   */
  succeed(other: Output, endMillis: number): void {
    if (other.#activeMillis <= this.#activeMillis) return;
    const goesOn = isAlike(other.plan, this.plan);
    this.#memories = goesOn ? structuredClone(other.#memories) : [];
    this.#histogramTotal = goesOn ? other.#histogramTotal : undefined;
    this.#activeMillis = other.#activeMillis;
    this.#companionEnds = other.#companionEnds;
    this.#hole = other.#hole;
    this.totalStartMillis = goesOn ? other.totalStartMillis : 0;
    this.#resultMillis = goesOn ? other.#resultMillis : -Infinity;
    const isSeamless = goesOn && other.#activeMillis === endMillis - this.plan.windowMillis;
    if (isSeamless) this.#openResults = ~(-1 << this.keys.length);
  }

  /**
   * Begins a checkpoint: {@link Output.takeSaved} will return the state as of now. The caller must not
   * close a window of this output until it has called `takeSaved`.
   */
  markUnsaved(): void {
    this.#unsaved = true;
    this.#current = noWindow;
  }

  /** Continues from the totals of a checkpoint, or from those in a journal of an earlier release. */
  adopt(totals: OutputTotals): void {
    this.#memories = totals.memories;
    this.#histogramTotal = totals.histogramTotal;
    this.#restartMillis = totals.restartMillis;
    this.#activeMillis = totals.activeMillis;
    this.#openResults = totals.openResults;
    this.totalStartMillis = totals.totalStartMillis ?? 0;
    this.#resultMillis = totals.resultMillis ?? -Infinity;
    // The adopted totals may already include the closed windows that were being backfilled here.
    const { closedMillis } = this;
    this.#windows = this.#windows.filter(({ period }) => period.endMillis > closedMillis);
    this.#current = noWindow;
    this.#noteSilence(closedMillis);
  }

  takeSaved(): SavedOutput {
    const saved = typeof this.#unsaved === "object" ? this.#unsaved : this.#save();
    this.#unsaved = false;
    return saved;
  }

  /** Loads the state from a checkpoint. @throws TypeError if a window's data has the wrong shape. */
  restore(saved: SavedOutput): void {
    this.lag = saved.lag;
    this.adopt(saved);
    this.#windows = saved.windows.map((window) => {
      const { liveSeries, silentSeries = 0, missed, newestMillis = -Infinity, gaps, late } = window;
      const created = this.#createWindow(window.endMillis, window.accumulator);
      return Object.assign(
        created,
        { liveSeries, silentSeries, missed, newestMillis, gaps },
        late && { late },
      );
    });
    this.#lateWindows = saved.lateWindows ?? 0;
    this.#liveSeries = saved.liveSeries ?? Number(saved.isLive);
    this.isRenamed = saved.isRenamed;
    this.#debts = saved.debts;
    this.#companionEnds = saved.companionEnds;
    this.#hole = saved.hole;
    this.inheritedMillis = saved.inheritedMillis;
    this.feeder = feederOf(this.plan, saved.feeder);
  }

  #save(): SavedOutput {
    return {
      plan: this.plan,
      memories: this.#memories.map((memory) => ({ ...memory })),
      histogramTotal: this.#histogramTotal,
      activeMillis: this.#activeMillis,
      openResults: this.#openResults,
      resultMillis: this.#resultMillis,
      totalStartMillis: this.totalStartMillis,
      restartMillis: this.#restartMillis,
      lateWindows: this.#lateWindows,
      windows: this.#windows.map((window) => ({
        endMillis: window.period.endMillis,
        liveSeries: window.liveSeries,
        accumulator: window.accumulator.save(),
        silentSeries: window.silentSeries,
        missed: window.missed?.slice(),
        newestMillis: window.newestMillis,
        gaps: window.gaps?.copy(),
        late: window.late?.copy(),
      })),
      liveSeries: this.#liveSeries,
      isLive: this.#isLive,
      lag: this.lag,
      isRenamed: this.isRenamed,
      debts: this.#debts,
      companionEnds: this.#companionEnds,
      hole: this.#hole,
      inheritedMillis: this.inheritedMillis,
      feeder: this.feeder?.save(),
    };
  }

  #open(atMillis: number): Window {
    if (this.#unsaved === true) this.#unsaved = this.#save();
    const windows = this.#windows;
    let at = windows.length;
    while (at > 0 && (windows[at - 1] ?? noWindow).period.startMillis > atMillis) at -= 1;
    let window = at > 0 ? windows[at - 1] : undefined;
    if (window === undefined || window.period.endMillis <= atMillis) {
      const { windowMillis } = this.plan;
      window = this.#createWindow((Math.floor(atMillis / windowMillis) + 1) * windowMillis);
      // `toSpliced` allocates exactly; V8 would reserve 17 slots for an array that grows in place.
      this.#windows = windows.toSpliced(at, 0, window);
    }
    this.#current = window;
    return window;
  }

  #createWindow(endMillis: number, saved?: unknown): Window {
    const { kind, aggregations, windowMillis } = this.plan;
    const accumulator = new outputKinds[kind](aggregations, saved);
    let period = this.group.lastPeriod;
    if (period?.endMillis !== endMillis)
      period = this.group.lastPeriod = { startMillis: endMillis - windowMillis, endMillis };
    return {
      period,
      accumulator,
      liveSeries: 0,
      silentSeries: 0,
      newestMillis: -Infinity,
      missed: undefined,
      gaps: undefined,
    };
  }

  /** @param isFilledIn - Whether the window was closed before, while the inputs were silent. */
  #close(endMillis: number, results: Results, isFilledIn: boolean): void {
    let window = this.firstEndMillis <= endMillis ? this.#windows.shift() : undefined;
    if (window === undefined && !this.isActive) return;
    if (this.#keepsDebts(window, endMillis, results)) window ??= this.#createWindow(endMillis);
    this.#current = noWindow;
    this.#lateWindows = noteLateness(this.#lateWindows, window);
    if (this.feeder !== undefined) {
      this.#activeMillis = endMillis;
      this.#liveSeries = results.version > 2 && this.canLag ? (window?.liveSeries ?? 0) : 0;
      this.#settleGaps(window, endMillis, results);
      noteMixedBuckets(window, results);
      return this.feeder.close(window, endMillis, results.contextOf(this, endMillis));
    }
    if (this.#openResults === 0) results.begin(this, endMillis);
    const liveSeries = isFilledIn ? this.#liveSeries : (window?.liveSeries ?? 0);
    const isUnchanged = liveSeries > 0 && liveSeries === this.#liveSeries && !hasSamples(window);
    const isSilent =
      isUnchanged && !this.#addsOldValues && (isFilledIn || window?.silentSeries === liveSeries);
    this.#liveSeries = liveSeries;
    const startMillis = endMillis - this.plan.windowMillis;
    const isWanted = results.wants(this, startMillis);
    // The shard may have had another owner while this output was idle, and that owner has restarted the
    // totals.
    const wasAway =
      this.#activeMillis < startMillis &&
      this.#resultMillis > -Infinity &&
      [this.#activeMillis, startMillis - this.plan.windowMillis].some(
        (millis) => !results.wants(this, millis),
      );
    if (!isWanted || wasAway || startMillis - this.#activeMillis > results.ttlMillis) {
      this.#memories = [];
      this.#histogramTotal = undefined;
      this.#resultMillis = -Infinity;
    }
    if (window !== undefined) this.#activeMillis = Math.max(this.#activeMillis, endMillis);
    if (!isWanted) {
      // The shard's other owner sends this window. If the shard moves here, this instance may have to
      // mark the series stale, so it counts them as open.
      this.#openResults = window === undefined ? 0 : ~(-1 << this.keys.length);
    } else if (!isSilent || this.keys.length === 0) {
      // Silent inputs give no result: repeating the last one would claim that nothing has happened.
      const isFinal = this.#leavesWithDebts(window, endMillis, results);
      const atMillis = this.#timestampOf(window, endMillis, isFilledIn, results) - Number(isFinal);
      const resumes = this.#settleGaps(window, atMillis, results);
      noteMixedBuckets(window, results);
      this.#finishAll(window, { startMillis, atMillis, resumes, isSilent }, results);
      if (isFinal) for (const index of this.keys.keys()) this.#end(index, endMillis, results);
    }
    if (!isFilledIn) this.#noteSilence(endMillis);
  }

  #fillOpenGaps(endMillis: number, results: Results): void {
    const goesOn = this.#resultMillis > -Infinity && this.firstEndMillis === endMillis;
    if (!goesOn || !this.#takesCompanions || results.companionsOf(this) === undefined) return;
    fillOpenGaps(this.#windows, (startMillis) => results.wants(this, startMillis));
  }

  #noteSilence(closedMillis: number): void {
    const hasResults = this.#openResults !== 0 && this.#resultMillis > -Infinity;
    const isSilent = hasResults && this.#resultMillis < closedMillis && this.#isPlainTotal;
    this.#silentMillis = isSilent ? this.#resultMillis : Infinity;
  }

  /**
   * The timestamp of a window's result. That is its end, unless the samples of a total break off in the
   * window: at the end, the total would show a dip, and a spike once the rest has arrived.
   */
  #timestampOf(
    window: Window | undefined,
    endMillis: number,
    isFilledIn: boolean,
    results: Results,
  ): number {
    if (window === undefined || !this.#isPlainTotal || !hasSamples(window)) return endMillis;
    // Which later samples have arrived depends on timing, so they are consulted only for a backfilled window.
    const missed = isFilledIn ? [] : missedAfter(window);
    if (isFilledIn ? this.#windows.some(hasSamples) : missed.length === 0) return endMillis;
    const isPhased = !isFilledIn && this.#takesCompanions && results.version > 2;
    const atMillis = isPhased ? breakMillisOf(window, missed) : window.newestMillis + 1;
    return Math.min(endMillis, Math.max(atMillis, window.period.startMillis + 2));
  }

  /**
   * Whether the output keeps emitting results until its debts are paid, even if all its inputs end. A
   * cut-over without a last result drops the debts.
   */
  #keepsDebts(window: Window | undefined, endMillis: number, results: Results): boolean {
    const debts = this.#debts;
    if (debts === undefined) return false;
    const isInForce =
      hasSamples(window) ||
      (window?.liveSeries ?? 0) > 0 ||
      this.fedMillis === endMillis ||
      debts.some(({ row }) => results.feeds(row, this, endMillis));
    if (isInForce && results.version > 1 && results.wants(this, endMillis - this.plan.windowMillis))
      return true;
    for (const { increase } of debts) results.leaveOut(this, increase);
    this.#debts = undefined;
    return false;
  }

  /** Whether only its debts keep a total going when its shard moves. The next owner knows none, and sends no marker. */
  #leavesWithDebts(window: Window | undefined, endMillis: number, results: Results): boolean {
    if (this.#debts === undefined || this.#isLive || hasSamples(window)) return false;
    return this.#isPlainTotal && results.version > 2 && !results.wants(this, endMillis);
  }

  /** @returns Whether a total continues across a gap, with the increase of that time. */
  #settleGaps(window: Window | undefined, atMillis: number, results: Results): boolean {
    if (window === undefined || (!hasGaps(window) && this.#debts === undefined)) return false;
    const hadGaps = hasGaps(window);
    const resumes = this.#resultMillis > -Infinity && this.hasTotals && this.keys.length > 0;
    const sinceResultMillis = atMillis - (resumes ? this.#resultMillis : window.period.startMillis);
    const context = { atMillis, sinceResultMillis };
    const companions = resumes && hadGaps && this.#takesCompanions && results.companionsOf(this);
    if (companions) {
      const own = { key: this.plan.key, ends: this.#companionEnds ?? [], hole: this.#hole };
      this.#companionEnds =
        writeCompanion(window, { ...context, ...companions, ...own }) ?? this.#companionEnds;
    }
    const isByRow = this.plan.kind === "growth-statistics";
    const first = { isByRow, lateWindows: this.#lateWindows, lastMillisOf: results.lastMillisOf };
    const { endMillis } = window.period;
    const isLast = (row: number): boolean =>
      !results.wants(this, endMillis) ||
      (!results.feeds(row, this, endMillis + 1) && results.feeds(row, this, endMillis));
    const { debts, leftOut } =
      results.version === 1
        ? { debts: [], leftOut: cutGaps(window, { ...context, ...first }) }
        : spreadGaps(window, this.#debts ?? [], context, isLast);
    this.#debts = debts.length > 0 ? debts : undefined;
    if (leftOut > 0) results.leaveOut(this, leftOut);
    return resumes && hadGaps;
  }

  #finishAll(window: Window | undefined, closing: Closing, results: Results): void {
    for (const [index, type] of this.plan.aggregations.entries()) {
      const result = window?.accumulator.result(type, this.#isLive);
      const total = this.#isLive ? this.#histogramTotal : undefined;
      const sum = typeof result === "object" ? result : total && emptied(total);
      if (sum !== undefined) this.#finishHistogram(sum, closing, results);
      else if (typeof result !== "object") this.#finish(index, result, closing, results);
    }
  }

  /** Applies the plan's steps to a window's value, then emits the result or hands it to the next rollup. */
  #finish(index: number, result: number | undefined, closing: Closing, results: Results): void {
    const { steps, kind, windowMillis } = this.plan;
    const endMillis = closing.startMillis + windowMillis;
    let value = result;
    let totalBefore: number | undefined;
    let hasReset = false;
    let isFirst = false;
    for (const [place, step] of steps.entries()) {
      if (step.type === "rollup") return this.#forward(value, closing, results);
      const { transformation } = step;
      // A total repeats its value in a window without samples, as long as an input series is not stale.
      const goesOn = this.#isLive && place === 0 && !kind.startsWith("histogram");
      if (goesOn && transformation === "Add") value ??= 0;
      if (transformation === "Reset") hasReset = true;
      else if (value !== undefined) {
        isFirst = this.#memories[index * steps.length + place] === undefined;
        const memory = (this.#memories[index * steps.length + place] ??= createMemory());
        totalBefore = transformation === "Add" ? memory.total : undefined;
        value = transform(transformation, value, endMillis, memory);
      }
    }
    if (value === undefined) return this.#end(index, endMillis, results);
    const isBeginning = isFirst || (this.#openResults & (1 << index)) === 0;
    if (closing.resumes && !isBeginning)
      this.#fillHole(totalBefore ?? value, value, closing, results);
    this.#emit(index, value, isBeginning ? totalBefore : undefined, closing, results);
    // M3's `Reset` step writes a 0 between windows, so that each window counts by itself after a
    // failover.
    const resetMillis = endMillis + Math.max(1, Math.floor(windowMillis / 2));
    if (hasReset) results.emit(this, this.keys[index] ?? "", resetMillis, 0);
  }

  /**
   * Puts the increase of a gap of all inputs at its true times, which needs no companion. The hole in the results
   * would be longer than that in the samples, and `rate()` dips while its range ends in a hole.
   */
  #fillHole(
    before: number,
    after: number,
    { startMillis, atMillis }: Closing,
    results: Results,
  ): void {
    const [{ key, windowMillis }, fromMillis] = [this.plan, this.#resultMillis];
    // The samples have resumed at some time in this window.
    if (startMillis - fromMillis > lookbackMillis) return;
    if (!this.#takesCompanions || results.companionsOf(this) === undefined) return;
    const firstMillis = (Math.floor(fromMillis / windowMillis) + 1) * windowMillis;
    for (let at = firstMillis; at <= startMillis; at += windowMillis) {
      const share = (at - fromMillis) / (atMillis - fromMillis);
      results.emit(this, key, at, before + shareOf(after - before, share));
      this.#resultMillis = at;
    }
  }

  /** Emits a native histogram. Its plan has one aggregation, and either no step or only `Add`. */
  #finishHistogram(sum: NativeHistogram, closing: Closing, results: Results): void {
    const limited = limitBuckets(sum, maxBuckets);
    if (this.plan.steps.length === 0) {
      if (limited !== sum) results.adjustHistogram("bucket_limit");
      return this.#emit(0, limited, undefined, closing, results);
    }
    const hasRestarted = this.#restartFor(limited, closing, results);
    const isBeginning = this.#histogramTotal === undefined || this.#openResults === 0;
    const before = this.#histogramTotal ?? { ...emptied(limited), kind: "counter" };
    const after = addToTotal(before, limited);
    this.#histogramTotal = limitBuckets(after, maxBuckets);
    if (limited !== sum || this.#histogramTotal !== after) results.adjustHistogram("bucket_limit");
    const hasStart = isBeginning && (!hasRestarted || this.#hasRoomForStart(closing));
    this.#emit(0, this.#histogramTotal, hasStart ? before : undefined, closing, results);
  }

  /** Drops a histogram total whose buckets do not suit an increase. @returns Whether it did. */
  #restartFor(increase: NativeHistogram, closing: Closing, results: Results): boolean {
    const [total, { startMillis }] = [this.#histogramTotal, closing];
    const windows = (startMillis - (this.#restartMillis ?? -Infinity)) / this.plan.windowMillis;
    const mayRefine = windows >= windowsBetweenRestarts && this.#hasRoomForStart(closing);
    if (total === undefined || !needsRestart(total, increase, mayRefine)) return false;
    this.#histogramTotal = undefined;
    this.#restartMillis = startMillis;
    this.totalStartMillis = 0;
    results.adjustHistogram("restart");
    return true;
  }

  /** Whether a starting value can be sent: not after a gap, nor in a window that already has a result. */
  #hasRoomForStart({ resumes, startMillis }: Closing): boolean {
    return !resumes && this.#resultMillis <= startMillis;
  }

  #forward(
    value: number | undefined,
    { atMillis: endMillis, isSilent }: Closing,
    results: Results,
  ): void {
    if (value === undefined && !this.#isLive) return;
    const window = results.nextOf(this).windowAt(endMillis - 1);
    if (this.#isLive) window.liveSeries += 1;
    if (isSilent) window.silentSeries += 1;
    else window.newestMillis = endMillis;
    if (value !== undefined) window.accumulator.add(value, 1, 0, endMillis);
  }

  #emit(
    index: number,
    value: number | NativeHistogram,
    totalBefore: number | NativeHistogram | undefined,
    { startMillis, atMillis, resumes }: Closing,
    results: Results,
  ): void {
    const key = this.keys[index] ?? "";
    // `rate()` sees an increase only from a counter's second sample on, so a total that begins first gets
    // its starting value. That lies just after the window's start, where an earlier total of the same series
    // may have its last sample, as before a change of rules or shards.
    if (totalBefore !== undefined && !resumes) {
      const isZero = (typeof totalBefore === "number" ? totalBefore : totalBefore.count) === 0;
      // The totals of several aggregations may begin at different times, and get no start time.
      if (isZero && this.keys.length === 1) this.totalStartMillis = startMillis + 1;
      results.emit(this, key, startMillis + 1, totalBefore);
    }
    const sinceMillis = startMillis - this.#resultMillis;
    if (sinceMillis >= this.plan.windowMillis && sinceMillis < Infinity && this.#takesCompanions)
      this.#hole = { startMillis: this.#resultMillis, endMillis: atMillis };
    this.#resultMillis = atMillis;
    this.#openResults |= 1 << index;
    results.emit(this, key, atMillis, value);
  }

  /** Marks an output series stale, once all its input series are. */
  #end(index: number, endMillis: number, results: Results): void {
    if (this.#isLive || (this.#openResults & (1 << index)) === 0) return;
    this.#openResults &= ~(1 << index);
    results.end(this, this.keys[index] ?? "", endMillis);
  }
}

function noteMixedBuckets(window: Window | undefined, results: Results): void {
  if (window?.accumulator.hasMixedBuckets?.() === true) results.adjustHistogram("mixed_buckets");
}

function hasSamples(window: Window | undefined): boolean {
  return window !== undefined && window.newestMillis > -Infinity;
}

function hasGaps({ gaps }: Window): boolean {
  return (gaps?.size ?? 0) > 0;
}

function isAdd(step: Plan["steps"][number]): boolean {
  return step.type === "transformation" && step.transformation === "Add";
}
