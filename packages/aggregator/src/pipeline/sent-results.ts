/**
 * Keeps totals right where receivers got other results than this replica has computed:
 *
 * - A companion had no room. Its total counts the increase in its next window.
 * - A leader of another release has computed them, in a journal or during an upgrade. This replica
 *   then counts every late increase at once, and takes out what went into that leader's companions.
 *   So whatever that release still owed is in the next result.
 */
import { isStaleMarker, type SeriesKey } from "@quorate/samples";
import type { Aggregation } from "../aggregate/aggregation.ts";
import { placeOf, totalKeyOf } from "../aggregate/companions.ts";
import type { Output } from "../aggregate/output.ts";
import { countOf, type Total } from "../aggregate/sent-total.ts";
import { isSameDestination } from "../model/destination.ts";
import type { Flush } from "../model/flush.ts";
import { type QueuedSeries, seriesIn } from "../model/queued-series.ts";

/** Adds the increases of companions to their totals. @returns The number of companions. */
export function countRefused(aggregation: Aggregation, requests: readonly Uint8Array[]): number {
  let count = 0;
  for (const companion of seriesIn(requests)) {
    const output = outputOf(aggregation, totalKeyOf(companion.key), companion);
    for (const increase of increasesOf(companion)) output?.countLate(increase);
    count += 1;
  }
  return count;
}

/** Makes the totals go on from the results of another release. */
export function followResults(aggregation: Aggregation, { requests }: Flush): void {
  for (const series of seriesIn(requests)) {
    const [atMillis = 0, value = 0] = series.samples.at(-1) ?? [];
    const output = outputOf(aggregation, series.key, series);
    if (output !== undefined && !isMarker(value)) output.follow(value, atMillis);
    const place = output === undefined ? placeOf(series.key) : undefined;
    if (place === undefined) continue;
    const total = outputOf(aggregation, totalKeyOf(series.key), series);
    for (const increase of increasesOf(series)) total?.cede(increase, place, atMillis + 1);
  }
}

/**
 * The output that writes a series. After a change of rules there are several, of which one goes on.
 */
function outputOf(
  { outputs }: Aggregation,
  key: SeriesKey,
  { destination }: QueuedSeries,
): Output | undefined {
  const all = outputs.sending(key, destination.tenant);
  const own = all.filter(({ plan }) => isSameDestination(plan, destination));
  return own.sort((one, other) => one.activeMillis - other.activeMillis || 0).at(-1);
}

/** The increase of each use of a companion. Each begins with a 0. */
function increasesOf({ samples }: QueuedSeries): readonly Total[] {
  const values = samples.map(([, value]) => value).filter((value) => !isMarker(value));
  return values.filter((value, at) => countOf(value) > 0 && countOf(values[at + 1] ?? 0) === 0);
}

function isMarker(value: Total): boolean {
  return typeof value === "number" && isStaleMarker(value);
}
