import type { LabelMatcher } from "@quorate/rules";
import { areEqual, PackedRows } from "./packed-rows.ts";
import { mix, partition, type Partition } from "./partition.ts";

/** The label and the value of each distinct label-value pair, by its number. */
export interface Pairs {
  readonly labels: string[];
  readonly values: string[];
}

/**
 * The series of one metric. Each series is a row with the numbers of its label-value pairs, in
 * label order.
 */
export class MetricSeries {
  readonly name: string;
  /** The types that senders have declared for individual series of this metric. */
  readonly statedTypes: Set<string> = new Set();
  readonly #pairs: Pairs;
  readonly #rows = new PackedRows();
  #labels: ReadonlyMap<string, number> | undefined;

  constructor(name: string, pairs: Pairs) {
    this.name = name;
    this.#pairs = pairs;
  }

  get count(): number {
    return this.#rows.count;
  }

  add(row: readonly number[], type: string | undefined): void {
    this.#rows.add(row);
    this.#labels = undefined;
    if (type !== undefined) this.statedTypes.add(type);
  }

  /**
   * Returns the number of distinct values of each label. A missing label does not count as a value.
   */
  labels(): ReadonlyMap<string, number> {
    if (this.#labels !== undefined) return this.#labels;
    const counts = new Map<string, number>();
    const pairs = new Set<number>();
    this.#rows.forEach((cells, size) => {
      for (let at = 0; at < size; at++) pairs.add(cells[at] ?? 0);
    });
    for (const pair of pairs) {
      const label = this.#labelOf(pair);
      counts.set(label, (counts.get(label) ?? 0) + 1);
    }
    return (this.#labels = counts);
  }

  /**
   * Returns a number for each series that identifies its value of `label`; -1 if the series lacks
   * the label.
   */
  column(label: string): Int32Array {
    const column = new Int32Array(this.count).fill(-1);
    this.#rows.forEach((cells, size, row) => {
      for (let at = 0; at < size; at++)
        if (this.#labelOf(cells[at] ?? 0) === label) column[row] = cells[at] ?? 0;
    });
    return column;
  }

  /** Returns the value that a number in a {@link column} stands for; empty for a missing label. */
  valueAt(pair: number): string {
    return this.#pairs.values[pair] ?? "";
  }

  /** Returns a copy with only the series that a matcher accepts. */
  where(matcher: LabelMatcher): MetricSeries {
    const copy = new MetricSeries(this.name, this.#pairs);
    const column = this.column(matcher.label);
    this.#rows.forEach((cells, size, row) => {
      if (matcher.matches(this.valueAt(column[row] ?? -1))) copy.#rows.add(cells, size);
    });
    return copy;
  }

  /** Groups together the series that become identical when the `removed` labels are taken away. */
  groupsWithout(removed: ReadonlySet<string>): Partition {
    const { count } = this;
    const kept = this.#rows.unpack((pair) => !removed.has(this.#labelOf(pair)));
    const { cells, ends } = kept;
    const hashes = new Int32Array(count);
    for (let row = 0, at = 0; row < count; row++)
      for (const end = ends[row] ?? 0; at < end; at++)
        hashes[row] = mix(hashes[row] ?? 0, cells[at] ?? 0);
    return partition(
      count,
      (row) => hashes[row] ?? 0,
      (row, other) => hashes[row] === hashes[other] && areEqual(kept, row, other),
    );
  }

  /**
   * Returns the labels that vary within a group. Any other label can be kept without adding series.
   */
  labelsWithin({ firsts }: Partition): ReadonlySet<string> {
    const labels = new Set<string>();
    const { cells, ends } = this.#rows.unpack(() => true);
    const addOwn = (row: number, other: number): void => {
      const theirs = cells.subarray(ends[other - 1] ?? 0, ends[other]);
      for (let at = ends[row - 1] ?? 0, place = 0; at < (ends[row] ?? 0); at++, place++) {
        const pair = cells[at] ?? 0;
        if (theirs[place] === pair || labels.has(this.#labelOf(pair))) continue;
        if (!theirs.includes(pair)) labels.add(this.#labelOf(pair));
      }
    };
    firsts.forEach((first, row) => {
      addOwn(row, first);
      addOwn(first, row);
    });
    return labels;
  }

  #labelOf(pair: number): string {
    return this.#pairs.labels[pair] ?? "";
  }
}
