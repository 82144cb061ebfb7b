import type { LabelMatcher } from "@quorate/rules";
import { mix, partition, type Partition } from "./partition.ts";

/** The label and the value of each distinct label-value pair, by its number. */
export interface Pairs {
  readonly labels: string[];
  readonly values: string[];
}

/**
 * The series of one metric. Each series is a row with the numbers of its label-value pairs, in label
 * order.
 */
export class MetricSeries {
  readonly name: string;
  /** The types that senders have declared for individual series of this metric. */
  readonly statedTypes: Set<string> = new Set();
  readonly #pairs: Pairs;
  readonly #rows = new Rows();
  #labels: ReadonlyMap<string, number> | undefined;

  constructor(name: string, pairs: Pairs) {
    this.name = name;
    this.#pairs = pairs;
  }

  get count(): number {
    return this.#rows.count;
  }

  add(row: readonly number[], type: string | undefined): void {
    for (const pair of row) this.#rows.push(pair);
    this.#rows.end();
    this.#labels = undefined;
    if (type !== undefined) this.statedTypes.add(type);
  }

  /** Returns the number of distinct values of each label. A missing label does not count as a value. */
  labels(): ReadonlyMap<string, number> {
    if (this.#labels !== undefined) return this.#labels;
    const counts = new Map<string, number>();
    for (const pair of new Set(this.#rows.all())) {
      const label = this.#labelOf(pair);
      counts.set(label, (counts.get(label) ?? 0) + 1);
    }
    return (this.#labels = counts);
  }

  /**
   * Returns a number for each series that identifies its value of `label`; -1 if the series lacks the
   * label.
   */
  column(label: string): Int32Array {
    const { cells, ends, count } = this.#rows;
    const column = new Int32Array(count).fill(-1);
    for (let row = 0, at = 0; row < count; row++)
      for (const end = ends[row] ?? 0; at < end; at++)
        if (this.#labelOf(cells[at] ?? 0) === label) column[row] = cells[at] ?? 0;
    return column;
  }

  /** Returns the value that a number in a {@link column} stands for; empty for a missing label. */
  valueAt(pair: number): string {
    return this.#pairs.values[pair] ?? "";
  }

  /** Returns a copy with only the series that a matcher accepts. */
  where(matcher: LabelMatcher): MetricSeries {
    const copy = new MetricSeries(this.name, this.#pairs);
    const { cells, ends } = this.#rows;
    this.column(matcher.label).forEach((pair, row) => {
      if (matcher.matches(this.valueAt(pair)))
        copy.add([...cells.subarray(ends[row - 1] ?? 0, ends[row])], undefined);
    });
    return copy;
  }

  /** Groups together the series that become identical when the `removed` labels are taken away. */
  groupsWithout(removed: ReadonlySet<string>): Partition {
    const { cells, ends, count } = this.#rows;
    const kept = new Rows();
    const hashes = new Int32Array(count);
    for (let row = 0, at = 0; row < count; row++) {
      for (const end = ends[row] ?? 0; at < end; at++) {
        const pair = cells[at] ?? 0;
        if (removed.has(this.#labelOf(pair))) continue;
        kept.push(pair);
        hashes[row] = mix(hashes[row] ?? 0, pair);
      }
      kept.end();
    }
    return partition(
      count,
      (row) => hashes[row] ?? 0,
      (row, other) => hashes[row] === hashes[other] && kept.areEqual(row, other),
    );
  }

  /** Returns the labels that vary within a group. Any other label can be kept without adding series. */
  labelsWithin({ firsts }: Partition): ReadonlySet<string> {
    const labels = new Set<string>();
    const { cells, ends } = this.#rows;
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

class Rows {
  cells: Int32Array = new Int32Array(16);
  /** The index in `cells` at which each row ends. */
  ends: Int32Array = new Int32Array(4);
  count = 0;
  #size = 0;

  push(cell: number): void {
    if (this.#size === this.cells.length) this.cells = doubled(this.cells);
    this.cells[this.#size++] = cell;
  }

  end(): void {
    if (this.count === this.ends.length) this.ends = doubled(this.ends);
    this.ends[this.count++] = this.#size;
  }

  all(): Int32Array {
    return this.cells.subarray(0, this.#size);
  }

  areEqual(row: number, other: number): boolean {
    const { cells, ends } = this;
    const [begin, otherBegin] = [ends[row - 1] ?? 0, ends[other - 1] ?? 0];
    const size = (ends[row] ?? 0) - begin;
    if (size !== (ends[other] ?? 0) - otherBegin) return false;
    for (let at = 0; at < size; at++)
      if (cells[begin + at] !== cells[otherBegin + at]) return false;
    return true;
  }
}

function doubled(numbers: Int32Array): Int32Array {
  const larger = new Int32Array(2 * numbers.length);
  larger.set(numbers);
  return larger;
}
