import type { AggregatorStatus, PoolStatus } from "@quorate/placement";

/** What the pools of all budgets use, in all shard sets together. */
export interface BudgetUsage {
  /** The number of series up to which pools may borrow; absent if no budget sets one. */
  readonly total?: number | undefined;
  /** The pools, the fullest first. */
  readonly pools: readonly PoolStatus[];
}

/** Adds up the pools of the leaders among the instances. */
export function budgetUsageOf(instances: readonly AggregatorStatus[]): BudgetUsage {
  const leaders = instances.filter(({ state }) => state === "leader");
  const pools = new Map<string, PoolStatus>();
  for (const { budgets = [], isRedacted, id } of leaders) {
    for (const [position, each] of budgets.entries()) {
      // Hidden names are all the same, so those pools cannot be matched.
      const key = JSON.stringify(isRedacted === true ? [id, position] : [each.budget, each.pool]);
      const other = pools.get(key);
      const isLater = (each.exceeded?.lastMillis ?? 0) > (other?.exceeded?.lastMillis ?? 0);
      pools.set(key, {
        ...each,
        series: each.series + (other?.series ?? 0),
        rejectedSamples: each.rejectedSamples + (other?.rejectedSamples ?? 0),
        exceeded: isLater ? each.exceeded : other?.exceeded,
      });
    }
  }
  return {
    total: leaders[0]?.budgetTotal,
    pools: [...pools.values()].sort((a, b) => b.series / b.share - a.series / a.share),
  };
}

/**
 * Senders write at least this often, so a pool that has rejected nothing for longer has stopped.
 */
const ongoingMillis = 70_000;

/** Says what a pool rejects or has rejected, as in `rejects http_requests_total by user_id`. */
export function describeRejections(
  { metric, label, lastMillis }: NonNullable<PoolStatus["exceeded"]>,
  nowMillis: number,
): string {
  const suspect = label === "" ? metric : `${metric} by ${label}`;
  const agoMillis = nowMillis - lastMillis;
  return agoMillis > ongoingMillis
    ? `rejected ${suspect} until ${Math.round(agoMillis / 1_000)} s ago`
    : `rejects ${suspect}`;
}
