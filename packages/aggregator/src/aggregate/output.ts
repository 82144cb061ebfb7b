import type { AggregationType, Transformation } from "@quorate/rules";
import { type SeriesKey, withType, type NativeHistogram } from "@quorate/samples";
import {
  beginningOf,
  finishHistograms,
  type HistogramOutput,
  type HistogramWindow,
} from "./histogram-results.ts";
import { nextPlan, type Plan } from "./plan.ts";
import { addValue, createStatistics, statisticOf, type Statistics } from "./statistics.ts";

/**
 * A metric that is made of others, with its open windows. Plain data, so that it can be stored.
 *
 * Windows hold the samples from their start until before their end. When one closes, each of its
 * results goes through the steps of the plan, which may remember something from window to window:
 *
 * ```text
 * Sum, then Add     window until 12:01: 30 → total 30     until 12:02: 25 → total 55
 * ```
 */
export interface Output extends HistogramOutput {
  readonly plan: Plan;
  /** What is sent, by aggregation type; none if its results only become part of other metrics. */
  readonly keys: readonly SeriesKey[];
  /** Ascending. */
  readonly windows: Window[];
  /** By aggregation type and step. */
  readonly memories: Memory[];
  /** End of the last window that was closed. */
  closedMillis: number;
}

/** A window that is still open. */
export interface Window extends HistogramWindow {
  readonly endMillis: number;
  /** One value for each series that counts once. */
  readonly values: number[];
  /** Of all samples; undefined if nothing asks for it. */
  readonly statistics: Statistics | undefined;
}

interface Memory {
  total: number;
  previous: number;
  previousMillis: number;
}

/** The share that a series has in an output. */
export interface Contribution {
  readonly output: Output;
  /** The window of the last sample. */
  window: Window | undefined;
  /** Where the series' value is in {@link Window.values}. */
  slot: number;
}

/** Takes the results of a window. */
export interface Results {
  /** Whether there are to be any. If not, running totals begin again after that window. */
  wants(plan: Plan, endMillis: number): boolean;
  emit(key: SeriesKey, timestampMillis: number, value: number | NativeHistogram): void;
  /** Passes a result on to the metric of another plan, whose window closes next. */
  forward(plan: Plan, endMillis: number, value: number): void;
}

/** An output without windows. */
export function createOutput(plan: Plan): Output {
  return {
    plan,
    keys: keysOf(plan),
    windows: [],
    memories: [],
    histogramTotal: undefined,
    closedMillis: -Infinity,
  };
}

function keysOf({ key, aggregations, steps }: Plan): readonly SeriesKey[] {
  if (steps.some(({ type }) => type === "rollup")) return [];
  return aggregations.length === 1 ? [key] : aggregations.map((type) => withType(key, type));
}

/**
 * Adds a sample to the window that it belongs to.
 *
 * @param increase - What the series has grown by since its last sample; NaN if that is not known.
 */
// Hot: once for each sample and output.
export function contribute(
  to: Contribution,
  timestampMillis: number,
  value: number,
  increase: number,
): void {
  const { output } = to;
  const { mode, windowMillis } = output.plan;
  let { window } = to;
  if (
    window === undefined ||
    timestampMillis >= window.endMillis ||
    timestampMillis < window.endMillis - windowMillis ||
    window.endMillis <= output.closedMillis
  ) {
    window = windowAt(output, timestampMillis);
    to.window = window;
    to.slot = mode === "samples" ? 0 : window.values.push(mode === "gauge" ? value : 0) - 1;
  }
  if (mode === "gauge") window.values[to.slot] = value;
  else if (mode !== "samples" && increase > 0) {
    window.values[to.slot] = (window.values[to.slot] ?? 0) + increase;
  }
  if (window.statistics !== undefined) addValue(window.statistics, value, timestampMillis);
}

/** The open window that holds an instant, or the first one after it if that has been closed. */
export function windowAt(output: Output, timestampMillis: number): Window {
  const { plan, windows, closedMillis } = output;
  const { windowMillis } = plan;
  const start = Math.max(timestampMillis, closedMillis);
  const endMillis = Math.floor(start / windowMillis) * windowMillis + windowMillis;
  let at = windows.length;
  for (; at > 0; at -= 1) {
    const known = windows[at - 1];
    if (known === undefined || known.endMillis < endMillis) break;
    if (known.endMillis === endMillis) return known;
  }
  const statistics = needsSamples(plan) ? createStatistics(plan.aggregations) : undefined;
  const window: Window = { endMillis, values: [], statistics, histograms: undefined };
  windows.splice(at, 0, window);
  return window;
}

/** Closes the windows that end by then, oldest first. */
export function closeWindows(output: Output, endMillis: number, results: Results): void {
  const { plan, windows } = output;
  if (endMillis > output.closedMillis) output.closedMillis = endMillis;
  while (windows[0] !== undefined && windows[0].endMillis <= endMillis) {
    const window = windows.shift();
    if (window === undefined) break;
    if (results.wants(plan, window.endMillis)) finishWindow(output, window, results);
    else {
      output.memories.length = 0;
      output.histogramTotal = undefined;
    }
    // Series keep their last window until their next sample.
    window.values.length = 0;
  }
}

function finishWindow(output: Output, window: Window, results: Results): void {
  const { plan } = output;
  // Metrics have either samples or histograms.
  if (window.histograms !== undefined && window.values.length === 0 && !window.statistics?.count) {
    finishHistograms(output, window, results);
    return;
  }
  const series = seriesStatistics(plan, window);
  for (const [index, type] of plan.aggregations.entries()) {
    const isOnce = plan.mode === "increases" || (plan.mode !== "samples" && type === "Sum");
    const from = isOnce ? series : window.statistics;
    const value = from === undefined ? Number.NaN : statisticOf(from, type);
    finish(output, { index, type, value, endMillis: window.endMillis }, results);
  }
}

function needsSamples({ mode, aggregations }: Plan): boolean {
  return (
    mode === "samples" || (mode !== "increases" && aggregations.some((type) => type !== "Sum"))
  );
}

function seriesStatistics(
  { mode, aggregations }: Plan,
  { values, endMillis }: Window,
): Statistics | undefined {
  if (mode === "samples") return undefined;
  const statistics = createStatistics(mode === "increases" ? aggregations : []);
  for (const value of values) addValue(statistics, value, endMillis);
  return statistics;
}

interface Result {
  /** Place of the type in the plan. */
  readonly index: number;
  readonly type: AggregationType;
  readonly value: number;
  readonly endMillis: number;
}

/** Takes a result through the steps, until it is emitted, passed on or turns out to be none. */
function finish(output: Output, { index, type, value, endMillis }: Result, results: Results): void {
  const { plan, memories } = output;
  const { steps } = plan;
  const memoryOf = (step: number): Memory =>
    (memories[index * (steps.length + 1) + step] ??= {
      total: 0,
      previous: Number.NaN,
      previousMillis: Number.NaN,
    });
  let current = value;
  let hasReset = false;
  let isFirstTotal = false;
  const apply = (transformation: Transformation, memory: Memory): void => {
    isFirstTotal = transformation === "Add" && Number.isNaN(memory.previousMillis);
    current = transform(transformation, current, endMillis, memory);
  };
  // The sum of counters is a counter too: it goes on growing when one of them is gone.
  if (plan.mode === "counter" && type === "Sum") apply("Add", memoryOf(steps.length));
  for (const [step, op] of steps.entries()) {
    if (Number.isNaN(current)) return;
    if (op.type === "rollup") {
      results.forward(nextPlan(plan, step, op), endMillis, current);
      return;
    }
    if (op.transformation === "Reset") hasReset = true;
    else apply(op.transformation, memoryOf(step));
  }
  const key = output.keys[index];
  if (Number.isNaN(current) || key === undefined) return;
  if (isFirstTotal) results.emit(key, beginningOf(plan, endMillis), 0);
  results.emit(key, endMillis, current);
  // M3's way to a counter that survives failovers: each window counts by itself.
  if (hasReset) results.emit(key, endMillis + Math.max(1, plan.windowMillis / 2), 0);
}

/** @returns NaN if there is no result. */
function transform(
  transformation: Transformation,
  value: number,
  endMillis: number,
  memory: Memory,
): number {
  const { previous, previousMillis } = memory;
  switch (transformation) {
    case "Absolute":
      return Math.abs(value);
    case "Add":
      memory.total += value;
      memory.previousMillis = endMillis;
      return memory.total;
    case "Increase":
    case "PerSecond": {
      memory.previous = value;
      memory.previousMillis = endMillis;
      const increase = value - previous;
      if (!(increase >= 0)) return Number.NaN;
      return transformation === "Increase"
        ? increase
        : increase / ((endMillis - previousMillis) / 1000);
    }
    default:
      return value;
  }
}
