import { CandidateIndex } from "../match/candidate-index.ts";
import type { Metric } from "../metric/metric.ts";
import type { AggregationSnapshot } from "../model.ts";
import { nameLabel, type SeriesSelector } from "./series-selector.ts";

/** One version of an aggregation rule, ready to be matched. A deletion has none. */
export interface AggregationVersion {
  readonly kind: "aggregation";
  readonly uuid: string;
  readonly snapshot: AggregationSnapshot;
  readonly selector: SeriesSelector;
  readonly fromMillis: number;
  /** Infinity: for good. */
  readonly untilMillis: number;
}

/** Finds the rules for a series without trying those that ask for other metrics or labels. */
export class AggregationIndex {
  /** All that ever hold, in stored order. */
  readonly versions: readonly AggregationVersion[];
  #byName: CandidateIndex<AggregationVersion> | undefined;
  #byLabels: CandidateIndex<AggregationVersion> | undefined;
  /**
   * The versions, first those that list their names. Aggregators store a hash that depends on this
   * order.
   */
  readonly #ordered: readonly AggregationVersion[];

  constructor(versions: readonly AggregationVersion[]) {
    this.versions = versions;
    const listing = versions.filter(({ selector }) => selector.names() !== undefined);
    this.#ordered = [...new Set([...listing, ...versions])];
  }

  /** The versions, of any time, that can match series of a name. */
  candidates(name: string): readonly AggregationVersion[] {
    this.#byName ??= new CandidateIndex(this.#ordered, ({ selector }) =>
      selector.alternatives.map((all) => all.filter(({ label }) => label === nameLabel)),
    );
    const found = this.#byName.find([{ name: nameLabel, value: name }]);
    return found.filter(({ selector }) => selector.admitsName(name));
  }

  /** The versions that are in force at `atMillis` and match a series. */
  match(metric: Pick<Metric, "name" | "labels">, atMillis: number): readonly AggregationVersion[] {
    if (this.versions.length === 0) return this.versions;
    this.#byLabels ??= new CandidateIndex(this.#ordered, ({ selector }) => selector.alternatives);
    const found = this.#byLabels.find([{ name: nameLabel, value: metric.name }, ...metric.labels]);
    return found.filter(
      ({ fromMillis, untilMillis, selector }) =>
        fromMillis <= atMillis && atMillis < untilMillis && selector.matches(metric),
    );
  }
}
