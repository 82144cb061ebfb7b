import { type AggregationDefinition, keepsLabel, type Metric } from "@quorate/rules";
import { nameLabel } from "../labels.ts";

/** What one rule does to the series that were read. */
export class RuleYield {
  /** The number of series that the rule replaces or drops. */
  series = 0;
  readonly #results = new Set<string>();
  /** The first two combinations of values that the rule takes from series. */
  readonly #taken = new Set<string>();
  readonly #rule: Pick<AggregationDefinition, "aggregate" | "tags">;

  constructor(rule: Pick<AggregationDefinition, "aggregate" | "tags">) {
    this.#rule = rule;
  }

  get seriesAfter(): number {
    return this.#results.size;
  }

  get saved(): number {
    return this.series - this.seriesAfter;
  }

  /**
   * Whether the series have something that the rule removes. If not, they may have been read behind
   * the rule, and say nothing about its saving.
   */
  get seesInputs(): boolean {
    return this.#taken.size > 0;
  }

  /** Whether the rule removes values that differ, and yet merges no series. */
  get isFutile(): boolean {
    return this.#taken.size > 1 && this.saved === 0;
  }

  /** Counts an input. Returns whether its result is new. */
  add({ labels }: Metric, result: Metric | undefined): boolean {
    const { aggregate, tags } = this.#rule;
    this.series += 1;
    if (this.#taken.size < 2) {
      const taken = labels.filter(
        ({ name, value }) =>
          result === undefined ||
          (name !== nameLabel && !keepsLabel(aggregate, name)) ||
          tags.some((tag) => tag.name === name && tag.value !== value),
      );
      if (taken.length > 0) this.#taken.add(JSON.stringify(taken));
    }
    if (result === undefined || this.#results.has(result.id)) return false;
    this.#results.add(result.id);
    return true;
  }
}
