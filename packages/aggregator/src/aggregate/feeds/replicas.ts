/**
 * Deduplicates a series that several scrapers send, as an HA pair of Prometheus servers does. One
 * scraper's samples are used until it marks the series stale, or misses a scrape that another one
 * makes:
 *
 * ```text
 * a   10      20      30
 * b       15      25      35      45      55
 * ►   10      20      30              45      55      35 is not yet proof that a is gone
 * ```
 *
 * All scrapers read the same counter, so a switch neither loses an increase nor counts one twice.
 */
import { lookbackMillis } from "../counter.ts";

/** A sample as one of the scrapers sent it. */
export interface Copy {
  readonly replica: string;
  readonly atMillis: number;
  readonly value: number;
  readonly isMarker: boolean;
  /** Set by {@link mergeCopies} if the same scraper's previous value is unknown, or was higher. */
  readonly mayBeReset?: boolean;
}

/** The deduplication state of one series. */
export interface Replicas {
  /** The last timestamp from each scraper that has not marked the series stale. */
  readonly lastMillis: Map<string, number>;
  /** The last value from each scraper. Those of a pair outlast their staleness markers. */
  lastValues?: Map<string, number> | undefined;
  /** The scraper whose sample was used last, and that sample's timestamp. */
  followed: string;
  takenMillis: number;
  /**
   * Set when one scraper has sent a staleness marker: the time at which the series ends unless
   * another sends more.
   */
  endingMillis: number | undefined;
}

/**
 * A scraper counts as gone after it has been silent for this many of another scraper's intervals.
 */
const maxSilentIntervals = 1.5;

/**
 * Deduplicates a window's samples, and returns them in time order. A staleness marker in the result
 * means that the series has ended for all scrapers.
 *
 * @param copies - The samples of all scrapers in one window, in any order.
 * @param endMillis - The end of that window.
 * @param dedupMillis - If not 0, no scraper is preferred: the last sample in each interval of this
 *   length is kept.
 */
export function mergeCopies(
  replicas: Replicas,
  copies: readonly Copy[],
  { endMillis, dedupMillis }: { readonly endMillis: number; readonly dedupMillis: number },
): readonly Copy[] {
  const { lastMillis } = replicas;
  const lastValues = (replicas.lastValues ??= new Map<string, number>());
  const ingested: Copy[] = [];
  for (const copy of copies.toSorted(compareCopies)) {
    const { replica, atMillis } = copy;
    const beforeMillis = lastMillis.get(replica) ?? -Infinity;
    if (copy.isMarker) {
      lastMillis.delete(replica);
      // Another scraper counts as alive if it has scraped since this one last did.
      const othersMillis = Math.max(...lastMillis.values());
      const isOtherAlive = lastMillis.size > 0 && othersMillis >= beforeMillis;
      if (!isOtherAlive) ingested.push(copy);
      replicas.endingMillis = isOtherAlive
        ? Math.max(atMillis, othersMillis + patienceOf(atMillis - beforeMillis))
        : undefined;
      continue;
    }
    replicas.endingMillis = undefined;
    lastMillis.set(replica, atMillis);
    const mayBeReset = copy.value < (lastValues.get(replica) ?? Infinity);
    lastValues.set(replica, copy.value);
    if (dedupMillis > 0) {
      const slotOf = (millis: number): number => Math.ceil(millis / dedupMillis);
      const last = ingested.findLastIndex(({ isMarker }) => !isMarker);
      if (slotOf(ingested[last]?.atMillis ?? -Infinity) === slotOf(atMillis)) ingested.splice(last);
    } else if (replica !== replicas.followed) {
      const silentMillis = atMillis - replicas.takenMillis;
      const patienceMillis = patienceOf(atMillis - beforeMillis);
      if (silentMillis <= (lastMillis.has(replicas.followed) ? patienceMillis : 0)) continue;
    }
    replicas.followed = replica;
    replicas.takenMillis = atMillis;
    ingested.push(mayBeReset ? { ...copy, mayBeReset } : copy);
  }
  const { followed, endingMillis = Infinity } = replicas;
  if (endingMillis < endMillis) {
    // A scraper that has died sends no marker, so one is made up for it.
    ingested.push({ replica: followed, atMillis: endingMillis, value: Number.NaN, isMarker: true });
    replicas.endingMillis = undefined;
    lastMillis.clear();
  }
  for (const [replica, millis] of lastMillis)
    if (millis < replicas.takenMillis - lookbackMillis) lastMillis.delete(replica);
  for (const replica of lastValues.keys())
    if (lastValues.size > 2 && !lastMillis.has(replica)) lastValues.delete(replica);
  return ingested;
}

/** How long a scraper may be silent, given the scrape interval of another one. */
function patienceOf(intervalMillis: number): number {
  return Math.min(lookbackMillis, maxSilentIntervals * intervalMillis);
}

/**
 * Orders by timestamp. Among equal timestamps a staleness marker comes first, and the greatest
 * value last.
 */
function compareCopies(a: Copy, b: Copy): number {
  const byMarker = Number(b.isMarker) - Number(a.isMarker);
  return (
    a.atMillis - b.atMillis || byMarker || a.value - b.value || (a.replica < b.replica ? -1 : 1)
  );
}
