/**
 * Finds the labels that explode, by comparing each cell, which is one metric of one job, with its
 * usual size. The usual size follows the real one slowly, and stands still during an explosion.
 *
 * ```text
 *                      series           targets      series for each target
 * a rollout            5,000 → 10,000   50 → 100     the same: no explosion
 * a new job            none → 80,000    none → 40    its first size becomes the usual one
 * a new label user_id  5,000 → 40,000   50 → 100     four times as many: an explosion
 * ```
 */
import type { Cell } from "./cells.ts";

/** A cell that explodes. */
export interface Growth {
  readonly metric: string;
  readonly job: string;
  /** The labels that cause it, the one with the most new values first. */
  readonly labels: readonly string[];
  readonly series: number;
  readonly usualSeries: number;
  readonly sinceMillis: number;
}

/** All that a detector remembers, as JSON can hold it. A successor continues from it. */
export interface Baselines {
  readonly atMillis: number;
  readonly metrics: readonly (readonly [string, Sighting])[];
  readonly jobs: readonly (readonly [string, Sighting])[];
  readonly cells: readonly (readonly [string, Usual])[];
}

type Sighting = readonly [firstMillis: number, lastMillis: number, series?: number];

/** The number of series of each metric, or of each job. */
type Sizes = ReadonlyMap<string, { readonly count: number }>;

interface Usual {
  readonly series: number;
  readonly labels: readonly (readonly [string, number])[];
  readonly seenMillis: number;
  readonly explodedMillis?: number | undefined;
}

export interface DetectorOptions {
  readonly countWindowMillis: number;
  /** The fewest additional series that make an explosion. */
  readonly explosionSeries: number;
}

export const noBaselines: Baselines = { atMillis: 0, metrics: [], jobs: [], cells: [] };

/**
 * The growth that makes an explosion. A rollout doubles the series even if no label names its
 * targets.
 */
const factor = 3;
/** Smaller cells have too few sampled series for a usual size of their own. */
const smallSeries = 200;
const valuesMin = 50;
/** Labels that name a target. More of their values are a rollout, or more replicas. */
const targetLabels = ["instance", "pod"];
/** A new job or metric takes its present size as the usual one for this many windows. */
const settlingWindows = 0.2;
/** The time constant, in windows, with which usual sizes follow the real ones. */
const followingWindows = 6;
/** An explosion that has lasted this many windows becomes the usual size. */
const lastingWindows = 144;
const sightingsMax = 50_000;

/**
 * Compares the cells with their usual sizes.
 * @returns The explosions, and the baselines for the next call.
 */
export function detectExplosions(
  before: Baselines,
  now: {
    readonly atMillis: number;
    readonly cells: ReadonlyMap<string, Cell>;
    /**
     * Metrics and jobs are counted from all series. A small one may have none in the sample that
     * makes cells.
     */
    readonly metrics: Sizes;
    readonly jobs: Sizes;
  },
  { countWindowMillis: windowMillis, explosionSeries }: DetectorOptions,
): { readonly growths: readonly Growth[]; readonly baselines: Baselines } {
  const { atMillis, cells } = now;
  // Time without rounds, as during a store outage, does not age the baselines. The first round
  // after such a pause may lack the sketches of other processes.
  const pauseMillis = Math.max(0, atMillis - before.atMillis - windowMillis / 10);
  const isRecent = (millis: number): boolean => before.atMillis - millis < windowMillis / 2;
  const sight = (known: Baselines["jobs"], sizes: Sizes): Map<string, Sighting> => {
    const all = new Map(known.filter(([, [, lastMillis]]) => isRecent(lastMillis)));
    for (const [name, [firstMillis, lastMillis, ...size]] of all)
      all.set(name, [firstMillis, lastMillis + pauseMillis, ...size]);
    for (const [name, { count }] of sizes)
      if (all.has(name) || all.size < sightingsMax)
        all.set(name, [all.get(name)?.[0] ?? atMillis, atMillis, count]);
    return all;
  };
  const metrics = sight(before.metrics, now.metrics);
  const jobs = sight(before.jobs, now.jobs);
  const formerMetrics = new Map(before.metrics);
  const formerJobs = new Map(before.jobs);
  const isSettled = (sighting: Sighting | undefined): boolean =>
    sighting !== undefined && before.atMillis - sighting[0] >= settlingWindows * windowMillis;
  const usuals = new Map(before.cells.filter(([, { seenMillis }]) => isRecent(seenMillis)));
  for (const [key, usual] of usuals)
    usuals.set(key, { ...usual, seenMillis: usual.seenMillis + pauseMillis });
  const growths: Growth[] = [];
  for (const [key, cell] of cells) {
    const { metric, job, series } = cell;
    if (series <= smallSeries && !usuals.has(key)) continue;
    const usual = usuals.get(key) ?? {
      // A cell has had no more series than its metric, or than its job.
      series: Math.min(
        smallSeries,
        formerMetrics.get(metric)?.[2] ?? Infinity,
        formerJobs.get(job)?.[2] ?? Infinity,
      ),
      labels: [],
      seenMillis: before.atMillis,
    };
    const sinceMillis = usual.explodedMillis ?? atMillis;
    const isUsual = atMillis - sinceMillis > lastingWindows * windowMillis;
    if (isUsual || !isSettled(metrics.get(metric)) || !isSettled(jobs.get(job))) {
      usuals.set(key, { series, labels: [...cell.labels], seenMillis: atMillis });
      continue;
    }
    // An explosion ends at half the size at which it begins, so that it does not come and go.
    const ease = usual.explodedMillis === undefined ? 1 : 0.5;
    const labels =
      series - usual.series < ease * explosionSeries ? [] : causesOf(cell, usual, ease);
    if (labels.length > 0) {
      usuals.set(key, { ...usual, seenMillis: atMillis, explodedMillis: sinceMillis });
      const usualSeries = Math.round(usual.series);
      growths.push({ metric, job, labels, series, usualSeries, sinceMillis });
    } else {
      const share = Math.max(0, atMillis - usual.seenMillis) / (followingWindows * windowMillis);
      usuals.set(key, { ...follow(usual, cell, Math.min(1, share)), seenMillis: atMillis });
    }
  }
  return {
    growths: growths.sort((one, other) => other.series - one.series),
    baselines: { atMillis, metrics: [...metrics], jobs: [...jobs], cells: [...usuals] },
  };
}

/** Moves a usual size towards the real one, by a share of their difference. */
function follow(usual: Usual, cell: Cell, share: number): Pick<Usual, "series" | "labels"> {
  const step = (from: number, to: number): number =>
    Math.round(100 * (from + share * (to - from))) / 100;
  const known = new Map(usual.labels);
  return {
    series: step(usual.series, cell.series),
    labels: [...cell.labels].map(([label, values]) => [label, step(known.get(label) ?? 1, values)]),
  };
}

/** The labels that make a cell explode; none if it does not. */
function causesOf(cell: Cell, usual: Usual, ease: number): readonly string[] {
  const known = new Map(usual.labels);
  const targetsOf = (labels: ReadonlyMap<string, number>): number =>
    Math.max(1, ...targetLabels.map((label) => labels.get(label) ?? 1));
  const targets = targetsOf(cell.labels);
  const targetGrowth = Math.max(1, targets / targetsOf(known));
  if (cell.series < ease * factor * usual.series * targetGrowth) return [];
  const grown = [...cell.labels]
    .map(([label, values]) => ({ label, values, before: known.get(label) ?? 1 }))
    .filter(({ label, values, before }) => {
      // Labels such as a pod's address have about one value for each target.
      const namesTargets = targetLabels.includes(label) || Math.abs(values - targets) < targets / 4;
      return !namesTargets && values >= valuesMin && values >= ease * factor * before;
    })
    .sort((one, other) => other.values - other.before - (one.values - one.before));
  const [first, ...others] = grown;
  if (first === undefined) return [];
  // A further label must have more values than the cell had series, since the usual values of a
  // small cell are unknown.
  const further = others.filter(
    ({ values }) => values >= first.values / 4 && values >= factor * usual.series,
  );
  return [first, ...further].map(({ label }) => label);
}
