/**
 * Aggregates samples in windows by their own timestamps, as the rules say at that time.
 *
 * ```text
 * series in                          outputs
 * requests{route="/a",pod="1"}  ─┐
 * requests{route="/a",pod="2"}  ─┴─► requests_by_route{route="/a"}   windows until 12:01, 12:02
 * requests{route="/b",pod="1"}  ───► requests_by_route{route="/b"}   windows until 12:01, 12:02
 * ```
 *
 * What comes out depends only on the samples and rules, not on this process or its clock. So all
 * replicas that receive the same samples have the same results, and it does no harm if one repeats
 * what another has sent.
 *
 * Samples of a series ascend in time. What is not newer than its last sample is a repetition: of a
 * request that the sender did not know to have arrived, or of a sample that another replica passed
 * on together with its state.
 */
import { prometheusMetric, type MatchResult, type Metric } from "@quorate/rules";
import {
  type SampleSink,
  type SeriesKind,
  decodeLabels,
  type SeriesKey,
  type NativeHistogram,
} from "@quorate/samples";
import type { Ownership } from "../replica/ownership.ts";
import { contributeHistogram, growthOf, histogramType } from "./histogram-results.ts";
import { InputSeries } from "./input-series.ts";
import {
  closeWindows,
  contribute,
  createOutput,
  windowAt,
  type Contribution,
  type Output,
  type Results,
} from "./output.ts";
import { keepsSamples, Planner, type Plan, type PlanOptions } from "./plan.ts";
import type { SavedState } from "./saved-state.ts";
import { addValue } from "./statistics.ts";

/** Options of {@link Aggregation}. */
export interface AggregationOptions extends PlanOptions {
  /** What the rules say of a series at an instant. */
  match(metric: Metric, atMillis: number): MatchResult;
  /** Which metrics this instance makes, and not one with other shards. */
  readonly ownership: Pick<Ownership, "has" | "owns" | "passesOn">;
  /** Samples of more series than this are refused. */
  readonly maxSeries: number;
  /** Takes samples that are kept as they came; only with {@link PlanOptions.keepsOriginals}. */
  passOn(key: SeriesKey, timestampMillis: number, value: number | NativeHistogram): void;
  /**
   * A counter that appears when samples have come in for so long began at 0, and all of its first
   * value counts. Before that, it may have been there for years.
   */
  readonly settlingMillis: number;
}

/** Samples that were not aggregated, by cause. All numbers only grow. */
export interface RefusedSamples {
  /** Not newer than what the series already has. */
  repeated: number;
  /** For a window that has been closed. */
  late: number;
  /** Too far ahead of the clock. */
  future: number;
  /** Of new series, when there were already too many. */
  tooManySeries: number;
  /** Of series whose labels take more than {@link maxKeyBytes}. */
  labelsTooLong: number;
  /** Native histograms that a rule does not want to be added up. */
  notSummed: number;
}

/** The outputs with windows of one length. */
interface WindowGroup {
  readonly windowMillis: number;
  /** All windows are closed up to here. */
  closedMillis: number;
  /**
   * By the id of their plans. Those at index 0 are made of samples, those at index 1 of the results
   * of those at index 0, and so on.
   */
  readonly levels: Map<string, Output>[];
}

/** Clocks of senders may be ahead of ours by so much. */
const maxFutureMillis = 600_000;
/** Far more than any query could be about. */
const maxKeyBytes = 64 * 1024;
/** Outputs that are closed before others get a turn. */
const outputsPerSlice = 2_000;

/** See the head of the file. */
export class Aggregation implements SampleSink {
  readonly refused: RefusedSamples = {
    repeated: 0,
    late: 0,
    future: 0,
    tooManySeries: 0,
    labelsTooLong: 0,
    notSummed: 0,
  };
  readonly #options: AggregationOptions;
  readonly #planner: Planner;
  readonly #series = new Map<SeriesKey, InputSeries>();
  readonly #groups = new Map<number, WindowGroup>();
  /** What we make comes back if the receiver passes on what it gets. */
  readonly #outputKeys = new Set<SeriesKey>();
  /** By name. */
  readonly #outputCounts = new Map<string, number>();
  #generation = 0;
  /** Time of the first sample ever. */
  #beganMillis = Infinity;
  #newestMillis = -Infinity;
  #samples = 0;
  #current: InputSeries | undefined;
  /** Why there is no current series. */
  #refusal: "tooManySeries" | "labelsTooLong" = "tooManySeries";
  #receivedMillis = 0;
  #canRepeat = true;
  #passesRepetitions = false;

  constructor(options: AggregationOptions) {
    this.#options = options;
    this.#planner = new Planner(options);
  }

  get seriesCount(): number {
    return this.#series.size;
  }

  /** How many series are made, by their names. */
  get outputCounts(): ReadonlyMap<string, number> {
    return this.#outputCounts;
  }

  /** Samples that were aggregated, or that no rule asks for. */
  get samples(): number {
    return this.#samples;
  }

  /** Time of the newest sample since {@link begin}; -Infinity if there was none. */
  get newestMillis(): number {
    return this.#newestMillis;
  }

  /** Lengths of the windows that are in use, each with the end of the last one that was closed. */
  get closed(): readonly (readonly [windowMillis: number, closedMillis: number])[] {
    return [...this.#groups.values()].map((group) => [group.windowMillis, group.closedMillis]);
  }

  /** Must be called when rules or shards have changed. */
  invalidate(): void {
    this.#generation += 1;
  }

  /**
   * Must be called before the samples of an input.
   *
   * @param canRepeat - Whether the sender repeats what may not have arrived.
   * @param passesRepetitions - Whether repeated samples are passed on. They do no harm.
   */
  begin(receivedMillis: number, canRepeat: boolean, passesRepetitions = false): void {
    this.#receivedMillis = receivedMillis;
    this.#canRepeat = canRepeat;
    this.#passesRepetitions = passesRepetitions;
    this.#newestMillis = -Infinity;
  }

  series(key: SeriesKey, kind: SeriesKind | undefined): void {
    const known = this.#series.get(key);
    const isTooLong = key.length > maxKeyBytes;
    if (known !== undefined || isTooLong || this.#series.size >= this.#options.maxSeries) {
      this.#current = known;
      this.#refusal = isTooLong ? "labelsTooLong" : "tooManySeries";
      return;
    }
    this.#current = new InputSeries(key, kind ?? "gauge");
    this.#series.set(key, this.#current);
  }

  // Hot: test/bench/questions/aggregator.ts.
  sample(timestampMillis: number, value: number): void {
    const series = this.#accept(timestampMillis, value);
    if (series === undefined) return;
    // Prometheus ends a series with a NaN when its target is gone. It may come back.
    if (Number.isNaN(value)) return;
    const increase = this.#increaseOf(series, timestampMillis, value);
    series.lastValue = value;
    for (const contribution of series.contributions) {
      if (timestampMillis < contribution.output.closedMillis) {
        if (this.#isLate(series, contribution.output)) continue;
      }
      contribute(contribution, timestampMillis, value, increase);
    }
  }

  histogram(timestampMillis: number, histogram: NativeHistogram): void {
    const known = this.#current;
    if (known !== undefined && known.kind !== histogram.kind) {
      known.kind = histogram.kind;
      known.generation = -1;
    }
    const isFirst = known?.lastMillis === -Infinity;
    const series = this.#accept(timestampMillis, histogram);
    if (series === undefined) return;
    const { lastHistogram: last, contributions } = series;
    // Histograms are large, so those that no rule asks for are not kept.
    series.lastHistogram = contributions.length === 0 ? undefined : histogram;
    if (contributions.length === 0) return;
    const growth = growthOf(histogram, last, isFirst && this.#isNew(timestampMillis));
    for (const { output } of contributions) {
      if (histogramType(output.plan, histogram.kind) === undefined) {
        this.refused.notSummed += 1;
        continue;
      }
      if (timestampMillis < output.closedMillis && this.#isLate(series, output)) continue;
      const window = windowAt(output, timestampMillis);
      contributeHistogram(window, output.plan, series.key, histogram, growth);
    }
  }

  /** The ends of the windows that hold something and end by then, oldest first. */
  openEnds(windowMillis: number, lastEndMillis: number): readonly number[] {
    const ends = new Set<number>();
    for (const { windows } of this.#groups.get(windowMillis)?.levels[0]?.values() ?? [])
      for (const { endMillis } of windows) if (endMillis <= lastEndMillis) ends.add(endMillis);
    return [...ends].sort((a, b) => a - b);
  }

  /**
   * Closes all windows of one length that end by then, in slices. What has come in since the middle
   * of a window would look like all of it, so nothing is emitted of the first one.
   *
   * @returns A generator to run to its end; others may have a turn after each step.
   */
  *close(windowMillis: number, endMillis: number, emit: Results["emit"]): Generator<undefined> {
    const group = this.#groups.get(windowMillis);
    if (group === undefined || endMillis <= group.closedMillis) return;
    group.closedMillis = endMillis;
    for (let level = 0; level < group.levels.length; level += 1) {
      const results: Results = {
        emit,
        wants: ({ lastKey }, end) => {
          const startMillis = end - windowMillis;
          if (startMillis < this.#beganMillis) return false;
          return this.#options.ownership.owns(lastKey, startMillis);
        },
        forward: (plan, timestampMillis, value) => {
          const output = this.#outputOf(plan, level + 1);
          // Its window ends when that of the results does.
          const { statistics } = windowAt(output, timestampMillis - 1);
          if (statistics !== undefined) addValue(statistics, value, timestampMillis);
        },
      };
      let left = outputsPerSlice;
      for (const output of group.levels[level]?.values() ?? []) {
        // Each histogram takes as long as an output of samples.
        left -= 1 + (output.windows[0]?.histograms?.size ?? 0);
        closeWindows(output, endMillis, results);
        if (left > 0) continue;
        left = outputsPerSlice;
        yield;
      }
    }
  }

  /** Forgets series and outputs without a sample since then, in slices. */
  *forget(beforeMillis: number): Generator<undefined> {
    let left = outputsPerSlice;
    for (const [key, { lastMillis }] of this.#series) {
      if (lastMillis < beforeMillis) this.#series.delete(key);
      left -= 1;
      if (left > 0) continue;
      left = outputsPerSlice;
      yield;
    }
    const used = new Set<Output>();
    for (const { contributions } of this.#series.values())
      for (const { output } of contributions) used.add(output);
    for (const { levels } of this.#groups.values()) {
      for (const outputs of levels) {
        for (const [id, output] of outputs) {
          const isIdle = output.windows.length === 0 && output.closedMillis < beforeMillis;
          if (!isIdle || used.has(output)) continue;
          outputs.delete(id);
          this.#countOutput(output, -1);
          for (const key of output.keys) this.#outputKeys.delete(key);
        }
      }
    }
  }

  /**
   * Everything that another instance needs to go on from here. Nothing may be added before the
   * generator has ended.
   */
  *save(): Generator<SavedState> {
    yield { part: "head", beganMillis: this.#beganMillis, closed: this.closed };
    const numbers = new Map<Output, number>();
    for (const { levels } of this.#groups.values()) {
      for (const [level, all] of levels.entries()) {
        for (const outputs of partsOf(all.values())) {
          for (const output of outputs) numbers.set(output, numbers.size);
          yield { part: "outputs", level, outputs };
        }
      }
    }
    for (const part of partsOf(this.#series.values())) {
      yield {
        part: "series",
        keys: part.map(({ key }) => key),
        kinds: part.map(({ kind }) => kind),
        lastMillis: part.map(({ lastMillis }) => lastMillis),
        lastValues: part.map(({ lastValue }) => lastValue),
        lastHistograms: new Map(
          part.flatMap(({ key, lastHistogram }) =>
            lastHistogram === undefined ? [] : [[key, lastHistogram] as const],
          ),
        ),
        contributions: part.map(({ contributions }) =>
          contributions.map(
            ({ output, window, slot }) =>
              [numbers.get(output) ?? 0, window?.endMillis ?? Number.NaN, slot] as const,
          ),
        ),
      };
    }
  }

  /** Forgets everything but what it has counted. */
  clear(): void {
    this.#series.clear();
    this.#groups.clear();
    this.#outputKeys.clear();
    this.#outputCounts.clear();
    this.#beganMillis = Infinity;
  }

  /** Takes over one part of what {@link save} gave, in the same order. It must be empty before. */
  restore(state: SavedState, outputs: Output[]): void {
    switch (state.part) {
      case "head":
        this.#beganMillis = state.beganMillis;
        for (const [windowMillis, closedMillis] of state.closed)
          this.#groups.set(windowMillis, { windowMillis, closedMillis, levels: [] });
        break;
      case "outputs":
        for (const output of state.outputs) {
          outputs.push(output);
          this.#addOutput(output, state.level);
        }
        break;
      case "series":
        for (const [index, key] of state.keys.entries()) {
          const series = new InputSeries(key, state.kinds[index] ?? "gauge");
          series.lastMillis = state.lastMillis[index] ?? -Infinity;
          series.lastValue = state.lastValues[index] ?? Number.NaN;
          series.lastHistogram = state.lastHistograms?.get(key);
          series.contributions = (state.contributions[index] ?? []).flatMap(
            ([number, endMillis, slot]): Contribution[] => {
              const output = outputs[number];
              if (output === undefined) return [];
              const window = output.windows.find((each) => each.endMillis === endMillis);
              return [{ output, window, slot }];
            },
          );
          this.#series.set(key, series);
        }
    }
  }

  /** The series that a sample belongs to; undefined if it is refused. */
  #accept(timestampMillis: number, value: number | NativeHistogram): InputSeries | undefined {
    const series = this.#current;
    if (series === undefined) {
      this.refused[this.#refusal] += 1;
      return undefined;
    }
    if (timestampMillis > this.#receivedMillis + maxFutureMillis) {
      this.refused.future += 1;
      return undefined;
    }
    if (timestampMillis > this.#newestMillis) this.#newestMillis = timestampMillis;
    if (timestampMillis <= series.lastMillis && this.#canRepeat) {
      this.refused.repeated += 1;
      if (this.#passesRepetitions && keepsSamples(this.#rulesOf(series, timestampMillis)))
        this.#passOn(series, timestampMillis, value);
      return undefined;
    }
    this.#samples += 1;
    if (timestampMillis < this.#beganMillis) this.#beganMillis = timestampMillis;
    if (timestampMillis > series.lastMillis) series.lastMillis = timestampMillis;
    if (timestampMillis >= series.rulesUntilMillis || series.generation !== this.#generation) {
      this.#match(series, timestampMillis);
    }
    if (series.isPassedOn) this.#passOn(series, timestampMillis, value);
    return series;
  }

  #passOn({ key }: InputSeries, timestampMillis: number, value: number | NativeHistogram): void {
    const { ownership, passOn } = this.#options;
    if (ownership.passesOn(timestampMillis)) passOn(key, timestampMillis, value);
  }

  /** Whether a sample of a window that is closed is lost. An increase counts in the next window. */
  #isLate({ kind }: InputSeries, { plan: { mode } }: Output): boolean {
    const isLost = mode === "gauge" || (mode === "samples" && kind !== "delta");
    if (isLost) this.refused.late += 1;
    return isLost;
  }

  /** Whether a counter that appears now began at 0. */
  #isNew(timestampMillis: number): boolean {
    return timestampMillis - this.#beganMillis >= this.#options.settlingMillis;
  }

  /** NaN if it is not known. */
  #increaseOf(series: InputSeries, timestampMillis: number, value: number): number {
    if (series.kind === "delta") return value;
    const { lastValue } = series;
    if (value >= lastValue) return value - lastValue;
    // After a restart of its source, a counter begins at 0 again.
    if (value < lastValue) return value;
    return this.#isNew(timestampMillis) ? value : Number.NaN;
  }

  #rulesOf({ key }: InputSeries, atMillis: number): MatchResult {
    return this.#options.match(prometheusMetric(decodeLabels(key)), atMillis);
  }

  #match(series: InputSeries, atMillis: number): void {
    const result = this.#rulesOf(series, atMillis);
    series.generation = this.#generation;
    series.rulesUntilMillis = result.expiresMillis ?? Infinity;
    series.isPassedOn = this.#options.keepsOriginals && keepsSamples(result);
    if (this.#outputKeys.has(series.key)) {
      series.contributions = [];
      return;
    }
    const before = series.contributions;
    const plans = this.#planner.plansOf(result, series.kind, series.key);
    // Others wait for our windows, also for those of which we have no results.
    for (const { windowMillis } of plans) this.#groupOf(windowMillis);
    series.contributions = plans
      .filter(({ lastKey }) => this.#options.ownership.has(lastKey))
      .map((plan): Contribution => {
        const output = this.#outputOf(plan, 0);
        const known = before.find((contribution) => contribution.output === output);
        return known ?? { output, window: undefined, slot: 0 };
      });
  }

  #outputOf(plan: Plan, level: number): Output {
    const known = this.#groups.get(plan.windowMillis)?.levels[level]?.get(plan.id);
    return known ?? this.#addOutput(createOutput(plan), level);
  }

  #countOutput({ keys }: Output, change: 1 | -1): void {
    const [key] = keys;
    if (key === undefined) return;
    const name = decodeLabels(key).find((label) => label.name === "__name__")?.value ?? "";
    const count = (this.#outputCounts.get(name) ?? 0) + change * keys.length;
    if (count > 0) this.#outputCounts.set(name, count);
    else this.#outputCounts.delete(name);
  }

  #groupOf(windowMillis: number): WindowGroup {
    let group = this.#groups.get(windowMillis);
    if (group === undefined) {
      group = { windowMillis, closedMillis: -Infinity, levels: [] };
      this.#groups.set(windowMillis, group);
    }
    return group;
  }

  #addOutput(output: Output, level: number): Output {
    const { id, windowMillis } = output.plan;
    const group = this.#groupOf(windowMillis);
    // Samples of windows that have been closed are late, even for a new output.
    if (level === 0) output.closedMillis = Math.max(output.closedMillis, group.closedMillis);
    (group.levels[level] ??= new Map()).set(id, output);
    this.#countOutput(output, 1);
    if (!this.#options.keepsOriginals) {
      for (const key of output.keys) {
        this.#outputKeys.add(key);
        const echo = this.#series.get(key);
        if (echo !== undefined) echo.contributions = [];
      }
    }
    return output;
  }
}

const partLength = 5_000;

/** In parts that can be encoded without holding up others. */
function* partsOf<T>(items: Iterable<T>): Generator<readonly T[]> {
  let part: T[] = [];
  for (const item of items) {
    part.push(item);
    if (part.length < partLength) continue;
    yield part;
    part = [];
  }
  if (part.length > 0) yield part;
}
