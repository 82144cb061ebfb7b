import {
  type CapFeed,
  familyKeyOf,
  familyNameOf,
  nameOfKey,
  overflowKeyOf,
  type Plan,
} from "@quorate/planner";
import type { SeriesKey } from "@quorate/samples";
import { hasGaps, isInGap } from "../gaps.ts";
import type { Accumulator, Window } from "../kinds/accumulator.ts";
import type { FeedContext, Feeder } from "./feeder.ts";

/**
 * Enforces a rule's `max_series`. An output series within the limit keeps its labels; the values of
 * all others go into the rule's overflow series.
 */
export class CapFeeder implements Feeder {
  readonly feed: CapFeed;
  /**
   * The label set that all series of a histogram or summary share, so that they are admitted
   * together.
   */
  readonly unit: SeriesKey;
  /**
   * Whether the output series is within the cap. {@link admit} sets it before each window is
   * closed.
   */
  isAdmitted: boolean;
  /** Whether it was within the cap when its inputs ended, and they have not returned yet. */
  wasAdmitted: boolean;
  /** Identifies the output series that share one limit. */
  readonly group: string;
  readonly #plan: Plan;

  constructor(plan: Plan, feed: CapFeed, saved?: unknown) {
    this.#plan = plan;
    this.feed = feed;
    this.unit = familyKeyOf(plan.key);
    const family = familyNameOf(nameOfKey(plan.key));
    this.group = JSON.stringify([feed.rule, feed.maxSeries, family, plan.tenant]);
    this.isAdmitted = saved === true;
    this.wasAdmitted = saved === "was";
  }

  get isActive(): boolean {
    return this.isAdmitted;
  }

  close(
    window: Window | undefined,
    endMillis: number,
    context: FeedContext,
    later: readonly Window[],
  ): void {
    if (window === undefined) return;
    const { key } = this.#plan;
    const hasGap = window.silentSeries === window.liveSeries || isInGap(window, endMillis, later);
    const result = resultOf(window, this.#plan, hasGap);
    const target = context.target(this.isAdmitted ? undefined : overflowKeyOf(key, this.feed));
    target.liveSeries += window.liveSeries;
    if (hasGap) target.isInGap = true;
    if (hasGaps(window)) target.endsGap = true;
    if (typeof result === "number") target.accumulator.add(result, 1, 0, endMillis);
    else if (result !== undefined) target.accumulator.addHistogram?.(result, key);
  }

  save(): unknown {
    return this.wasAdmitted ? "was" : this.isAdmitted;
  }
}

function resultOf(
  { accumulator, liveSeries }: Window,
  { aggregations }: Plan,
  hasGap = false,
): ReturnType<Accumulator["result"]> {
  return accumulator.result(aggregations[0] ?? "Sum", liveSeries > 0 && !hasGap);
}

/** The part of an output that {@link admit} reads. */
interface Candidate {
  readonly feeder: Feeder | undefined;
  readonly plan: Plan;
  windowEnding(endMillis: number): Window | undefined;
}

/**
 * Decides which output series are within their rule's cap in a window. An admitted series stays
 * admitted while it has inputs. Free places are assigned in label order, so the order of arrival
 * does not matter. Series that return to their places go first, since the increase of their gap
 * belongs to the total that they have left.
 */
export function admit(outputs: Iterable<Candidate>, endMillis: number): void {
  const groups = new Map<string, CapFeeder[]>();
  for (const output of outputs) {
    const { feeder, plan } = output;
    if (!(feeder instanceof CapFeeder)) continue;
    // Undoing a sample, to insert an older one before it, can leave an empty window that samples in
    // order would not. So an empty window is treated as absent.
    const window = output.windowEnding(endMillis);
    if (window === undefined || (window.liveSeries === 0 && resultOf(window, plan) === undefined)) {
      feeder.wasAdmitted ||= feeder.isAdmitted;
      feeder.isAdmitted = false;
      continue;
    }
    const group = groups.get(feeder.group);
    if (group === undefined) groups.set(feeder.group, [feeder]);
    else group.push(feeder);
  }
  for (const group of groups.values()) {
    const admitted = new Set(group.filter(({ isAdmitted }) => isAdmitted).map(({ unit }) => unit));
    const maxSeries = group[0]?.feed.maxSeries ?? 0;
    const returning = group.filter(({ wasAdmitted }) => wasAdmitted);
    for (const feeders of [returning, group]) {
      const waiting = admitted.size < maxSeries ? feeders.map(({ unit }) => unit).sort() : [];
      for (const unit of waiting) if (admitted.size < maxSeries) admitted.add(unit);
    }
    for (const feeder of group) {
      feeder.isAdmitted = admitted.has(feeder.unit);
      feeder.wasAdmitted = false;
    }
  }
}
