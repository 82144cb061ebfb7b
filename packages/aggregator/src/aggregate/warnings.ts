/**
 * Finds results that cannot agree with the raw data. Like the search for collisions, it changes
 * nothing.
 */
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { SeriesState } from "../series/series-state.ts";
import type { Aggregation } from "./aggregation.ts";
import { sourcesOf } from "./collisions.ts";
import { lookbackMillis } from "./counter.ts";
import { isGap } from "./gaps.ts";
import type { Output } from "./output.ts";

/** Outputs that wait for the same backlog. */
export interface Backlog {
  readonly waitedMillis: number;
  readonly warning: string;
}

/** A target has many series, so a sample of the rows finds it. */
const maxRows = 10_000;
const maxWarnings = 10;
/**
 * A sender is away if this share of all outputs stops in one window. Single series often end
 * without a marker.
 */
const backlogShare = 0.02;
/** A shorter wait is that for a scraper that restarts. */
const backlogMillis = 120_000;

/** Warns of rules that sum counters which are not scraped in every window. */
export function findFastRules(aggregation: Aggregation, atMillis: number): readonly string[] {
  const { index, states } = aggregation.table;
  const state = new SeriesState();
  const warnings = new Map<string, string>();
  const stride = Math.ceil(index.end / maxRows);
  for (let row = 0; row < index.end && warnings.size < maxWarnings; row += stride) {
    if (!index.has(row)) continue;
    const { owner, isRegular, intervalMillis, lastMillis } = states.read(row, state);
    const binding = aggregation.bindings.get(owner);
    if (binding === undefined || !isRegular || intervalMillis > lookbackMillis) continue;
    if (isGap(atMillis - lastMillis, intervalMillis)) continue;
    for (const [at, { name, plan, hasTotals }] of binding.outputs.entries()) {
      if (!isGap(intervalMillis, plan.windowMillis) || !hasTotals || plan.keepsTotal) continue;
      if (warnings.has(name) || !aggregation.binder.isCurrent(binding, atMillis)) continue;
      const [rule] = sourcesOf(aggregation, binding, row, atMillis)[at]?.names ?? [];
      const own = plan.windowMillis / 1_000;
      const scrape = Number(intervalMillis.toPrecision(2)) / 1_000;
      warnings.set(
        name,
        `${rule === undefined ? "A rule" : `The rule ${JSON.stringify(rule)}`} has an interval of ${own}s, but ${JSON.stringify(binding.name)} is ` +
          `scraped about every ${scrape}s, so rate() of its results swings: set the rule's interval to the scrape interval`,
      );
    }
  }
  return [...warnings.values()];
}

/**
 * Finds the largest number of outputs that have stopped together, if that looks like a sender's
 * outage.
 */
export function findBacklog({ outputs }: Aggregation): Backlog | undefined {
  const counts = new Map<number, number>();
  let all = 0;
  let most = 0;
  let example: Output | undefined;
  for (const { levels, closedMillis } of outputs.groups)
    for (const output of levels[0] ?? []) {
      const { lag } = output;
      all += 1;
      if (!lag || lag.mayBeIdle || closedMillis - lag.closedMillis < backlogMillis) continue;
      const count = (counts.get(lag.closedMillis) ?? 0) + 1;
      counts.set(lag.closedMillis, count);
      if (count > most) {
        most = count;
        example = output;
      }
    }
  if (example === undefined || most < backlogShare * all) return undefined;
  const { id } = prometheusMetric(decodeLabels(example.plan.key));
  return {
    waitedMillis: example.group.closedMillis - example.closedMillis,
    warning:
      `${most} of ${all} outputs, such as ${id.slice(0, 300)}, wait for a backlog, and have no results after ` +
      `${new Date(example.closedMillis).toISOString()}: check that their sender runs and reaches the aggregator`,
  };
}
