/**
 * Computes how a change of rules alters the set of series that a receiver gets.
 *
 * The caller says what the aggregator sends for each input series, before and after the change:
 *
 * ```text
 *                        before          after "sum by (job)"
 * requests{pod="a"}      itself          requests
 * requests{pod="b"}      itself          requests
 *                        2 series        1 series: two vanish, one appears
 * ```
 *
 * To save memory, input series are remembered as fingerprints. Output series are remembered by id.
 */
import { FingerprintSet } from "@quorate/encoding";
import type { Metric } from "@quorate/rules";
import type { Replacement } from "./expressions/replacement.ts";

/**
 * The series that the aggregator sends for one input series: the input itself, output series, or
 * both.
 */
export interface Sent {
  readonly isPassedOn: boolean;
  readonly results: readonly SentResult[];
}

/** An output series that the aggregator computes. */
export interface SentResult {
  readonly metric: Metric;
  readonly meaning: {
    /**
     * A description of the computation. Output series that are computed in the same way have the
     * same text.
     */
    readonly text: string;
    readonly intervalMillis: number;
    readonly delayMillis: number;
    /**
     * The equivalent plain aggregation, such as `sum` over a counter's values; undefined if there
     * is none.
     */
    readonly simple: Pick<Replacement, "output" | "over" | "type"> | undefined;
  };
  /**
   * The rule's `maxSeries` cap. Within a `group`, the first `maxSeries` output series in the order
   * of `unit` are kept, and the others are merged into `overflow`.
   */
  readonly cap?: {
    readonly maxSeries: number;
    readonly group: string;
    readonly unit: string;
    readonly overflow: Metric;
  };
}

/** A number of series, with a possibly truncated list of their ids. */
export interface SeriesList {
  readonly count: number;
  /** The ids of the series, up to the tally's `maxIds`. */
  readonly ids: readonly string[];
}

/** The effect of a change of rules on the series that a receiver gets. */
export interface Effect {
  readonly before: Arrivals;
  readonly after: Arrivals;
  readonly vanishing: SeriesList;
  readonly appearing: SeriesList;
  /**
   * Series that get samples from two origins only after the change. A receiver rejects one of the
   * two.
   */
  readonly colliding: SeriesList;
}

/** The series that a receiver gets under one set of rules. */
export class Arrivals {
  /**
   * Maps each output series' id to the text of its meaning; empty if it is computed in several
   * ways.
   */
  readonly results: Map<string, string> = new Map();
  /**
   * Maps each cap group that exceeds its `maxSeries` to the number of output series that overflow.
   */
  readonly overflowing: Map<string, number> = new Map();
  readonly #passThrough = new FingerprintSet();
  /**
   * The output series under a `maxSeries` cap, by group. `finish` decides which of them are kept.
   */
  readonly #capped = new Map<string, Map<string, Capped>>();

  get count(): number {
    let count = this.#passThrough.size;
    for (const id of this.results.keys()) if (!this.hasOriginal(id)) count += 1;
    return count;
  }

  add({ id }: Metric, { isPassedOn, results }: Sent): void {
    if (isPassedOn) this.#passThrough.begin().text(id).add();
    for (const { metric, meaning, cap } of results) {
      if (cap === undefined) {
        this.#addResult(metric.id, meaning.text);
        continue;
      }
      const group = this.#capped.getOrInsert(cap.group, new Map());
      if (!group.has(metric.id))
        group.set(metric.id, { ...cap, overflow: cap.overflow.id, text: meaning.text });
    }
  }

  /** Applies the `maxSeries` caps. Call it after adding the last series. */
  finish(): void {
    for (const [name, group] of this.#capped) {
      const all = [...group.values()];
      const units = [...new Set(all.map(({ unit }) => unit))].sort();
      const admitted = new Set(units.slice(0, all[0]?.maxSeries));
      if (admitted.size < units.length) this.overflowing.set(name, units.length - admitted.size);
      for (const [id, { unit, overflow, text }] of group)
        this.#addResult(admitted.has(unit) ? id : overflow, text);
    }
    this.#capped.clear();
  }

  hasOriginal(id: string): boolean {
    return this.#passThrough.begin().text(id).has();
  }

  has(id: string): boolean {
    return this.results.has(id) || this.hasOriginal(id);
  }

  collides(id: string): boolean {
    const meaning = this.results.get(id);
    return meaning === "" || (meaning !== undefined && this.hasOriginal(id));
  }

  #addResult(id: string, meaning: string): void {
    const known = this.results.get(id);
    if (known !== meaning) this.results.set(id, known === undefined ? meaning : "");
  }
}

/**
 * Compares what the aggregator sends before and after a change. Add each input series exactly once.
 */
export class EffectTally {
  readonly #before = new Arrivals();
  readonly #after = new Arrivals();
  /**
   * The input series that pass through only before the change (`#dropped`) or only after it
   * (`#restored`).
   */
  readonly #dropped: Listing = { count: 0, ids: [] };
  readonly #restored: Listing = { count: 0, ids: [] };
  readonly #maxIds: number;

  /** @param maxIds - The most series ids to keep in each list of the result. */
  constructor(maxIds: number) {
    this.#maxIds = maxIds;
  }

  add(metric: Metric, before: Sent, after: Sent): void {
    this.#before.add(metric, before);
    this.#after.add(metric, after);
    if (before.isPassedOn !== after.isPassedOn)
      this.#list(before.isPassedOn ? this.#dropped : this.#restored, metric.id);
  }

  finish(): Effect {
    const before = this.#before;
    const after = this.#after;
    before.finish();
    after.finish();
    const colliding: Listing = { count: 0, ids: [] };
    for (const id of after.results.keys())
      if (after.collides(id) && !before.collides(id)) this.#list(colliding, id);
    return {
      before,
      after,
      vanishing: this.#onlyIn(before, after, this.#dropped),
      appearing: this.#onlyIn(after, before, this.#restored),
      colliding,
    };
  }

  #onlyIn(one: Arrivals, other: Arrivals, inputs: SeriesList): SeriesList {
    const ids = inputs.ids.filter((id) => !other.results.has(id));
    const found = { count: inputs.count, ids };
    // An input series does not vanish if an output series with the same labels takes its place.
    for (const id of other.results.keys())
      if (one.hasOriginal(id) && !other.hasOriginal(id)) found.count -= 1;
    for (const id of one.results.keys())
      if (!one.hasOriginal(id) && !other.has(id)) this.#list(found, id);
    return found;
  }

  #list(list: Listing, id: string): void {
    list.count += 1;
    if (list.ids.length < this.#maxIds) list.ids.push(id);
  }
}

interface Listing {
  count: number;
  readonly ids: string[];
}

interface Capped {
  readonly maxSeries: number;
  readonly unit: string;
  readonly overflow: string;
  readonly text: string;
}
