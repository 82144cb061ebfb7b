import type { Metric } from "../metric/metric.ts";
import type { AggregationSnapshot } from "../model.ts";
import type { SeriesSelector } from "./series-selector.ts";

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

/** Finds the rules for a series without trying those that name other metrics. */
export class AggregationIndex {
  /** All that ever hold, in stored order. */
  readonly versions: readonly AggregationVersion[];
  readonly #byName = new Map<string, AggregationVersion[]>();
  readonly #others: AggregationVersion[] = [];

  constructor(versions: readonly AggregationVersion[]) {
    this.versions = versions;
    for (const version of versions) {
      const names = version.selector.names();
      if (names === undefined) this.#others.push(version);
      for (const name of names ?? []) {
        const known = this.#byName.get(name);
        if (known === undefined) this.#byName.set(name, [version]);
        else known.push(version);
      }
    }
  }

  /** The versions, of any time, that can match series of a name. */
  candidates(name: string): readonly AggregationVersion[] {
    const others = this.#others.filter(({ selector }) => selector.admitsName(name));
    return [...(this.#byName.get(name) ?? []), ...others];
  }

  /** The versions that are in force at `atMillis` and match a series. */
  match(metric: Pick<Metric, "name" | "labels">, atMillis: number): readonly AggregationVersion[] {
    if (this.versions.length === 0) return this.versions;
    return [...(this.#byName.get(metric.name) ?? []), ...this.#others].filter(
      ({ fromMillis, untilMillis, selector }) =>
        fromMillis <= atMillis && atMillis < untilMillis && selector.matches(metric),
    );
  }
}
