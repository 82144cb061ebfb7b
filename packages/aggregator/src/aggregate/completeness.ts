/**
 * Tells whether a window has all its samples before its lateness is over. That can be known for
 * scraped series: each has a usual interval, so it has either delivered its last sample of the
 * window or not. It cannot be known for deltas and StatsD, which are sent whenever something
 * happens.
 */
import { seriesFlags, SeriesState } from "../series/series-state.ts";
import type { Aggregation } from "./aggregation.ts";
import { lookbackMillis } from "./counter.ts";

/** How many rows are looked at before the event loop gets a turn. */
const rowsPerSlice = 10_000;
/** The share of its usual interval after which a series' next sample may come. */
const earliestShare = 0.9;
const scrapedTypes = new Set(["counter", "gauge", "counter-histogram", "gauge-histogram"]);

/**
 * Finds an input series that may still deliver a sample for a window.
 *
 * @param fromRow - The rows before this one are known to be complete.
 * @returns Its row; undefined if the window is complete.
 */
export function* findIncomplete(
  { table: { index, states }, bindings, outputs, options }: Aggregation,
  { windowMillis, endMillis }: { readonly windowMillis: number; readonly endMillis: number },
  fromRow: number,
): Generator<undefined, number | undefined> {
  const { groups } = outputs.scheduleOf(windowMillis);
  // The lateness of a rule counts from the flush, so an early one would shorten it.
  if (groups.some(({ delayMillis, hold }) => delayMillis > 0 || hold !== undefined)) return fromRow;
  const [group] = groups;
  const state = new SeriesState();
  // A series that was overdue when the window began has died, and is not waited for again.
  const deadMillis = endMillis - windowMillis - options.latenessMillis;
  for (let row = fromRow; row < index.end; row++) {
    if (row % rowsPerSlice === rowsPerSlice - 1) yield;
    if (!index.has(row)) continue;
    const { owner, flags, lastMillis, intervalMillis, isRegular } = states.read(row, state);
    const binding = bindings.get(owner);
    if (binding === undefined || !binding.outputs.some((output) => output.group === group))
      continue;
    if (!scrapedTypes.has(binding.type)) return row;
    if (isRegular) binding.intervalMillis = intervalMillis;
    if ((flags & seriesFlags.hasEnded) !== 0 || endMillis - lastMillis > lookbackMillis) continue;
    const dueMillis =
      lastMillis + earliestShare * (isRegular ? intervalMillis : binding.intervalMillis);
    if (dueMillis < endMillis && (dueMillis >= deadMillis || binding.intervalMillis === 0))
      return row;
  }
  return undefined;
}
