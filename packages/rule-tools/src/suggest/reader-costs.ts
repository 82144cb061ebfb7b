/**
 * Finds the readers that cost the most saving.
 *
 * A reader's cost for a metric is the series that would remain if it were the only reader, less
 * those that would remain with the least demanding one. Two readers that need the same series so
 * both show the cost.
 */
import { readerNameOf } from "../expressions/policy.ts";
import type { CostlyReader, SuggestOptions } from "./advice.ts";
import type { Advised } from "./blockers.ts";
import { adviseOn, type Known, labelsOf, seriesLeft } from "./family-rule.ts";
import { hasLabel } from "../expressions/label-set.ts";
import { namesOf } from "../expressions/uses.ts";
import { placeOf, type Reader } from "./readers.ts";

const maxCostlyReaders = 10;
/**
 * The most different demands of one metric that are tried. Each costs a pass over the metric's
 * series.
 */
const maxDemands = 24;

/**
 * Returns the costliest readers first. One that keeps a metric without naming it is always listed,
 * because no search for the name would find it.
 */
export function findCostlyReaders(
  all: readonly Advised[],
  input: Known,
  options: SuggestOptions,
): readonly CostlyReader[] {
  const costs = new Map<string, CostlyReader>();
  const hidden = new Set<string>();
  for (const advised of all) {
    for (const [name, series, { place, use }] of costsOf(advised, input, options)) {
      if (namesOf(use) === undefined) hidden.add(name);
      const known = costs.get(name) ?? { name, place, series: 0, metrics: [] };
      const metrics = [...new Set([...known.metrics, advised.family.name])];
      costs.set(name, { ...known, series: known.series + series, metrics });
    }
  }
  const sorted = [...costs.values()].sort((one, other) => other.series - one.series);
  return sorted.filter(({ name }, rank) => rank < maxCostlyReaders || hidden.has(name));
}

function* costsOf(
  { family, readers, verdict }: Advised,
  input: Known,
  options: SuggestOptions,
): Generator<readonly [name: string, series: number, example: Reader]> {
  const now = seriesLeft(family, verdict);
  if (now <= options.leastSaving) return;
  const labels = labelsOf(family);
  const byDemand = new Map<string, number>();
  const leftFor = (reader: Reader): number | undefined => {
    const { merge, reading, obstacle } = reader.use;
    const needed = labels.filter((label) => hasLabel(reader.use.labels, label));
    const key = merge === "none" ? merge : [merge, reading.function, obstacle, needed].join();
    if (!byDemand.has(key) && byDemand.size < maxDemands)
      byDemand.set(
        key,
        Math.min(now, seriesLeft(family, adviseOn(family, [reader], input, options))),
      );
    return byDemand.get(key);
  };
  const worst = new Map<string, { readonly left: number; readonly reader: Reader }>();
  for (const reader of readers) {
    const left = leftFor(reader);
    for (const copy of input.readers.copiesOf(reader.expression)) {
      const name = readerNameOf(copy);
      if (left !== undefined && left > (worst.get(name)?.left ?? -1))
        worst.set(name, { left, reader: { ...reader, place: placeOf(copy) } });
    }
  }
  if (worst.size === 0) return;
  // If no reader names the metric, these readers are all that keeps it from being dropped.
  const dropsUnread = options.dropsUnread || readers.every(({ use }) => namesOf(use) === undefined);
  const unread = seriesLeft(family, adviseOn(family, [], input, { ...options, dropsUnread }));
  const least = [...worst.values()].reduce((min, { left }) => Math.min(min, left), unread);
  for (const [name, { left, reader }] of worst)
    if (left - least >= Math.max(1, options.leastSaving)) yield [name, left - least, reader];
}
