/** The running totals of one window length as a whole: their checksum, and taking over those of another replica. */
import { layoutOf } from "./histogram-total.ts";
import type { Output, OutputTotals } from "./output.ts";
import type { FlushSchedule, OutputSet } from "./output-set.ts";

/** The totals of an output, with the level at which it is closed. */
export interface PlacedTotals {
  readonly level: number;
  readonly totals: OutputTotals;
}

/** How many outputs are visited before the event loop gets a turn. */
const outputsPerSlice = 5_000;

/** The checksum of all totals that the next window continues. */
export function* checksumOfTotals(
  schedule: FlushSchedule,
  ttlMillis: number,
): Generator<undefined, number> {
  let checksum = 0;
  yield* visitTotals(schedule, (output) => {
    checksum = output.addTotalsTo(checksum, output.group.closedMillis, ttlMillis);
  });
  return checksum;
}

/** A copy of all totals. */
export function* copyTotals(
  schedule: FlushSchedule,
): Generator<undefined, readonly PlacedTotals[]> {
  const all: PlacedTotals[] = [];
  yield* visitTotals(schedule, (output, level) => all.push({ level, totals: output.totals() }));
  return all;
}

/**
 * Finds the totals that must change so that this replica continues from the leader's. Both must have closed
 * the same windows. A total that the leader does not have restarts from 0.
 *
 * @param agreedMillis - Since when the two have had the same totals after each flush. A total whose inputs
 *   have fallen silent at the leader since then keeps what only this replica has counted.
 */
export function* differingTotals(
  outputs: OutputSet,
  schedule: FlushSchedule,
  leaders: readonly PlacedTotals[],
  agreedMillis: number,
): Generator<undefined, readonly PlacedTotals[]> {
  const changes: PlacedTotals[] = [];
  const known = new Set<Output>();
  for (const placed of leaders) {
    const output = outputs.obtain(placed.totals.plan, placed.level);
    const [own, leader] = [output.totals(), placed.totals];
    if (!isSame(own, leader) && !isAhead(own, leader, agreedMillis)) changes.push(placed);
    if (known.add(output).size % outputsPerSlice === 0) yield;
  }
  yield* visitTotals(schedule, (output, level) => {
    const own = known.has(output) ? undefined : output.totals();
    if (own === undefined || valuesOf(own).length === 0) return;
    const restarted = { memories: [], histogramTotal: undefined, resultMillis: -Infinity };
    changes.push({ level, totals: { ...own, ...restarted, totalStartMillis: 0, lateWindows: 0 } });
  });
  return changes;
}

function* visitTotals(
  { groups }: FlushSchedule,
  visit: (output: Output, level: number) => void,
): Generator<undefined> {
  let visited = 0;
  for (const { levels } of groups) {
    for (const [level, outputs] of levels.entries()) {
      for (const output of outputs) {
        if (output.hasTotals) visit(output, level);
        if (++visited % outputsPerSlice === 0) yield;
      }
    }
  }
}

function isSame(own: OutputTotals, leader: OutputTotals): boolean {
  return (
    own.totalStartMillis === leader.totalStartMillis &&
    own.resultMillis === leader.resultMillis &&
    own.restartMillis === leader.restartMillis &&
    layoutOf(own.histogramTotal).join() === layoutOf(leader.histogramTotal).join() &&
    valuesOf(own).join() === valuesOf(leader).join()
  );
}

function isAhead(own: OutputTotals, leader: OutputTotals, agreedMillis: number): boolean {
  const [ownMillis = -Infinity, leaderMillis = -Infinity] = [own.resultMillis, leader.resultMillis];
  if (leaderMillis < agreedMillis || leaderMillis >= ownMillis) return false;
  const [ours, theirs] = [valuesOf(own), valuesOf(leader)];
  return ours.length === theirs.length && ours.every((value, at) => value >= (theirs[at] ?? 0));
}

function valuesOf({ memories, histogramTotal }: OutputTotals): readonly number[] {
  const histogram = histogramTotal === undefined ? [] : [histogramTotal.count, histogramTotal.sum];
  return [...memories.flatMap(({ total }) => total), ...histogram];
}
