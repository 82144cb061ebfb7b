import { isAlike, lastKeyOf, type Plan, resultKeysOf } from "@quorate/planner";
import { type NativeHistogram, type SeriesKey, sumOfHistograms } from "@quorate/samples";
import { emptied } from "./counter.ts";
import type { FeedContext, Feeder } from "./feeds/feeder.ts";
import { feederOf } from "./feeds/index.ts";
import type { OutputKind, Period, Window } from "./kinds/accumulator.ts";
import { outputKinds } from "./kinds/index.ts";
import { createMemory, type StepMemory, transform } from "./steps.ts";

/** Outputs whose windows are closed together. */
export interface WindowGroup extends Pick<Plan, "windowMillis" | "delayMillis" | "hold"> {
  /** Its windows are closed up to here. */
  closedMillis: number;
  /** Those at index 0 are made of samples, those at 1 of the results of those at 0, and so on. */
  readonly levels: Set<Output>[];
  /** Of the window that was opened last. Outputs share it, so that it stays in the processor's cache. */
  lastPeriod: Period | undefined;
}

/** Takes the results of a window. */
export interface Results {
  /** Running totals begin anew after a window for so long without any. */
  readonly ttlMillis: number;
  /** Whether there are to be any. If not, running totals begin anew after that window. */
  wants(output: Output, startMillis: number): boolean;
  emit(output: Output, key: SeriesKey, atMillis: number, value: number | NativeHistogram): void;
  /** Notes that an output is about to have results after it had none. */
  begin(output: Output, endMillis: number): void;
  /** Notes that a result has no more values. */
  end(output: Output, key: SeriesKey): void;
  /** The output that a rollup among the steps makes. */
  nextOf(output: Output): Output;
  /** For an output that feeds others. */
  contextOf(output: Output, endMillis: number): FeedContext;
}

/** An {@link Output} as plain data. */
export interface SavedOutput {
  readonly plan: Plan;
  readonly windows: readonly SavedWindow[];
  readonly memories: StepMemory[];
  readonly histogramTotal: NativeHistogram | undefined;
  readonly activeMillis: number;
  readonly openResults: number;
  readonly isLive: boolean;
  readonly isRenamed: boolean;
  readonly feeder?: unknown;
}

/** A {@link Window} as plain data. */
export interface SavedWindow {
  readonly endMillis: number;
  readonly liveSeries: number;
  readonly accumulator: unknown;
}

/** Contains no instant. */
const noWindow: Window = {
  period: { startMillis: Infinity, endMillis: -Infinity },
  accumulator: new outputKinds["growth-sum"]([]),
  liveSeries: 0,
};

/** A metric that is made of others, with its open windows. */
export class Output {
  readonly plan: Plan;
  readonly group: WindowGroup;
  readonly consumes: OutputKind["consumes"];
  readonly firstValue: OutputKind["firstValue"];
  /** Of the metric. */
  readonly name: string;
  /** What is sent, by aggregation; none if its results only become part of another output. */
  readonly keys: readonly SeriesKey[];
  /** Decides its shard. */
  readonly lastKey: SeriesKey;
  /** How many routes in use lead here. */
  bindings = 0;
  /** Whether series of another name go into it. Then one with its labels is its own result. */
  isRenamed = false;
  isForgotten = false;
  /** What its results go into, once that is known. */
  next: Output | undefined;
  /** Undefined unless it feeds others. */
  feeder: Feeder | undefined;
  /** Ascending. */
  #windows: Window[] = [];
  /** The one that was used last. */
  #current = noWindow;
  /** By aggregation and step. */
  #memories: StepMemory[] = [];
  #histogramTotal: NativeHistogram | undefined;
  /** End of the last window that was closed with anything in it. */
  #activeMillis = -Infinity;
  /** A bit for each of the keys that has had a result since its last staleness marker. */
  #openResults = 0;
  /** Whether a series was live at the end of the last window. */
  #isLive = false;
  /** While a checkpoint has not taken it: true, or what it was before it changed. */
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

  /** Whether the next window has to be closed even if no sample comes. */
  get isActive(): boolean {
    return this.#isLive || this.#openResults !== 0 || this.feeder?.isActive === true;
  }

  /** End of the oldest open window; Infinity if there is none. */
  get firstEndMillis(): number {
    return this.#windows[0]?.period.endMillis ?? Infinity;
  }

  /** The open window with that end, if there is one. None may be older. */
  windowEnding(endMillis: number): Window | undefined {
    return this.firstEndMillis <= endMillis ? this.#windows[0] : undefined;
  }

  /** Whether it has sent a value for a key, and no staleness marker since. */
  shows(key: SeriesKey): boolean {
    return (this.#openResults & (1 << this.keys.indexOf(key))) !== 0;
  }

  /** Whether it has had no window that ends after an instant, and has none to come. */
  isIdleSince(millis: number): boolean {
    return !this.isActive && this.#windows.length === 0 && this.#activeMillis <= millis;
  }

  /** Whether two instants, the earlier one first, are known to be in the same window. */
  isWithinWindow(fromMillis: number, toMillis: number): boolean {
    const { period } = this.#current;
    return fromMillis >= period.startMillis && toMillis < period.endMillis;
  }

  /** The window that holds an instant, for a change. */
  // Hot: once for each sample and output. See test/bench/aggregator.
  windowAt(atMillis: number): Window {
    return this.isWithinWindow(atMillis, atMillis) ? this.#current : this.#open(atMillis);
  }

  /** Closes the window with that end, also if it has nothing. None may be older. */
  close(endMillis: number, results: Results): void {
    const window = this.firstEndMillis <= endMillis ? this.#windows.shift() : undefined;
    if (window === undefined && !this.isActive) return;
    this.#current = noWindow;
    if (this.feeder !== undefined) {
      this.#activeMillis = endMillis;
      return this.feeder.close(window, endMillis, results.contextOf(this, endMillis));
    }
    if (this.#openResults === 0) results.begin(this, endMillis);
    this.#isLive = window !== undefined && window.liveSeries > 0;
    const startMillis = endMillis - this.plan.windowMillis;
    const isWanted = results.wants(this, startMillis);
    if (!isWanted || startMillis - this.#activeMillis > results.ttlMillis) {
      this.#memories = [];
      this.#histogramTotal = undefined;
    }
    if (window !== undefined) this.#activeMillis = endMillis;
    if (!isWanted) {
      // Another shard set may have sent them, and this one may be the one to end them.
      this.#openResults = window === undefined ? 0 : ~(-1 << this.keys.length);
      return;
    }
    for (const [index, type] of this.plan.aggregations.entries()) {
      const result = window?.accumulator.result(type, this.#isLive);
      const total = this.#isLive ? this.#histogramTotal : undefined;
      const sum = typeof result === "object" ? result : total && emptied(total);
      if (sum !== undefined) this.#finishHistogram(sum, endMillis, results);
      else if (typeof result !== "object") this.#finish(index, result, endMillis, results);
    }
  }

  /**
   * Takes the place of an output that has had results since this one last did. Its totals go on if it
   * differs only in its lateness. Otherwise they begin anew: receivers have seen other values meanwhile.
   */
  succeed(other: Output, endMillis: number): void {
    if (other.#activeMillis <= this.#activeMillis) return;
    const goesOn = isAlike(other.plan, this.plan);
    this.#memories = goesOn ? structuredClone(other.#memories) : [];
    this.#histogramTotal = goesOn ? other.#histogramTotal : undefined;
    this.#activeMillis = other.#activeMillis;
    const isSeamless = goesOn && other.#activeMillis === endMillis - this.plan.windowMillis;
    if (isSeamless) this.#openResults = ~(-1 << this.keys.length);
  }

  /** From now on, {@link Output.takeSaved} gives what it is now. It must not be closed meanwhile. */
  markUnsaved(): void {
    this.#unsaved = true;
    this.#current = noWindow;
  }

  takeSaved(): SavedOutput {
    const saved = typeof this.#unsaved === "object" ? this.#unsaved : this.#save();
    this.#unsaved = false;
    return saved;
  }

  /** Takes over what another one had. @throws TypeError if a window has another shape. */
  restore(saved: SavedOutput): void {
    this.#windows = saved.windows.map(({ endMillis, liveSeries, accumulator }) =>
      this.#createWindow(endMillis, liveSeries, accumulator),
    );
    this.#memories = saved.memories;
    this.#histogramTotal = saved.histogramTotal;
    this.#activeMillis = saved.activeMillis;
    this.#openResults = saved.openResults;
    this.#isLive = saved.isLive;
    this.isRenamed = saved.isRenamed;
    this.feeder = feederOf(this.plan, saved.feeder);
  }

  #save(): SavedOutput {
    return {
      plan: this.plan,
      windows: this.#windows.map(({ period, liveSeries, accumulator }) => ({
        endMillis: period.endMillis,
        liveSeries,
        accumulator: accumulator.save(),
      })),
      memories: this.#memories,
      histogramTotal: this.#histogramTotal,
      activeMillis: this.#activeMillis,
      openResults: this.#openResults,
      isLive: this.#isLive,
      isRenamed: this.isRenamed,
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
      window = this.#createWindow((Math.floor(atMillis / windowMillis) + 1) * windowMillis, 0);
      // An array that grows in place takes room for 17.
      this.#windows = windows.toSpliced(at, 0, window);
    }
    this.#current = window;
    return window;
  }

  #createWindow(endMillis: number, liveSeries: number, saved?: unknown): Window {
    const { kind, aggregations, windowMillis } = this.plan;
    const accumulator = new outputKinds[kind](aggregations, saved);
    let period = this.group.lastPeriod;
    if (period?.endMillis !== endMillis)
      period = this.group.lastPeriod = { startMillis: endMillis - windowMillis, endMillis };
    return { period, accumulator, liveSeries };
  }

  /** Takes a result through the steps, until it is emitted, passed on or turns out to be none. */
  #finish(index: number, result: number | undefined, endMillis: number, results: Results): void {
    const { steps, kind, windowMillis } = this.plan;
    let value = result;
    let totalBefore: number | undefined;
    let hasReset = false;
    let isFirst = false;
    for (const [place, step] of steps.entries()) {
      if (step.type === "rollup") return this.#forward(value, endMillis, results);
      const { transformation } = step;
      // A total goes on through windows without samples.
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
    if (value === undefined) return this.#end(index, results);
    const isBeginning = isFirst || (this.#openResults & (1 << index)) === 0;
    this.#emit(index, value, isBeginning ? totalBefore : undefined, endMillis, results);
    // M3's way to a counter that survives failovers: each window counts by itself.
    const resetMillis = endMillis + Math.max(1, Math.floor(windowMillis / 2));
    if (hasReset) results.emit(this, this.keys[index] ?? "", resetMillis, 0);
  }

  /** Plans of histograms have one aggregation, and no other step than `Add`. */
  #finishHistogram(sum: NativeHistogram, endMillis: number, results: Results): void {
    if (this.plan.steps.length === 0) return this.#emit(0, sum, undefined, endMillis, results);
    const isBeginning = this.#histogramTotal === undefined || this.#openResults === 0;
    const before = this.#histogramTotal ?? { ...emptied(sum), kind: "counter" };
    this.#histogramTotal = sumOfHistograms([before, sum]);
    this.#emit(0, this.#histogramTotal, isBeginning ? before : undefined, endMillis, results);
  }

  #forward(value: number | undefined, endMillis: number, results: Results): void {
    if (value === undefined && !this.#isLive) return;
    const window = results.nextOf(this).windowAt(endMillis - 1);
    if (this.#isLive) window.liveSeries += 1;
    if (value !== undefined) window.accumulator.add(value, 1, 0, endMillis);
  }

  #emit(
    index: number,
    value: number | NativeHistogram,
    totalBefore: number | NativeHistogram | undefined,
    endMillis: number,
    results: Results,
  ): void {
    const key = this.keys[index] ?? "";
    // Receivers see how much a counter has grown only from its second sample on. If there was another
    // total before, as after a change of rules or shards, its last sample is at the window's start.
    if (totalBefore !== undefined)
      results.emit(this, key, endMillis - Math.ceil(this.plan.windowMillis / 2), totalBefore);
    this.#openResults |= 1 << index;
    results.emit(this, key, endMillis, value);
  }

  /** A result ends when all its series have. */
  #end(index: number, results: Results): void {
    if (this.#isLive || (this.#openResults & (1 << index)) === 0) return;
    this.#openResults &= ~(1 << index);
    results.end(this, this.keys[index] ?? "");
  }
}
