/**
 * Compares what one query returned on raw and on aggregated data. It knows neither PromQL nor
 * rules.
 *
 * Results trail the raw data by up to a window and a scrape interval. They can also lead it, since
 * an event leaves a range together with the older result before it. So the allowance for delay goes
 * both ways.
 */
import { nameLabel } from "../labels.ts";

type Labels = Readonly<Record<string, string>>;

/** One series of a response to `query_range`. Its points are in the order of time. */
export interface Curve {
  readonly labels: Labels;
  readonly points: ReadonlyArray<readonly [millis: number, value: number]>;
}

/** The responses of both sides to the same query. */
export interface Sides {
  readonly raw: readonly Curve[];
  readonly aggregated: readonly Curve[];
}

/** The range that both sides were asked for, and how far they may differ. */
export interface Allowance {
  readonly startMillis: number;
  readonly endMillis: number;
  /** The query's step. Above the scrape interval, it skips raw values that results may show. */
  readonly stepMillis: number;
  /** A window plus a scrape interval. This much at each end of the range serves only as context. */
  readonly delayMillis: number;
  /** A share from 0 to 1: of the larger of two values, or of an alert's threshold. */
  readonly tolerance: number;
}

/** How one series differs. */
export interface Difference {
  readonly labels: Labels;
  /** The first and the last time at which it differs, and for how long in between. */
  readonly fromMillis: number;
  readonly toMillis: number;
  readonly durationMillis: number;
  /**
   * The worst time and the closest values then, or the means if only those differ. A side that has
   * no value is undefined.
   */
  readonly atMillis: number;
  readonly raw: number | undefined;
  readonly aggregated: number | undefined;
  /**
   * The distance of these values as a share of the larger: 0.5 if one is doubled, and 1 at most.
   */
  readonly share: number;
}

/** `empty` means that there was nothing to compare, which proves nothing. */
export type Verdict = "agrees" | "differs" | "empty";

/** An alert's comparison with a number, and the values of its left-hand side. */
interface Threshold extends Sides {
  readonly operator: ">" | ">=" | "<" | "<=";
  readonly value: number;
}

/** A time during which an alert fires. */
export interface Episode {
  readonly labels: Labels;
  readonly fromMillis: number;
  readonly toMillis: number;
}

/** The episodes of an alert, by where they fire. */
interface AlertComparison {
  readonly verdict: Verdict;
  /** The raw side's episodes that the other has too. */
  readonly both: readonly Episode[];
  readonly rawOnly: readonly Episode[];
  readonly aggregatedOnly: readonly Episode[];
  /** The episodes of either side during which the other nearly fires. They are no difference. */
  readonly near: readonly Episode[];
}

/**
 * Fewer samples make a burst look shorter and higher: one event in `rate(x[5m])` is 1/285 with
 * samples 15 s apart, and 1/240 with a minute. So a curve may miss the other side's value by this
 * share of its own movement within `movementDelays` delays, and by three times as much if the means
 * over that time agree. A steady curve earns nothing.
 */
const movementShare = 0.25;
const movementDelays = 4;

/** One series on both sides, with a value for each step, and NaN where it has none. */
interface Pair {
  readonly raw: Float64Array;
  readonly result: Float64Array;
  /** The delay in steps. */
  readonly reach: number;
  readonly tolerance: number;
}

/** The closest values of both sides at a step at which they differ. */
type Mismatch = Pick<Difference, "raw" | "aggregated" | "share">;

/**
 * Finds the series in which one side shows, at some time, what the other does not show within the
 * delay. Results have fewer samples, so they may lack what the raw data show for less than the
 * delay. Having no value counts as a value, and NaN as none. The worst series is first.
 */
export function compareValues(
  sides: Sides,
  allowance: Allowance,
): { readonly verdict: Verdict; readonly differences: readonly Difference[] } {
  const { startMillis, stepMillis, delayMillis, tolerance } = allowance;
  const reach = Math.ceil(delayMillis / stepMillis);
  const raws = byLabels(sides.raw);
  const results = byLabels(sides.aggregated);
  const differences: Difference[] = [];
  let hasCompared = false;
  for (const [key, { labels }] of new Map([...raws, ...results])) {
    const raw = onGrid(raws.get(key), allowance);
    const result = onGrid(results.get(key), allowance);
    const pair = { raw, result, reach, tolerance };
    hasCompared ||= hasCommonStep(pair);
    const found = [...new Map([...onlyInRawData(pair), ...onlyInResults(pair)])]
      .sort(([one], [other]) => one - other)
      .map(([at, mismatch]) => ({ atMillis: startMillis + at * stepMillis, ...mismatch }));
    const first = found[0];
    const last = found.at(-1);
    if (!first || !last) {
      const bias = biasOf(raw, result, allowance);
      if (bias) differences.push({ labels, ...bias });
      continue;
    }
    differences.push({
      labels,
      fromMillis: first.atMillis,
      toMillis: last.atMillis,
      durationMillis: found.length * stepMillis,
      ...found.reduce((worst, each) => (isWorse(each, worst) ? each : worst)),
    });
  }
  differences.sort((one, other) => weightOf(other) - weightOf(one));
  return { verdict: verdictOf(differences.length, hasCompared), differences };
}

/** Whether one has the larger share, or else distance: beside a zero, all shares are the same. */
function isWorse(one: Mismatch, other: Mismatch): boolean {
  const distanceOf = ({ raw = 0, aggregated = 0 }: Mismatch): number => Math.abs(raw - aggregated);
  return one.share === other.share ? distanceOf(one) > distanceOf(other) : one.share > other.share;
}

/** Whether both sides have a value at the same step, apart from the ends of the range. */
function hasCommonStep({ raw, result, reach }: Pair): boolean {
  for (let at = reach; at < raw.length - reach; at++)
    if (isValue(raw[at] ?? Number.NaN) && isValue(result[at] ?? Number.NaN)) return true;
  return false;
}

/** The steps at which the results show what the raw data do not show within the delay. */
function* onlyInResults(pair: Pair): Generator<readonly [step: number, Mismatch]> {
  const { raw, result, reach } = pair;
  // Results may miss a short appearance of a series, but not every one of many.
  const isLost = !result.some(isValue) && raw.filter(isValue).length > 2 * reach;
  for (let at = reach; at < raw.length - reach; at++) {
    const own = raw[at] ?? Number.NaN;
    const value = result[at] ?? Number.NaN;
    if (Object.is(own, value)) continue;
    const span = spanOf(raw, at - reach, at + reach);
    if (!isValue(value) && span.hasHole && !isLost) continue;
    // The rate of a new total rises from 0, where that of a raw series appears at full height.
    const begins = span.hasHole && span.least > 0 && !isValue(raw[at - reach] ?? Number.NaN);
    const closest = isValue(value) ? closestIn(begins ? { ...span, least: 0 } : span, value) : own;
    const mismatch = mismatchOf(closest, value, pair.tolerance);
    if (mismatch && !isNoise(Math.abs(value - closest), raw, at, pair)) yield [at, mismatch];
  }
}

/**
 * The steps of each stretch of one delay in which the raw data stay at values that the results do
 * not reach, neither then nor within the delay before and after. A whole window lies in such a
 * stretch, so fewer samples do not explain that.
 */
function* onlyInRawData(pair: Pair): Generator<readonly [step: number, Mismatch]> {
  const { raw, result, reach } = pair;
  for (let first = reach; first + reach < raw.length - reach; first++) {
    const last = first + reach;
    const held = spanOf(raw, first, last);
    if (held.hasHole) continue;
    const value = closestIn(spanOf(result, first - reach, last + reach), held.least);
    const closest = isValue(value) ? closestIn(held, value) : held.least;
    const middle = first + Math.floor(reach / 2);
    if (!mismatchOf(closest, value, pair.tolerance)) continue;
    if (isNoise(Math.abs(value - closest), result, middle, pair)) continue;
    for (let at = first; at <= last; at++) {
      const mismatch = mismatchOf(raw[at] ?? Number.NaN, value, pair.tolerance);
      if (mismatch) yield [at, mismatch];
    }
  }
}

/** The mismatch of two values; undefined if they are the same within the tolerance. */
function mismatchOf(raw: number, aggregated: number, tolerance: number): Mismatch | undefined {
  if (raw === aggregated) return undefined;
  const distance = Math.abs(aggregated - raw);
  const size = Math.max(Math.abs(aggregated), Math.abs(raw), distance);
  const share = Number.isFinite(distance) ? distance / size : 1;
  if (share <= tolerance) return undefined;
  return {
    raw: isValue(raw) ? raw : undefined,
    aggregated: isValue(aggregated) ? aggregated : undefined,
    share,
  };
}

/** Whether a curve's movement around a step explains that it misses a value by this distance. */
function isNoise(distance: number, curve: Float64Array, at: number, pair: Pair): boolean {
  const { raw, result, reach } = pair;
  const around = [at - movementDelays * reach, at + movementDelays * reach] as const;
  const { least, most } = spanOf(curve, ...around);
  const noise = movementShare * (most - least);
  if (!(Number.isFinite(noise) && distance <= 3 * noise)) return false;
  return distance <= noise || closestMeans(raw, result, around, reach).distance <= noise / 4;
}

/** How bad a difference is, for sorting: its size times its duration. */
export function weightOf({ share, durationMillis }: Difference): number {
  return share * durationMillis;
}

/**
 * Finds when an alert fires on each side, and matches episodes that overlap within the delay. A
 * side nearly fires if it would with the threshold moved by the tolerance, or, beside an episode
 * that is shorter than the delay, with `for` shortened by the delay.
 *
 * @param sides - The responses to the alert's whole expression.
 */
export function compareAlerts(
  sides: Sides,
  { forMillis, threshold }: { forMillis: number; threshold?: Threshold | undefined },
  { startMillis, endMillis, stepMillis, delayMillis, tolerance }: Allowance,
): AlertComparison {
  const both: Episode[] = [];
  const only = { raw: new Array<Episode>(), aggregated: new Array<Episode>() };
  const near: Episode[] = [];
  for (const side of ["raw", "aggregated"] as const) {
    const other = side === "raw" ? "aggregated" : "raw";
    const loose = threshold ? loosened(threshold[other], threshold, tolerance) : [];
    const firing = episodesOf(sides[other], forMillis, stepMillis);
    const nearInValue = episodesOf(loose, forMillis, stepMillis);
    const nearInTime = episodesOf(sides[other], forMillis - delayMillis, stepMillis);
    for (const [key, episodes] of episodesOf(sides[side], forMillis, stepMillis))
      for (const episode of episodes) {
        const { fromMillis, toMillis } = episode;
        const overlaps = (each: Episode): boolean =>
          each.fromMillis <= toMillis + delayMillis && each.toMillis >= fromMillis - delayMillis;
        const match = firing.get(key)?.some(overlaps);
        if (match && side === "raw") both.push(episode);
        if (match || toMillis < startMillis + delayMillis || fromMillis > endMillis - delayMillis)
          continue;
        const isNear =
          nearInValue.get(key)?.some(overlaps) === true ||
          (toMillis - fromMillis < delayMillis && nearInTime.get(key)?.some(overlaps) === true);
        (isNear ? near : only[side]).push(episode);
      }
  }
  const { raw, aggregated } = threshold ?? sides;
  const hasCompared = raw.length > 0 && aggregated.length > 0;
  const verdict = verdictOf(only.raw.length + only.aggregated.length, hasCompared);
  return { verdict, both, rawOnly: only.raw, aggregatedOnly: only.aggregated, near };
}

/**
 * A jagged curve's range also holds wrong values. So its mean is compared, if chance cannot explain
 * that.
 */
function biasOf(
  raw: Float64Array,
  result: Float64Array,
  { startMillis, stepMillis, delayMillis, tolerance }: Allowance,
): Omit<Difference, "labels"> | undefined {
  const reach = Math.ceil(delayMillis / stepMillis);
  const { distance, error, ...means } = closestMeans(raw, result, [0, raw.length], reach);
  const share = distance / Math.max(Math.abs(means.raw), Math.abs(means.aggregated), distance);
  if (!(share > tolerance && distance > 3 * error)) return undefined;
  const fromMillis = startMillis + reach * stepMillis;
  const durationMillis = (raw.length - 1 - 2 * reach) * stepMillis;
  const toMillis = fromMillis + durationMillis;
  return { fromMillis, toMillis, durationMillis, atMillis: fromMillis, ...means, share };
}

/**
 * The means of both sides over some steps, with the raw side shifted so that they are closest. The
 * standard error of their distance counts the steps of one delay as one observation, and is
 * infinite with too few.
 */
function closestMeans(
  raw: Float64Array,
  result: Float64Array,
  [first, last]: readonly [number, number],
  reach: number,
): Record<"raw" | "aggregated" | "distance" | "error", number> {
  let best = { raw: 0, aggregated: 0, distance: Infinity };
  let error = Infinity;
  for (let shift = -reach; shift <= reach; shift++) {
    let count = 0;
    let rawSum = 0;
    let sum = 0;
    let squares = 0;
    for (let at = Math.max(first, reach); at <= last && at < raw.length - reach; at++) {
      const own = raw[at + shift] ?? Number.NaN;
      const value = result[at] ?? Number.NaN;
      if (!Number.isFinite(value - own)) continue;
      count += 1;
      rawSum += own;
      sum += value;
      squares += (value - own) ** 2;
    }
    const distance = Math.abs(sum - rawSum) / count;
    const variance = Math.max(0, squares / count - distance ** 2);
    if (count > movementDelays * reach)
      error = Math.min(error, Math.sqrt((variance * reach) / count));
    if (distance < best.distance) best = { raw: rawSum / count, aggregated: sum / count, distance };
  }
  return { ...best, error };
}

function verdictOf(differences: number, hasCompared: boolean): Verdict {
  if (differences > 0) return "differs";
  return hasCompared ? "agrees" : "empty";
}

/** Keeps the points that pass a threshold which is moved by the tolerance. */
function loosened(curves: readonly Curve[], threshold: Threshold, tolerance: number): Curve[] {
  const { operator, value: limit } = threshold;
  const passes = (value: number): boolean => {
    const excess = (operator.startsWith(">") ? 1 : -1) * (value - limit);
    const margin = excess + tolerance * Math.abs(limit);
    return operator.endsWith("=") ? margin >= 0 : margin > 0;
  };
  return curves.map((each) => ({ ...each, points: each.points.filter(([, y]) => passes(y)) }));
}

/**
 * An alert's episodes by their labels. As in Prometheus, these do not include the metric's name.
 */
function episodesOf(
  curves: readonly Curve[],
  forMillis: number,
  stepMillis: number,
): ReadonlyMap<string, readonly Episode[]> {
  const all = new Map<string, Episode[]>();
  for (const { labels: named, points } of curves) {
    const labels = Object.fromEntries(Object.entries(named).filter(([name]) => name !== nameLabel));
    const episodes = all.getOrInsert(keyOf(labels), []);
    let fromMillis: number | undefined;
    for (const [index, [toMillis]] of points.entries()) {
      fromMillis ??= toMillis + Math.max(0, Math.ceil(forMillis / stepMillis)) * stepMillis;
      if ((points[index + 1]?.[0] ?? Infinity) - toMillis < 1.5 * stepMillis) continue;
      if (fromMillis <= toMillis) episodes.push({ labels, fromMillis, toMillis });
      fromMillis = undefined;
    }
  }
  return all;
}

/**
 * The extremes of some values, which are NaN if there are none, and whether a step has no value.
 */
interface Span {
  least: number;
  most: number;
  hasHole: boolean;
}

/** The value within a span that is closest to the given one; NaN if the span is empty. */
function closestIn({ least, most }: Span, value: number): number {
  return Math.min(most, Math.max(least, value));
}

function spanOf(values: Float64Array, first: number, last: number): Span {
  const span = { least: Number.NaN, most: Number.NaN, hasHole: false };
  for (const value of values.subarray(Math.max(0, first), last + 1))
    if (isValue(value)) {
      if (!(span.least <= value)) span.least = value;
      if (!(span.most >= value)) span.most = value;
    } else span.hasHole = true;
  return span;
}

/** A curve's value at each step, and NaN where it has none. */
function onGrid(curve: Curve | undefined, range: Allowance): Float64Array {
  const stepsTo = (millis: number): number => (millis - range.startMillis) / range.stepMillis;
  const values = new Float64Array(Math.floor(stepsTo(range.endMillis)) + 1).fill(Number.NaN);
  for (const [millis, value] of curve?.points ?? []) values[Math.round(stepsTo(millis))] = value;
  return values;
}

function byLabels(curves: readonly Curve[]): ReadonlyMap<string, Curve> {
  return new Map(curves.map((curve) => [keyOf(curve.labels), curve]));
}

function keyOf(labels: Labels): string {
  return JSON.stringify(Object.entries(labels).sort(([one], [other]) => (one < other ? -1 : 1)));
}

function isValue(value: number): boolean {
  return !Number.isNaN(value);
}
