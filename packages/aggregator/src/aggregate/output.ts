import { isAlike, lastKeyOf, type Plan, resultKeysOf } from "@quorate/planner";
import { limitBuckets, type NativeHistogram, type SeriesKey } from "@quorate/samples";
import { writeCompanion } from "./companions.ts";
import { emptied } from "./counter.ts";
import type { Feeder } from "./feeds/feeder.ts";
import { feederOf } from "./feeds/index.ts";
import type { Gap } from "./gap-table.ts";
import { countAtOnce, hasGaps, isInGap } from "./gaps.ts";
import { addToTotal, maxBuckets, needsRestart, windowsBetweenRestarts } from "./histogram-total.ts";
import type { OutputKind, Period, Window } from "./kinds/accumulator.ts";
import { outputKinds } from "./kinds/index.ts";
import type { ResultsOf } from "./results.ts";
import {
  isAhead,
  type SentTotal,
  shownHistogram,
  shownNumber,
  type Total,
  withCeded,
} from "./sent-total.ts";
import { createMemory, type StepMemory, transform } from "./steps.ts";

/**
 * Outputs with the same window length and lateness, whose windows are therefore closed together.
 */
export interface WindowGroup extends Pick<Plan, "windowMillis" | "delayMillis" | "hold"> {
  /** The end of the group's last closed window. */
  closedMillis: number;
  /**
   * The outputs in the order of closing: level 0 is computed from samples, level 1 from results of
   * level 0, and so on.
   */
  readonly levels: Set<Output>[];
  /**
   * The period of the window that was opened last. Outputs share the object, so it stays in the CPU
   * cache.
   */
  lastPeriod: Period | undefined;
}

export type Results = ResultsOf<Output>;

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
  /**
   * The start of the window in which `histogramTotal` last restarted to change its buckets, if it
   * has.
   */
  readonly restartMillis?: number | undefined;
}

/** The progress of an output that waits for its inputs while its group continues. See `lags.ts`. */
export interface Lag {
  /** The end of its own last closed window. */
  readonly closedMillis: number;
  /**
   * The end of its newest open window when the group last closed one; `closedMillis` if it had
   * none.
   */
  readonly frontMillis: number;
  /**
   * Whether the lag is no sign of an outage: its inputs are deltas, which are also silent while
   * nothing happens, or have been late from their start.
   */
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
  readonly companionEnds?: readonly number[] | undefined;
  readonly sent?: SentTotal | undefined;
  /** The increases that 0.4.0 and 0.5.0 had yet to spread. They are read, and never written. */
  readonly debts?: readonly Debt[] | undefined;
  readonly inheritedMillis?: number | undefined;
  readonly markerMillis?: number | undefined;
  readonly feeder?: unknown;
}

/** An increase of one input series that an output has not counted yet. */
export interface Debt extends Pick<Gap, "increase" | "histogram" | "series"> {
  readonly row: number;
}

/** A {@link Window} as plain data. */
export interface SavedWindow {
  readonly endMillis: number;
  readonly liveSeries: number;
  readonly accumulator: unknown;
  readonly gaps?: Window["gaps"];
  readonly late?: Window["late"];
}

/** How a window is closed. */
interface Closing {
  readonly startMillis: number;
  /** The timestamp of its results. */
  readonly endMillis: number;
  /**
   * Whether its increase includes that of a gap since the last result, which a starting value would
   * make a spike.
   */
  readonly resumes: boolean;
  /** Whether a total repeats its value if the window has no samples. */
  readonly isFlat: boolean;
}

/** A placeholder whose period contains no time. */
const noWindow: Window = {
  period: { startMillis: Infinity, endMillis: -Infinity },
  accumulator: new outputKinds["growth-sum"]([]),
  liveSeries: 0,
  gaps: undefined,
};

const noWindows: readonly Window[] = [];

/**
 * The state of one output: its open windows, its running totals, and which of its series are not
 * stale.
 */
export class Output {
  readonly plan: Plan;
  readonly group: WindowGroup;
  readonly consumes: OutputKind["consumes"];
  readonly firstValue: OutputKind["firstValue"];
  /** The metric name. */
  readonly name: string;
  /**
   * The label sets of its output series, one for each aggregation; empty if it only feeds another
   * output.
   */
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
  /** The same for the outputs with other labels that its feeder feeds, such as buckets. */
  nextByKey: Map<SeriesKey, Output> | undefined;
  /** Hands closed windows to other outputs; undefined if this output has results of its own. */
  feeder: Feeder | undefined;
  /**
   * The time from which its total counts, which receivers get as the start time; 0 if there is
   * none.
   */
  totalStartMillis = 0;
  /** Defined while it waits for its inputs. */
  lag: Lag | undefined;
  /**
   * The end of the window in which another output left its series to this one, until this one has
   * closed it too.
   */
  inheritedMillis: number | undefined;
  /** The timestamp of its staleness markers, if its rule has ended; see `endings.ts`. */
  #markerMillis: number | undefined;
  /** The timestamp of the last sample of each of its companions. */
  #companionEnds: readonly number[] | undefined;
  #windows: Window[] = [];
  /** The window that was used last, which the next sample most likely needs too. */
  #current = noWindow;
  /** The state of each step, such as a running total, at index `aggregation * steps + step`. */
  #memories: StepMemory[] = [];
  #histogramTotal: NativeHistogram | undefined;
  /** What another release has sent of its total, until the own total has taken that in. */
  #sent: SentTotal | undefined;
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
   * Copy on write for checkpoints: true while a checkpoint still has to read this output, or the
   * copy made when it changed before that.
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

  /**
   * Whether the next window must be closed even if no sample arrives, to emit a result or a marker.
   */
  get isActive(): boolean {
    return (
      this.#isLive ||
      this.#openResults !== 0 ||
      this.lag !== undefined ||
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

  /** The end of its last closed window that was not empty. */
  get activeMillis(): number {
    return this.#activeMillis;
  }

  /** Whether it has had a result that the next one continues. */
  get hasResults(): boolean {
    return this.#resultMillis > -Infinity;
  }

  /** How many input series were not stale at the end of its last closed window. */
  get liveSeries(): number {
    return this.#liveSeries;
  }

  /**
   * Whether it can close its windows later than its group: it sends nothing for silent inputs, and
   * shares no later step.
   */
  get canLag(): boolean {
    const { feeds: [feed, other] = [] } = this.plan;
    if (feed === undefined) return this.keys.length > 0 && !this.#addsOldValues;
    return feed.type === "series" && feed.rangeMillis === 0 && other === undefined;
  }

  /** A total of gauges adds their last values in every window, even if those are old. */
  get #addsOldValues(): boolean {
    return this.consumes === "latest" && this.hasTotals;
  }

  get #isLive(): boolean {
    return this.#liveSeries > 0;
  }

  /**
   * Whether a total repeats its value if a window has no samples. Before the end of a gap it has no
   * result instead, so that `rate()` divides the gap's increase by the gap's whole length.
   */
  #isFlat(window: Window | undefined, endMillis: number, results: Results): boolean {
    if (!this.#isLive) return false;
    const later = this.#windows.some(hasGaps) ? this.#laterWindows(results) : noWindows;
    return !isInGap(window, endMillis, later);
  }

  /**
   * The open windows before the shard leaves. Samples that are missing at that time may have gone
   * to its next owner, and this output never counts their increase.
   */
  #laterWindows(results: Results): readonly Window[] {
    const end = this.#windows.findIndex(({ period }) => !results.wants(this, period.startMillis));
    return end < 0 ? this.#windows : this.#windows.slice(0, end);
  }

  /** Whether it sums counters into one total that it sends itself. */
  get #isPlainTotal(): boolean {
    const { steps } = this.plan;
    const isTotal = steps.length === 1 && this.hasTotals;
    return isTotal && this.consumes === "increase" && this.feeder === undefined;
  }

  /**
   * Queries add up a total that has its inputs' name. One with a name of its own may be read
   * without `sum`.
   */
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

  /**
   * Whether the output has had no samples after `millis`, and has no open window or pending marker.
   */
  isIdleSince(millis: number): boolean {
    return !this.isActive && this.#windows.length === 0 && this.#activeMillis <= millis;
  }

  /** Whether neither a result nor a marker of it lies after `millis`, or is due. */
  isBlankAfter(millis: number): boolean {
    const isRunning = this.#isLive || this.#openResults !== 0 || this.feeder?.isActive === true;
    if (isRunning || (this.lag === undefined && this.#windows.length > 0)) return false;
    return this.#activeMillis + this.plan.windowMillis <= millis;
  }

  /** Opens its windows from `startMillis` on again. It must be blank after that time. */
  reopen(startMillis: number): void {
    if (this.#unsaved === true) this.#unsaved = this.#save();
    this.lag = { closedMillis: startMillis, frontMillis: startMillis, mayBeIdle: true };
  }

  /**
   * Whether both times lie in the window that was used last. `fromMillis` must be the earlier one.
   */
  isWithinWindow(fromMillis: number, toMillis: number): boolean {
    const { period } = this.#current;
    return fromMillis >= period.startMillis && toMillis < period.endMillis;
  }

  /** The window that contains a timestamp, opened if needed. The caller may change it. */
  // Hot: once for each sample and output. See test/bench/aggregator.
  windowAt(atMillis: number): Window {
    return this.isWithinWindow(atMillis, atMillis) ? this.#current : this.#open(atMillis);
  }

  /** Closes the window that ends at `endMillis`, even an empty one. */
  close(endMillis: number, results: Results): void {
    const window = this.firstEndMillis <= endMillis ? this.#windows.shift() : undefined;
    if (window !== undefined || this.isActive) {
      this.#current = noWindow;
      if (this.feeder === undefined) this.#close(window, endMillis, results);
      else this.#feed(this.feeder, window, endMillis, results);
    }
    const markerMillis = this.#markerMillis;
    if (markerMillis !== undefined) {
      if (this.#openResults === 0 || this.#resultMillis === endMillis)
        this.#markerMillis = undefined;
      else this.retire(markerMillis, endMillis, results);
    }
    this.#endInherited(endMillis, results);
  }

  /** Ends its series at `markerMillis`, as soon as its windows are closed that far. */
  retire(markerMillis: number, closedMillis: number, results: Results): void {
    this.#markerMillis = markerMillis;
    if (markerMillis > closedMillis + 1) return;
    if (results.wants(this, closedMillis - this.plan.windowMillis))
      for (const key of this.keys) if (this.shows(key)) results.mark(this, key, markerMillis);
    this.#openResults = 0;
  }

  /** Counts an increase that belongs to no open window in the first one. */
  countLate(increase: Total, row: number = 0, series: SeriesKey = ""): void {
    const { accumulator, period } = this.windowAt(this.closedMillis);
    if (typeof increase === "number") accumulator.add(increase, 1, row, period.endMillis);
    else accumulator.addHistogram?.(increase, series);
  }

  /** Makes a plain total go on from a result that another release has computed. */
  follow(value: Total, atMillis: number): void {
    if (!this.#isPlainTotal || this.keys.length !== 1) return;
    this.#sent = { total: value, atMillis, ceded: this.#sent?.ceded };
    this.#resultMillis = Math.max(this.#resultMillis, atMillis);
    if (this.#openResults !== 0) return;
    // That release has kept the series going, so it needs another result, and then its marker.
    this.#openResults = 1;
    this.countLate(0);
  }

  /** Takes out of the total what another release has written into a companion. */
  cede(increase: Total, place: number, endMillis: number): void {
    this.#sent = withCeded(this.#sent, increase);
    const ends = this.#companionEnds ?? [];
    const length = Math.max(ends.length, place + 1);
    this.#companionEnds = Array.from({ length }, (_, at) =>
      at === place ? endMillis : (ends[at] ?? 0),
    );
  }

  /**
   * Takes over from `other`, an output that writes the same series, as after a change of rules.
   * Does nothing unless `other` was active more recently. Its totals are copied if the two plans
   * differ only in their windows; otherwise totals restart from 0, because receivers have seen other
   * values meanwhile.
   */
  succeed(other: Output, endMillis: number): void {
    if (other.#activeMillis <= this.#activeMillis) return;
    const startMillis = endMillis - this.plan.windowMillis;
    // A cut-over within a window makes windows of different lengths overlap.
    const nextMillis = other.firstEndMillis - other.plan.windowMillis;
    const isDone = other.#activeMillis <= startMillis && nextMillis >= endMillis;
    const fits = isDone || other.plan.windowMillis === this.plan.windowMillis;
    const goesOn = fits && isAlike(other.plan, this.plan);
    this.#memories = goesOn ? structuredClone(other.#memories) : [];
    this.#histogramTotal = goesOn ? other.#histogramTotal : undefined;
    this.#sent = goesOn ? other.#sent : undefined;
    this.#activeMillis = other.#activeMillis;
    this.#companionEnds = other.#companionEnds;
    this.totalStartMillis = goesOn ? other.totalStartMillis : 0;
    this.#resultMillis = goesOn ? other.#resultMillis : -Infinity;
    const isSeamless = goesOn && other.#resultMillis === startMillis;
    if (isSeamless) this.#openResults = ~(-1 << this.keys.length);
  }

  /**
   * Begins a checkpoint: {@link Output.takeSaved} will return the state as of now. The caller must
   * not close a window of this output until it has called `takeSaved`.
   */
  markUnsaved(): void {
    this.#unsaved = true;
    this.#current = noWindow;
  }

  /**
   * Continues from the totals of a checkpoint, or from those in a journal of an earlier release.
   */
  adopt(totals: OutputTotals): void {
    this.#memories = totals.memories;
    this.#histogramTotal = totals.histogramTotal;
    this.#restartMillis = totals.restartMillis;
    this.#activeMillis = totals.activeMillis;
    this.#openResults = totals.openResults;
    this.totalStartMillis = totals.totalStartMillis ?? 0;
    this.#resultMillis = totals.resultMillis ?? -Infinity;
    // The adopted totals include the windows that are closed.
    const { closedMillis } = this;
    this.#windows = this.#windows.filter(({ period }) => period.endMillis > closedMillis);
    this.#current = noWindow;
  }

  takeSaved(): SavedOutput {
    const saved = typeof this.#unsaved === "object" ? this.#unsaved : this.#save();
    this.#unsaved = false;
    return saved;
  }

  /**
   * Loads the state from a checkpoint. @throws TypeError if a window's data has the wrong shape.
   */
  restore(saved: SavedOutput): void {
    this.lag = saved.lag;
    this.adopt(saved);
    this.#windows = saved.windows.map(({ endMillis, accumulator, liveSeries, gaps, late }) =>
      Object.assign(
        this.#createWindow(endMillis, accumulator),
        { liveSeries, gaps },
        late && { late },
      ),
    );
    this.#liveSeries = saved.liveSeries ?? Number(saved.isLive);
    this.isRenamed = saved.isRenamed;
    this.#companionEnds = saved.companionEnds;
    this.#sent = saved.sent;
    this.inheritedMillis = saved.inheritedMillis;
    this.#markerMillis = saved.markerMillis;
    this.feeder = feederOf(this.plan, saved.feeder);
    for (const { increase, histogram, row, series } of saved.debts ?? [])
      this.countLate(histogram ?? increase, row, series);
    // Up to 0.5.0, the closed windows of a silent total could be filled in later.
    const filled = this.#windows.filter(({ period }) => period.endMillis <= this.closedMillis);
    this.#windows = this.#windows.slice(filled.length);
    for (const window of filled) {
      countAtOnce(window);
      this.countLate(window.accumulator.result("Sum", true) ?? 0);
    }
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
      windows: this.#windows.map((window) => ({
        endMillis: window.period.endMillis,
        liveSeries: window.liveSeries,
        accumulator: window.accumulator.save(),
        gaps: window.gaps?.copy(),
        late: window.late?.copy(),
      })),
      liveSeries: this.#liveSeries,
      isLive: this.#isLive,
      lag: this.lag,
      isRenamed: this.isRenamed,
      companionEnds: this.#companionEnds,
      sent: this.#sent,
      inheritedMillis: this.inheritedMillis,
      markerMillis: this.#markerMillis,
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
    return { period, accumulator, liveSeries: 0, gaps: undefined };
  }

  /** Turns a window into its results. @param window - Undefined if nothing has counted in it. */
  #close(window: Window | undefined, endMillis: number, results: Results): void {
    const startMillis = endMillis - this.plan.windowMillis;
    if (this.#openResults === 0) results.begin(this, endMillis);
    const isWanted = results.wants(this, startMillis);
    if (!isWanted || this.#wasAway(startMillis, results)) this.#forgetTotals();
    this.#liveSeries = window?.liveSeries ?? 0;
    if (window !== undefined) this.#activeMillis = Math.max(this.#activeMillis, endMillis);
    if (!isWanted) {
      // The shard's other owner sends this window. If the shard moves here, this instance may have
      // to mark the series stale, so it counts them as open.
      this.#openResults = window === undefined ? 0 : ~(-1 << this.keys.length);
      return;
    }
    if (this.#sent !== undefined) this.#takeInSent(this.#sent, window, startMillis);
    const isLate = window !== undefined && hasGaps(window);
    if (isLate && !this.#writeCompanion(window, results)) countAtOnce(window);
    const endsGap = isLate || window?.endsGap === true;
    const resumes = endsGap && this.#resultMillis > -Infinity && this.hasTotals;
    noteMixedBuckets(window, results);
    const isFlat = this.#isFlat(window, endMillis, results);
    this.#finishAll(window, { startMillis, endMillis, resumes, isFlat }, results);
  }

  /**
   * Makes what receivers have the own total, unless the other release is ahead for a known reason.
   */
  #takeInSent(sent: SentTotal, window: Window | undefined, startMillis: number): void {
    const [memory] = this.#memories;
    const hasOpenGap = (window !== undefined && hasGaps(window)) || this.#windows.some(hasGaps);
    const mayCatchUp = hasOpenGap || startMillis < sent.atMillis;
    if (mayCatchUp && isAhead(sent, this.#histogramTotal ?? memory?.total)) return;
    if (memory !== undefined) memory.total = shownNumber(memory.total, sent);
    this.#histogramTotal &&= shownHistogram(this.#histogramTotal, sent);
    this.#sent = undefined;
  }

  #feed(feeder: Feeder, window: Window | undefined, endMillis: number, results: Results): void {
    this.#activeMillis = endMillis;
    this.#liveSeries = this.canLag ? (window?.liveSeries ?? 0) : 0;
    if (window !== undefined) countAtOnce(window);
    noteMixedBuckets(window, results);
    feeder.close(
      window,
      endMillis,
      results.contextOf(this, endMillis),
      this.#laterWindows(results),
    );
  }

  #endInherited(endMillis: number, results: Results): void {
    if (endMillis < (this.inheritedMillis ?? Infinity)) return;
    // An inherited series needs its staleness marker even if this output never has a result for it.
    this.inheritedMillis = this.#markerMillis = undefined;
    for (const [index, key] of this.keys.entries()) {
      if (this.shows(key) || !results.wants(this, endMillis - this.plan.windowMillis)) continue;
      this.#openResults |= 1 << index;
      this.#end(index, endMillis, results);
    }
  }

  /** Whether it was idle for too long, or while another owner of its shard restarted the totals. */
  #wasAway(startMillis: number, results: Results): boolean {
    const activeMillis = this.#activeMillis;
    if (startMillis - activeMillis > results.ttlMillis) return true;
    if (activeMillis >= startMillis || this.#resultMillis === -Infinity) return false;
    const lastStartMillis = startMillis - this.plan.windowMillis;
    return !results.wants(this, activeMillis) || !results.wants(this, lastStartMillis);
  }

  #forgetTotals(): void {
    this.#memories = [];
    this.#histogramTotal = undefined;
    this.#sent = undefined;
    this.#resultMillis = -Infinity;
  }

  /** @returns False if no companion is possible. */
  #writeCompanion(window: Window, results: Results): boolean {
    const resultMillis = this.#resultMillis;
    // Another release has sent a part of these gaps already.
    const isOwn = resultMillis > -Infinity && this.#sent === undefined;
    const context = isOwn && this.#takesCompanions && results.companionsOf(this);
    if (!context) return false;
    const own = { key: this.plan.key, ends: this.#companionEnds ?? [], resultMillis };
    const ends = writeCompanion(window, { ...context, ...own });
    this.#companionEnds = ends ?? this.#companionEnds;
    return ends !== undefined;
  }

  #finishAll(window: Window | undefined, closing: Closing, results: Results): void {
    const { isFlat } = closing;
    let index = -1;
    for (const type of this.plan.aggregations) {
      index += 1;
      const result = window?.accumulator.result(type, isFlat);
      const total = isFlat ? this.#histogramTotal : undefined;
      const sum = typeof result === "object" ? result : total && emptied(total);
      if (sum !== undefined) this.#finishHistogram(sum, closing, results);
      else if (typeof result !== "object") this.#finish(index, result, closing, results);
    }
  }

  /**
   * Applies the plan's steps to a window's value, then emits the result or hands it to the next
   * rollup.
   */
  #finish(index: number, result: number | undefined, closing: Closing, results: Results): void {
    const { steps, kind, windowMillis } = this.plan;
    const { endMillis } = closing;
    let value = result;
    let totalBefore: number | undefined;
    let hasReset = false;
    let isFirst = false;
    let place = -1;
    for (const step of steps) {
      place += 1;
      if (step.type === "rollup") return this.#forward(value, closing, results);
      const { transformation } = step;
      const goesOn = closing.isFlat && place === 0 && !kind.startsWith("histogram");
      if (goesOn && transformation === "Add") value ??= 0;
      if (transformation === "Reset") hasReset = true;
      else if (value !== undefined) {
        const at = index * steps.length + place;
        isFirst = this.#memories[at] === undefined;
        const memory = this.#memories[at] ?? this.#addMemory(at);
        totalBefore = transformation === "Add" ? memory.total : undefined;
        value = transform(transformation, value, endMillis, memory);
      }
    }
    if (value === undefined) return this.#end(index, endMillis, results);
    const isBeginning = isFirst || (this.#openResults & (1 << index)) === 0;
    const sent = this.#sent;
    const start = isBeginning ? totalBefore : undefined;
    this.#emit(
      index,
      shownNumber(value, sent),
      start && shownNumber(start, sent),
      closing,
      results,
    );
    // M3's `Reset` step writes a 0 between windows, so that each window counts by itself after a
    // failover.
    const resetMillis = endMillis + Math.max(1, Math.floor(windowMillis / 2));
    if (hasReset) results.emit(this, this.keys[index] ?? "", resetMillis, 0);
  }

  #addMemory(at: number): StepMemory {
    const memory = createMemory();
    this.#memories[at] = memory;
    // A copy has the exact size; V8 has reserved 17 slots for the array that grew in place.
    this.#memories = this.#memories.slice();
    return memory;
  }

  /** Emits a native histogram. Its plan has one aggregation, and either no step or only `Add`. */
  #finishHistogram(sum: NativeHistogram, closing: Closing, results: Results): void {
    const limited = limitBuckets(sum, maxBuckets);
    if (this.plan.steps.length === 0) {
      if (limited !== sum) results.adjustHistogram("bucket_limit");
      return this.#emit(0, limited, undefined, closing, results);
    }
    this.#restartFor(limited, closing, results);
    const isBeginning = this.#histogramTotal === undefined || this.#openResults === 0;
    const before = this.#histogramTotal ?? { ...emptied(limited), kind: "counter" };
    const after = addToTotal(before, limited);
    this.#histogramTotal = limitBuckets(after, maxBuckets);
    if (limited !== sum || this.#histogramTotal !== after) results.adjustHistogram("bucket_limit");
    const start = isBeginning ? shownHistogram(before, this.#sent) : undefined;
    this.#emit(0, shownHistogram(this.#histogramTotal, this.#sent), start, closing, results);
  }

  /** Drops a histogram total whose buckets do not suit an increase. */
  #restartFor(increase: NativeHistogram, closing: Closing, results: Results): void {
    const total = this.#histogramTotal;
    const { startMillis, resumes } = closing;
    const windows = (startMillis - (this.#restartMillis ?? -Infinity)) / this.plan.windowMillis;
    // A restart needs a starting value, which cannot be sent after a gap.
    const mayRefine = windows >= windowsBetweenRestarts && !resumes;
    if (total === undefined || !needsRestart(total, increase, mayRefine)) return;
    this.#histogramTotal = undefined;
    this.#sent = undefined;
    this.#restartMillis = startMillis;
    this.totalStartMillis = 0;
    results.adjustHistogram("restart");
  }

  #forward(value: number | undefined, { endMillis }: Closing, results: Results): void {
    if (value === undefined && !this.#isLive) return;
    const window = results.nextOf(this).windowAt(endMillis - 1);
    if (this.#isLive) window.liveSeries += 1;
    if (value !== undefined) window.accumulator.add(value, 1, 0, endMillis);
  }

  #emit(
    index: number,
    value: number | NativeHistogram,
    totalBefore: number | NativeHistogram | undefined,
    { startMillis, endMillis, resumes }: Closing,
    results: Results,
  ): void {
    const key = this.keys[index] ?? "";
    // `rate()` sees an increase only from a counter's second sample on, so a total that begins
    // first gets its starting value. That lies just after the window's start, where an earlier
    // total of the same series may have its last sample, as before a change of rules or shards.
    if (totalBefore !== undefined && !resumes && this.#markerMillis !== startMillis + 1) {
      const isZero = (typeof totalBefore === "number" ? totalBefore : totalBefore.count) === 0;
      // The totals of several aggregations may begin at different times, and get no start time.
      if (isZero && this.keys.length === 1) this.totalStartMillis = startMillis + 1;
      results.emit(this, key, startMillis + 1, totalBefore);
    }
    this.#resultMillis = endMillis;
    this.#openResults |= 1 << index;
    results.emit(this, key, endMillis, value);
  }

  /** Marks an output series stale, once all its input series are. */
  #end(index: number, endMillis: number, results: Results): void {
    if (this.#isLive || (this.#openResults & (1 << index)) === 0) return;
    if (this.#markerMillis !== undefined) return;
    this.#openResults &= ~(1 << index);
    results.end(this, this.keys[index] ?? "", endMillis);
  }
}

function noteMixedBuckets(window: Window | undefined, results: Results): void {
  if (window?.accumulator.hasMixedBuckets?.() === true) results.adjustHistogram("mixed_buckets");
}

function isAdd(step: Plan["steps"][number]): boolean {
  return step.type === "transformation" && step.transformation === "Add";
}
