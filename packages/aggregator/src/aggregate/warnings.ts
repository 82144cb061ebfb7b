/** Finds results that cannot agree with the raw data. Like the search for collisions, it changes nothing. */
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "@quorate/samples";
import { SeriesState } from "../series/series-state.ts";
import type { Aggregation } from "./aggregation.ts";
import { sourcesOf } from "./collisions.ts";
import { lookbackMillis } from "./counter.ts";
import { isGap } from "./gaps.ts";
import { acceptedMillis } from "./lags.ts";
import type { Output } from "./output.ts";
import { deltaIdMin } from "./tracker.ts";

/** Outputs that wait for the same backlog, or lack it. */
export interface Backlog {
  readonly waitedMillis: number;
  readonly warning: string;
}

/** A target has many series, so a sample of the rows finds it. */
const maxRows = 10_000;
const maxWarnings = 10;
/** A sender is away if this share of all outputs stops in one window. Single series often end without a marker. */
const backlogShare = 0.02;
/** A shorter wait is that for a scraper that restarts. */
const backlogMillis = 120_000;
/** Pods come and go, so inputs need a larger share than outputs. */
const silentShare = 0.1;

/** Warns of rules that sum counters which are not scraped in every window. */
export function findFastRules(aggregation: Aggregation, atMillis: number): readonly string[] {
  const { index, states } = aggregation.table;
  const [state, warnings] = [new SeriesState(), new Map<string, string>()];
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
      const [own, scrape] = [
        plan.windowMillis / 1_000,
        Number(intervalMillis.toPrecision(2)) / 1_000,
      ];
      warnings.set(
        name,
        `${rule === undefined ? "A rule" : `The rule ${JSON.stringify(rule)}`} has an interval of ${own}s, but ${JSON.stringify(binding.name)} is ` +
          `scraped about every ${scrape}s, so rate() of its results swings: set the rule's interval to the scrape interval`,
      );
    }
  }
  return [...warnings.values()];
}

/** Finds the largest number of outputs that have stopped together, if that looks like a sender's outage. */
export function findBacklog({ outputs }: Aggregation): Backlog | undefined {
  const counts = new Map<number, number>();
  let [all, most] = [0, 0];
  let example: Output | undefined;
  for (const { levels, closedMillis } of outputs.groups)
    for (const output of levels[0] ?? []) {
      const { lag } = output;
      all += 1;
      if (!lag || lag.mayBeIdle || closedMillis - lag.closedMillis < backlogMillis) continue;
      const count = (counts.get(lag.closedMillis) ?? 0) + 1;
      counts.set(lag.closedMillis, count);
      if (count > most) [most, example] = [count, output];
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

/**
 * Finds a silent sender whose outputs do not wait, because other senders feed them too. Pods that push also
 * end without a marker in every rollout, so fewer inputs must be delivering than before.
 */
export class SilentInputs {
  /** How many inputs were delivering at each search of the last hour. */
  #counts: { readonly atMillis: number; readonly count: number }[] = [];

  find({ table, bindings, binder, options }: Aggregation, atMillis: number): Backlog | undefined {
    const [state, stride] = [new SeriesState(), Math.ceil(table.index.end / maxRows)];
    const silent: { readonly lastMillis: number; readonly output: Output }[] = [];
    let count = 0;
    for (let row = 0; row < table.index.end; row += stride) {
      if (!table.index.has(row) || table.states.hasEndedAt(row)) continue;
      const { owner, isRegular, intervalMillis, lastMillis } = table.states.read(row, state);
      const binding = bindings.get(owner);
      // A feeder may take the same samples from another replica, and deltas may be idle.
      const output = binding?.outputs.find(
        ({ plan }) => !plan.feeds?.some((it) => it.type === "series" && it.replicaLabel),
      );
      if (!binding || !output || !isRegular || state.baseline >= deltaIdMin) continue;
      if (atMillis - lastMillis < backlogMillis + 2 * intervalMillis) count += stride;
      else if (
        binder.isCurrent(binding, atMillis) &&
        options.ownership.owns(output.lastKey, atMillis)
      )
        silent.push({ lastMillis, output });
    }
    this.#counts = this.#counts.filter((each) => atMillis - each.atMillis < acceptedMillis);
    this.#counts.push({ atMillis, count });
    silent.sort((one, other) => other.lastMillis - one.lastMillis);
    const { lastMillis = 0, output } = silent[Math.floor((silentShare * count) / stride)] ?? {};
    if (output === undefined || atMillis - lastMillis > 0.75 * acceptedMillis) return undefined;
    const before = this.#counts.filter((each) => each.atMillis <= lastMillis);
    const usual = before.sort((one, other) => one.count - other.count)[before.length >> 1]?.count;
    if (usual === undefined || count >= (1 - silentShare) * usual) return undefined;
    const { id } = prometheusMetric(decodeLabels(output.plan.key));
    return {
      waitedMillis: atMillis - lastMillis,
      warning:
        `About ${usual - count} of ${usual} input series have been silent since ${new Date(lastMillis).toISOString()}, so results ` +
        `such as ${id.slice(0, 300)} lack their share: check that their sender runs and reaches the aggregator`,
    };
  }
}
