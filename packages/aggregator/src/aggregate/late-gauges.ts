/**
 * A gauge's sample cannot count in a window that has closed. If the result has punctual inputs too,
 * it cannot lag, so the late series passes through beside it, from the first result that lacks it:
 *
 * ```text
 *           12:00       12:05 12:06             12:20 12:21
 * samples   ─5──│5───5───5───5│5───5───5───5───5│5───5│      those from 12:00 to 12:20 come late
 * result    ────5─────────────×                       5──
 * passes                       5───5───5───5───5──────×
 * ```
 *
 * Meanwhile the series' state keeps the last sample that has counted. So it passes until a sample
 * is on time, and the state tells which results have it.
 */
import type { Sample } from "../model/sample.ts";
import { absent } from "../series/interner.ts";
import type { Aggregation } from "./aggregation.ts";
import { lookbackMillis } from "./counter.ts";
import { maxAgeOf } from "./lags.ts";
import type { Binding } from "./matching/binding.ts";
import type { Output } from "./output.ts";

/** A sample that must not be ingested. Unless it passes, a result has its series at that time. */
export interface LateGauge {
  readonly passes: boolean;
  readonly output: Output;
}

/** Judges a sample of the series in `row`. @returns Undefined if it is ingested as usual. */
export function findLateGauge(
  { table: { index, states }, bindings, tracker, options }: Aggregation,
  row: number,
  binding: Binding,
  { atMillis, isMarker }: Sample,
): LateGauge | undefined {
  let [output] = binding.outputs;
  if (output !== undefined && atMillis >= output.closedMillis) return undefined;
  if (binding.type !== "gauge" && binding.type !== "gauge-histogram") return undefined;
  let countedMillis = states.lastMillisAt(row);
  const leader = index.twins.standsBy(row) ? index.twins.leaderOf(row) : absent;
  if (leader !== absent) {
    countedMillis = Math.max(countedMillis, states.lastMillisAt(leader));
    const led = atMillis > countedMillis ? bindings.get(states.ownerAt(leader)) : undefined;
    output ??= led && tracker.standbys.bindingAt(leader, led, atMillis).outputs[0];
  }
  if (output?.consumes !== "latest" || atMillis <= countedMillis) return undefined;
  const { closedMillis } = output;
  if (atMillis >= closedMillis) return undefined;
  const passes = atMillis >= lackingMillis(output, countedMillis);
  // An older sample may belong to a series that has counted, and is forgotten.
  if (passes && closedMillis - atMillis <= maxAgeOf(options)) return { passes, output };
  const isCarried = lackingMillis(output, atMillis) > closedMillis + output.group.windowMillis;
  return isCarried || isMarker ? undefined : { passes: false, output };
}

/** Gives a new row a state by which no result has its series from the sample on. */
export function beginUncounted(
  { table, tracker }: Aggregation,
  row: number,
  binding: Binding,
  sample: Sample,
  { group }: Output,
): void {
  const own = table.index.twins.has(row) ? tracker.standbys.prepare(row, binding, sample) : binding;
  tracker.release(row, own, sample.atMillis - lookbackMillis - group.windowMillis);
}

/** The time of the first result into which a sample is not carried. */
function lackingMillis({ group: { windowMillis } }: Output, atMillis: number): number {
  return (Math.floor((atMillis + lookbackMillis) / windowMillis) + 1) * windowMillis;
}
