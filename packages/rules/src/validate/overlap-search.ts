/**
 * Finds the sets of series that may overlap without comparing each with each. The sets are sorted
 * by how the values of one label begin, and only those are compared of which one beginning
 * continues the other:
 *
 * ```text
 * (any)  app_  app_requests  disk_  disk_free        app_requests is compared with app_ and (any)
 * ```
 *
 * The label is the one that leaves the fewest pairs.
 */
import { mayOverlap, type SeriesSet } from "./series-set.ts";

/** Something that stands for a set of series. */
export interface WithSet {
  readonly set: SeriesSet;
}

/** Rules that nothing tells apart cheaply are compared no further than this. */
const maxComparisons = 500_000;
/** The most frequent labels are tried. */
const maxLabels = 8;

/** Searches, within one budget for all of them. */
export class OverlapSearch {
  #comparisons = 0;

  /** False if pairs were left out. */
  get isComplete(): boolean {
    return this.#comparisons <= maxComparisons;
  }

  /** Lists each of the one with each of the other that it may overlap; a pair may come twice. */
  *pairs<Left extends WithSet, Right extends WithSet>(
    left: readonly Left[],
    right: readonly Right[],
  ): Generator<readonly [Left, Right]> {
    if (left.length === 0 || right.length === 0 || !this.isComplete) return;
    let best: { readonly starts: readonly Start[]; readonly count: number } | undefined;
    for (const label of frequentLabels([...left, ...right])) {
      const starts = [...startsOf(left, label, 0), ...startsOf(right, label, 1)];
      starts.sort((a, b) => (a.text < b.text ? -1 : a.text > b.text ? 1 : 0));
      let count = 0;
      for (const [, others] of sweep(starts)) count += others.length;
      if (best === undefined || count < best.count) best = { starts, count };
      if (count <= starts.length) break;
    }
    for (const [start, others] of sweep(best?.starts ?? [])) {
      for (const other of others) {
        const [a, b] =
          start.side === 0
            ? [left[start.index], right[other.index]]
            : [left[other.index], right[start.index]];
        if (a === undefined || b === undefined) continue;
        // Long lists of values take longer.
        this.#comparisons += 1 + Math.floor((start.weight + other.weight) / 32);
        if (!this.isComplete) return;
        if (mayOverlap(a.set, b.set)) yield [a, b];
      }
    }
  }
}

/** How some values of a label begin in one set. */
interface Start {
  readonly text: string;
  readonly side: 0 | 1;
  readonly index: number;
  readonly weight: number;
}

function frequentLabels(items: readonly WithSet[]): readonly string[] {
  const counts = new Map([["", 0]]);
  for (const { set } of items)
    for (const { label } of set) counts.set(label, (counts.get(label) ?? 0) + 1);
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .slice(0, maxLabels)
    .map(([label]) => label);
}

function startsOf(items: readonly WithSet[], label: string, side: 0 | 1): readonly Start[] {
  return items.flatMap(({ set }, index) => {
    const condition = set.find((each) => each.label === label);
    // The mark at the end keeps a whole value from being the beginning of others.
    const texts = condition?.values?.map((value) => `${value}\0`) ?? [condition?.start ?? ""];
    const weight = set.reduce(
      (sum, { values, branches }) => sum + (values?.length ?? (branches?.length ?? 0) ** 2),
      set.length ** 2,
    );
    return texts.map((text) => ({ text, side, index, weight }));
  });
}

/** Each of the sorted beginnings, with the earlier ones of the other side that it continues. */
function* sweep(starts: readonly Start[]): Generator<readonly [Start, readonly Start[]]> {
  const open: readonly [Start[], Start[]] = [[], []];
  for (const start of starts) {
    for (const stack of open) while (!start.text.startsWith(stack.at(-1)?.text ?? "")) stack.pop();
    yield [start, open[start.side === 0 ? 1 : 0]];
    open[start.side].push(start);
  }
}
