import { type Plan, withLabel } from "@quorate/planner";
import type { SeriesKey } from "@quorate/samples";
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
  /** The labels of each bucket's output. */
  readonly #buckets = new Map<number, SeriesKey>();

  constructor(plan: Plan, saved?: unknown) {
    this.#plan = plan;
    if (saved !== undefined) for (const bucket of list(number).read(saved)) this.#add(bucket);
  }

  get isActive(): boolean {
    return this.#buckets.size > 0;
  }

  close(window: Window | undefined, endMillis: number, context: FeedContext): void {
    const { accumulator, liveSeries = 0 } = window ?? {};
    const counts = accumulator instanceof BucketCounts ? accumulator.counts : undefined;
    if (liveSeries === 0) this.#buckets.clear();
    for (const bucket of counts?.keys() ?? []) this.#add(bucket);
    for (const [bucket, key] of this.#buckets) {
      const target = context.target(key);
      target.liveSeries += liveSeries;
      target.accumulator.add(counts?.get(bucket) ?? 0, 1, 0, endMillis);
    }
  }

  save(): unknown {
    return [...this.#buckets.keys()];
  }

  #add(bucket: number): void {
    if (this.#buckets.has(bucket)) return;
    this.#buckets.set(bucket, withLabel(this.#plan.key, "vmrange", rangeOf(bucket)));
  }
}
