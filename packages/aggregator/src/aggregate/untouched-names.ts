import { absent, Interner } from "../series/interner.ts";
import type { SeriesIndex } from "../series/series-index.ts";
import { fieldEnd, isMetricName, type SeriesRef } from "../series/series-ref.ts";
import { type Selection, typeNumber } from "./matching/selector.ts";
import type { SeriesType } from "./matching/series-type.ts";

const maxNameBytes = 8 * 1024 * 1024;

/**
 * The metric names that no rule concerns, and of which no series has a row. Most series have such a
 * name, and it alone says what becomes of them. The selector knows that too, but behind a dozen
 * misses of the cache.
 */
// Hot: test/bench/aggregator.
export class UntouchedNames {
  /** The binder's generation for which the names hold. */
  readonly generation: number;
  readonly #names = new Interner();
  /** The {@link typeNumber} of each name times two, plus 1 if it passes; -1 if it may have rows. */
  readonly #kinds: number[] = [];
  /** The last tenant of each name. The selector must see the names of every tenant. */
  readonly #tenants: string[] = [];
  #last = 0;

  constructor(generation: number) {
    this.generation = generation;
  }

  get isFull(): boolean {
    return this.#names.sizeBytes > maxNameBytes;
  }

  /** Whether a sample passes through; undefined unless its name is known to be untouched. */
  passes(series: SeriesRef, type: SeriesType | undefined): boolean | undefined {
    const id = this.#find(series);
    if (id === absent) return undefined;
    const kind = this.#kinds[id] ?? 0;
    if (kind >> 1 !== typeNumber(type) || this.#tenants[id] !== series.tenant) return undefined;
    return (kind & 1) === 1;
  }

  /** Notes the selection of a series that has no row yet. */
  learn(
    series: SeriesRef,
    type: SeriesType | undefined,
    selection: Selection,
    index: SeriesIndex,
  ): void {
    const { bytes, begin } = series;
    const { isEmpty, untilMillis } = selection.scope;
    if (!isEmpty || untilMillis < Infinity || !isMetricName(bytes, begin)) return;
    const end = fieldEnd(bytes, begin);
    const known = this.#find(series);
    const id = known === absent ? this.#names.add(bytes, begin, end) : known;
    // A former rule may have left rows, and some types get one without a rule.
    const hasNoRow = selection.isUntouched && !index.hasLabel(bytes, begin, end);
    this.#kinds[id] = hasNoRow ? 2 * typeNumber(type) + Number(selection.isPassedThrough) : -1;
    this.#tenants[id] = series.tenant;
  }

  #find({ bytes, begin }: SeriesRef): number {
    const end = fieldEnd(bytes, begin);
    if (this.#names.equals(this.#last, bytes, begin, end)) return this.#last;
    const id = this.#names.find(bytes, begin, end);
    return id === absent ? absent : (this.#last = id);
  }
}
