import type { Plan } from "@quorate/planner";
import { BucketFeeder } from "./bucket-feeder.ts";
import { CapFeeder } from "./cap-feeder.ts";
import type { Feeder } from "./feeder.ts";
import { SeriesFeeder } from "./series-feeder.ts";

/**
 * Creates the feeder that a plan needs; undefined if it needs none.
 * @throws TypeError if `saved` has the wrong shape.
 */
export function feederOf(plan: Plan, saved?: unknown): Feeder | undefined {
  const feed = plan.feeds?.[0];
  if (feed === undefined) return undefined;
  if (feed.type === "series") return new SeriesFeeder(plan, feed, saved);
  return feed.type === "cap" ? new CapFeeder(plan, feed, saved) : new BucketFeeder(plan, saved);
}
