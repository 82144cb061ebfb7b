import type { NativeHistogram, SeriesKey } from "@quorate/samples";
import { History } from "./history.ts";
import type { Blocks } from "./interner.ts";
import { RowHints } from "./row-hints.ts";
import { type IndexImage, SeriesIndex } from "./series-index.ts";
import type { SeriesRef } from "./series-ref.ts";
import { SeriesState, StateArray } from "./series-state.ts";

/** A snapshot of a {@link SeriesTable}, as a checkpoint saves it. */
export interface TableImage<States = Uint8Array, Places = Int32Array> extends IndexImage<Places> {
  readonly states: States;
  readonly history: ReturnType<History["image"]>;
  readonly hints?: Uint8Array | undefined;
  readonly histograms: ReadonlyMap<number, NativeHistogram>;
}

/**
 * The input series that rules aggregate, with their state, by row. Only native histograms and
 * the ids that were asked for use the heap.
 */
export class SeriesTable {
  readonly index: SeriesIndex;
  readonly states: StateArray;
  readonly history: History;
  readonly hints: RowHints;
  /** The last native histogram of each series that has any, by row. */
  readonly histograms: Map<number, NativeHistogram>;
  readonly #ids: (string | undefined)[] = [];

  /** Begins empty, or from a snapshot whose arrays it takes over without copying. */
  constructor(image?: TableImage) {
    this.index = new SeriesIndex(image);
    this.states = new StateArray(image?.states);
    this.history = new History(image?.history);
    this.hints = new RowHints(image?.hints);
    this.histograms = new Map(image?.histograms);
  }

  /** Adds the series that the index has just failed to find. @returns Its row. */
  add(series: SeriesRef, state: SeriesState = noSample): number {
    const row = this.index.add(series);
    if (row >= this.states.capacity) this.states.grow(2 ** Math.ceil(Math.log2(row + 16)));
    this.states.write(row, state, state.owner);
    return row;
  }

  remove(row: number): void {
    this.index.remove(row);
    this.states.write(row, noSample, noSample.owner);
    this.histograms.delete(row);
    if (this.#ids[row] !== undefined) this.#ids[row] = undefined;
  }

  /**
   * The id of a row's series. It is made once, so that all windows and feeders share one string,
   * which their maps need not hash or compare again.
   */
  idOf(row: number): string {
    const known = this.#ids[row];
    if (known !== undefined) return known;
    const series = this.index.read(row);
    return (this.#ids[row] = seriesIdOf(series.key(), series.stream()));
  }

  /** Takes a snapshot. No series may be removed until it is read. */
  image(): TableImage<Blocks, Blocks> {
    return {
      ...this.index.image(),
      states: this.states.snapshot(this.index.end),
      history: this.history.image(),
      hints: this.hints.image(),
      histograms: new Map(this.histograms),
    };
  }
}

/** The id of an input series. Unlike its row, it is the same on all replicas. */
export function seriesIdOf(key: SeriesKey, stream: string): string {
  return `${key.length} ${key}${stream}`;
}

const noSample = new SeriesState();
