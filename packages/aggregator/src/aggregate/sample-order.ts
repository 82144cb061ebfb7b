/** Relates a sample to the states that its series has had. */
import { Sample } from "../model/sample.ts";
import { seriesFlags, type SeriesState } from "../series/series-state.ts";
import type { Binding } from "./matching/binding.ts";

/**
 * The lowest `deltaId` of a delta with a timestamp. The states of earlier releases hold no such id.
 */
export const deltaIdMin: number = 2 ** 52;

const { hasEnded, mayHaveEnded } = seriesFlags;

/**
 * The timestamp of a series' last sample that was not a staleness marker. If that is unknown, the
 * time one scrape before the marker.
 */
export function gapStartOf({
  flags,
  lastMillis,
  beforeMarkerMillis,
  intervalMillis,
}: SeriesState): number {
  if ((flags & hasEnded) === 0) return lastMillis;
  return Number.isNaN(beforeMarkerMillis) ? lastMillis - intervalMillis : beforeMarkerMillis;
}

/** Whether the time from a state to the next sample says how often the series is scraped. */
export function hasInterval({ type }: Binding, state: SeriesState, sample: Sample): boolean {
  // Deltas and StatsD are sent only when something has happened.
  if (!sample.canRepeat || type === "delta" || type === "delta-histogram") return false;
  // A staleness marker may come later than the scrape that it stands for, so it only gives a first
  // estimate.
  if (sample.isMarker && state.intervalMillis > 0) return false;
  return (state.flags & hasEnded) === 0 && state.lastMillis > -Infinity;
}

/**
 * Compares the time of a state's sample with another: negative if it is earlier, 0 if it is the
 * same. Within a millisecond, only OTLP deltas have an order.
 */
export function compare(
  { lastMillis, baseline }: SeriesState,
  atMillis: number,
  deltaId: number,
): number {
  if (lastMillis !== atMillis) return lastMillis - atMillis;
  return deltaId >= deltaIdMin && baseline >= deltaIdMin ? baseline - deltaId : 0;
}

/**
 * Whether a sample is an OTLP delta that follows the state within its millisecond, or has no
 * timestamp.
 */
export function isNewDelta(state: SeriesState, { atMillis, deltaId }: Sample): boolean {
  return deltaId === 1 || compare(state, atMillis, deltaId) < 0;
}

export function isSame({ lastValue, flags }: SeriesState, { value, isMarker }: Sample): boolean {
  if ((flags & mayHaveEnded) !== 0) return true;
  const isEqual = lastValue === value || (Number.isNaN(lastValue) && Number.isNaN(value));
  return isEqual && isMarker === ((flags & hasEnded) !== 0);
}

/**
 * Rebuilds the sample that led to a state.
 * @param other - Another sample of the series, for its start time.
 */
export function sampleOf(
  { lastMillis, lastValue, flags, baseline }: SeriesState,
  other: Sample,
): Sample {
  const sample = new Sample();
  sample.isRedone = true;
  sample.atMillis = lastMillis;
  sample.value = lastValue;
  sample.isMarker = (flags & hasEnded) !== 0;
  sample.startMillis = other.startMillis;
  sample.deltaId = other.deltaId === 0 ? 0 : baseline || 0;
  return sample;
}

/**
 * Whether inserting `value` after the first state would add a counter reset. That happens when a
 * sender's clock was set back, and each such reset would count the whole counter again.
 */
export function makesReset([first, ...later]: readonly SeriesState[], value: number): boolean {
  const before = first?.baseline ?? Number.NaN;
  const after = later.find(({ lastValue }) => Number.isFinite(lastValue))?.lastValue ?? Number.NaN;
  const falls = Number(value < before) + Number(after < value);
  return Number.isFinite(value) && falls > Number(after < before);
}
