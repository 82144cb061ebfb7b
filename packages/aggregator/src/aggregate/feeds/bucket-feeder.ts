import { type Plan, withLabel } from "@quorate/planner";
import { list, number } from "../../model/record-codec.ts";
import { BucketCounts, rangeOf } from "../kinds/bucket-counts.ts";
import type { Window } from "../kinds/accumulator.ts";
import type { FeedContext, Feeder } from "./feeder.ts";

/**
 * Hands each window's count for each `vmrange` bucket to that bucket's output. A bucket that has
 * had a sample keeps getting counts, even 0, until all input series are stale.
 */
export class BucketFeeder implements Feeder {
  readonly #plan: Plan;
  readonly #buckets: Set<number>;

  constructor(plan: Plan, saved?: unknown) {
    this.#plan = plan;
    this.#buckets = new Set(saved === undefined ? [] : list(number).read(saved));
  }

  get isActive(): boolean {
    return this.#buckets.size > 0;
  }

  close(window: Window | undefined, endMillis: number, context: FeedContext): void {
    const { accumulator, liveSeries = 0 } = window ?? {};
    const counts = accumulator instanceof BucketCounts ? accumulator.counts : undefined;
    if (liveSeries === 0) this.#buckets.clear();
    for (const bucket of counts?.keys() ?? []) this.#buckets.add(bucket);
    for (const bucket of this.#buckets) {
      const target = context.target(withLabel(this.#plan.key, "vmrange", rangeOf(bucket)));
      target.liveSeries += liveSeries;
      target.accumulator.add(counts?.get(bucket) ?? 0, 1, 0, endMillis);
    }
  }

  save(): unknown {
    return [...this.#buckets];
  }
}
