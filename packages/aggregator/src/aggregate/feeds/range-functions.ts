/** PromQL's range functions, as Prometheus 3 defines them in `promql/functions.go`. */
import type { RangeFunction } from "@quorate/rules";
import { addTo, totalOf } from "../exact-sum.ts";

/** The samples of a series in a range, oldest first. */
export interface Range {
  readonly times: readonly number[];
  readonly values: readonly number[];
}

/** Evaluates a range function; undefined if the range has too few samples. */
export function evaluateRange(
  name: RangeFunction,
  range: Range,
  startMillis: number,
  endMillis: number,
): number | undefined {
  const { times, values } = range;
  if (values.length === 0) return undefined;
  switch (name) {
    case "rate":
    case "increase":
    case "delta": {
      if (values.length < 2) return undefined;
      const change = extrapolate(range, name !== "delta", startMillis, endMillis);
      return name === "rate" ? change / ((endMillis - startMillis) / 1_000) : change;
    }
    case "irate": {
      const [before = 0, last] = values.slice(-2);
      const [from = 0, to = 0] = times.slice(-2);
      if (last === undefined) return undefined;
      return (last < before ? last : last - before) / ((to - from) / 1_000);
    }
    case "avg_over_time":
      return sumOf(values) / values.length;
    case "sum_over_time":
      return sumOf(values);
    case "min_over_time":
      return values.reduce((min, value) => (value < min || Number.isNaN(min) ? value : min));
    case "max_over_time":
      return values.reduce((max, value) => (value > max || Number.isNaN(max) ? value : max));
    case "count_over_time":
      return values.length;
    case "last_over_time":
      return values.at(-1);
  }
}

/**
 * The change from the first sample to the last, extrapolated to the ends of the range. If the gap
 * to an end is longer than the usual interval, the series began or ended there, and only half an
 * interval is added.
 */
function extrapolate(
  { times, values }: Range,
  isCounter: boolean,
  startMillis: number,
  endMillis: number,
): number {
  const [first = 0, firstMillis = 0] = [values[0], times[0]];
  const [last = 0, lastMillis = 0] = [values.at(-1), times.at(-1)];
  let change = last - first;
  let before = first;
  for (const value of isCounter ? values : []) {
    if (value < before) change += before;
    before = value;
  }
  const sampledMillis = lastMillis - firstMillis;
  const intervalMillis = sampledMillis / (values.length - 1);
  const stretch = (millis: number): number =>
    millis >= 1.1 * intervalMillis ? intervalMillis / 2 : millis;
  // A counter is not extrapolated back to below 0.
  const toZeroMillis =
    isCounter && change > 0 && first >= 0 ? sampledMillis * (first / change) : Infinity;
  const addedMillis =
    Math.min(stretch(firstMillis - startMillis), toZeroMillis) + stretch(endMillis - lastMillis);
  return change * ((sampledMillis + addedMillis) / sampledMillis);
}

function sumOf(values: readonly number[]): number {
  const sum = { high: 0, low: 0 };
  for (const value of values) addTo(sum, value);
  return totalOf(sum);
}
