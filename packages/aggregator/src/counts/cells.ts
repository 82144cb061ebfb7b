import {
  type Census,
  noRoute,
  recordsPerPiece,
  sampling,
  seriesLabel,
  splitKey,
} from "./census.ts";

/** The estimated size of one metric in one job. */
export interface Cell {
  readonly metric: string;
  readonly job: string;
  readonly series: number;
  /** The number of values of each label; empty if the cell is too small to tell. */
  readonly labels: ReadonlyMap<string, number>;
  /** The routes of each label whose values are mostly paths with ids, such as `/users/:id`. */
  readonly routes?: ReadonlyMap<string, readonly string[]> | undefined;
}

/**
 * Estimates all cells of a census from their sampled series, in steps. The keys are those of the
 * census.
 */
export function* cellsOf({ tables }: Census): Generator<undefined, ReadonlyMap<string, Cell>> {
  let records = 0;
  const sampled = new Map<string, Map<string, number>>();
  for (const [key, { count }] of tables.labels) {
    if (++records % recordsPerPiece === 0) yield;
    const [label, cell] = splitKey(key);
    sampled.set(cell, (sampled.get(cell) ?? new Map<string, number>()).set(label, count));
  }
  const routes = routesOf(tables.routes, sampled);
  const cells = new Map<string, Cell>();
  for (const [key, { count }] of tables.cells) {
    if (++records % recordsPerPiece === 0) yield;
    const [metric, job] = splitKey(key);
    const series = count * sampling;
    const read = sampled.get(key)?.get(seriesLabel) ?? 0;
    const labels = new Map<string, number>();
    for (const [label, seen] of read < readMin ? [] : (sampled.get(key) ?? []))
      if (label !== seriesLabel) labels.set(label, estimateValues(seen, read, series));
    cells.set(key, { metric, job, series, labels, routes: routes.get(key) });
  }
  return cells;
}

/** The most routes of one label, and the share of its values that they must have together. */
const routesMax = 20;
const routedShare = 0.75;

/**
 * @param sampled - The number of sampled values, by cell and label. @returns The routes, likewise.
 */
function routesOf(
  sketches: Census["tables"]["routes"],
  sampled: ReadonlyMap<string, ReadonlyMap<string, number>>,
): ReadonlyMap<string, ReadonlyMap<string, readonly string[]>> {
  const byLabel = new Map<string, { readonly route: string; readonly count: number }[]>();
  for (const [key, { count }] of sketches) {
    const [route, labelKey] = splitKey(key);
    const all = byLabel.get(labelKey) ?? [];
    byLabel.set(labelKey, all);
    all.push({ route, count });
  }
  const found = new Map<string, Map<string, readonly string[]>>();
  for (const [labelKey, all] of byLabel) {
    const [label, cell] = splitKey(labelKey);
    const routed = all.filter(({ route }) => route !== noRoute);
    const largest = routed.sort((one, other) => other.count - one.count).slice(0, routesMax);
    const values = largest.reduce((sum, { count }) => sum + count, 0);
    // The paths that stay as they are must be too few to explode.
    if (all.reduce((sum, { count }) => sum + count, 0) - values > routesMax) continue;
    if (values < routedShare * (sampled.get(cell)?.get(label) ?? Infinity)) continue;
    const routes = largest.map(({ route }) => route).sort();
    found.set(cell, (found.get(cell) ?? new Map<string, readonly string[]>()).set(label, routes));
  }
  return found;
}

/** Fewer sampled series say too little about the values of their labels. */
const readMin = 8;

/**
 * The number of values for which a sample of `read` series is expected to show `seen` of them, if
 * all values have equally many series.
 */
function estimateValues(seen: number, read: number, series: number): number {
  const expected = (values: number): number =>
    values * (1 - Math.max(0, 1 - read / series) ** (series / values));
  let low = seen;
  let high = Math.max(seen, series);
  while (high - low > 0.25 + low / 200) {
    const middle = Math.sqrt(low * high);
    if (expected(middle) < seen) low = middle;
    else high = middle;
  }
  return Math.round(low);
}
