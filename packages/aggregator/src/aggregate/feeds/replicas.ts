/**
 * Makes one series of the copies that several scrapers send of it. One replica is followed until it
 * ends the series, or misses a scrape that another one makes:
 *
 * ```text
 * a   10      20      30
 * b       15      25      35      45      55
 * ►   10      20      30              45      55      35 is not yet proof that a is gone
 * ```
 *
 * Values are those of one counter, so its growth is neither lost nor counted twice at the change.
 */
import { lookbackMillis } from "../counter.ts";

/** A sample of one copy. */
export interface Copy {
  readonly replica: string;
  readonly atMillis: number;
  readonly value: number;
  readonly isMarker: boolean;
}

/** What is known of the copies of a series. */
export interface Replicas {
  /** The time of the last sample of each one that has not ended. */
  readonly lastMillis: Map<string, number>;
  /** Whose sample was taken last, and its time. */
  followed: string;
  takenMillis: number;
  /** Once one has ended the series: when the others are gone, unless they send more. */
  endingMillis: number | undefined;
}

/** A replica is gone when it has been silent for so many of another one's intervals. */
const maxSilentIntervals = 1.5;

/**
 * The samples that make up the series, in order. A staleness marker among them ends all copies.
 *
 * @param copies - Of one window, in any order.
 * @param endMillis - Of that window.
 * @param dedupMillis - If not 0, no replica is followed: the last sample of each such interval counts.
 */
export function mergeCopies(
  replicas: Replicas,
  copies: readonly Copy[],
  { endMillis, dedupMillis }: { readonly endMillis: number; readonly dedupMillis: number },
): readonly Copy[] {
  const { lastMillis } = replicas;
  const ingested: Copy[] = [];
  for (const copy of copies.toSorted(compareCopies)) {
    const { replica, atMillis } = copy;
    const beforeMillis = lastMillis.get(replica) ?? -Infinity;
    if (copy.isMarker) {
      lastMillis.delete(replica);
      // Another one is alive if it has scraped since this one last did.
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
    ingested.push(copy);
  }
  const { followed, endingMillis = Infinity } = replicas;
  if (endingMillis < endMillis) {
    // A replica that has died sends no marker.
    ingested.push({ replica: followed, atMillis: endingMillis, value: Number.NaN, isMarker: true });
    replicas.endingMillis = undefined;
    lastMillis.clear();
  }
  for (const [replica, millis] of lastMillis)
    if (millis < replicas.takenMillis - lookbackMillis) lastMillis.delete(replica);
  return ingested;
}

/** How long a replica may be silent, given another one's interval. */
function patienceOf(intervalMillis: number): number {
  return Math.min(lookbackMillis, maxSilentIntervals * intervalMillis);
}

/** Of samples with one time the greatest comes last, and a marker first. */
function compareCopies(a: Copy, b: Copy): number {
  const byMarker = Number(b.isMarker) - Number(a.isMarker);
  return (
    a.atMillis - b.atMillis || byMarker || a.value - b.value || (a.replica < b.replica ? -1 : 1)
  );
}
