/**
 * What the senders alone say about results: which samples were on time, and which values a series
 * can have at the end of a window. Nothing here looks at the aggregator or its results.
 *
 * A sample is late only if its own sender was held up, and it was acknowledged after its window
 * could be closed. An outage of the aggregator makes no sample late: it stops all senders, and
 * windows wait for them.
 */
import type { Sample } from "../../support/traffic/write-request.ts";
import {
  type AggregatorTiming,
  type Input,
  type SenderHistory,
  seriesOf,
  type Stall,
} from "../history/aggregator-history.ts";
import type { Terms } from "../history/aggregator-terms.ts";

export interface Point extends Readonly<Input> {
  /** Whether its window may lack it: it was late, or was never acknowledged. */
  readonly isLate: boolean;
}

/** The samples of one input series, oldest first. */
export type Series = readonly Point[];

/** What is known of a series at the end of a window. */
export interface Standing {
  /** The values that it can have; "stale" also if it has none. */
  readonly values: readonly Sample["value"][];
  /** The newest of its samples that the window has for sure. */
  readonly last: Point | undefined;
  /**
   * Whether it has missed a scrape since; undefined if the jitter of scrapes, or too few of them,
   * leave that open.
   */
  readonly isOverdue: boolean | undefined;
}

/** PromQL's lookback delta. */
const lookbackMillis = 300_000;
/**
 * A cut-over behind routers removes a series that has vanished this many scrapes, or windows,
 * before it.
 */
const sweptScrapes = 2.1;
/**
 * Two scrapes in a row are at least and at most so many intervals apart, with a margin for
 * rounding.
 */
export const spacing = { min: 0.9, max: 1.25 };

/** Sorts the inputs into series. */
export function inputSeriesOf(
  senders: readonly SenderHistory[],
  timing: AggregatorTiming,
): ReadonlyMap<string, Series> {
  const all = new Map<string, Series>();
  for (const sender of senders) {
    const own = new Map<string, Input[]>();
    for (const input of sender.inputs.toSorted((one, other) => one.atMillis - other.atMillis)) {
      const inputs = own.get(seriesOf(input)) ?? [];
      own.set(seriesOf(input), inputs);
      inputs.push(input);
    }
    for (const [name, inputs] of own) {
      const toPoint = (input: Input) => ({
        ...input,
        isLate: isLate(input, inputs, sender.stalls, timing),
      });
      all.set(name, inputs.map(toPoint));
    }
  }
  return all;
}

export function endOf(millis: number, { windowMillis }: AggregatorTiming): number {
  return (Math.floor(millis / windowMillis) + 1) * windowMillis;
}

/**
 * @param endMillis - The end of the window of `terms`, or of the one before.
 * @param mayCount - False for a sample that the window cannot have.
 */
export function standingOf(
  series: Series,
  terms: Terms,
  endMillis = terms.endMillis,
  mayCount: (point: Point) => boolean = () => true,
): Standing {
  const newest = series.findLastIndex((point) => point.atMillis < endMillis && mayCount(point));
  const sure = series.findLastIndex(
    (point, index) => index <= newest && (!point.isLate || point.ackedMillis < endMillis),
  );
  const last = series[sure];
  const values = series
    .slice(Math.max(0, mayMissMarker(series, sure, terms) ? sure - 1 : sure), newest + 1)
    .map(({ atMillis, value }) => (atMillis < endMillis - lookbackMillis ? "stale" : value));
  const isForgettable =
    last === undefined ||
    last.atMillis < terms.knownMillis ||
    last.atMillis + spacing.max * last.scrapeMillis < terms.sweptMillis;
  if (isForgettable) values.push("stale");
  // A series whose last two samples lie far apart seems to be scraped that seldom.
  const before = series.slice(0, sure).findLast((each) => each.ackedMillis < Infinity);
  const apartMillis = last && before ? last.atMillis - before.atMillis : 0;
  const isSwept =
    last !== undefined &&
    last === series.at(-1) &&
    // An owner that has missed the sample before may take the series for a rarely scraped one, and
    // keep it as PromQL does.
    (before?.atMillis ?? Infinity) >= terms.knownMillis &&
    last.atMillis + sweptScrapes * Math.max(last.scrapeMillis, apartMillis, 2_000) <
      Math.min(terms.sweptMillis, endMillis - 1);
  if (isSwept) return { values: ["stale"], last, isOverdue: undefined };
  const intervals = last ? (endMillis - last.atMillis) / last.scrapeMillis : Infinity;
  const isMissed = intervals > spacing.max && sure === newest && isRegular(series, sure, terms);
  const isOverdue = intervals <= spacing.min ? false : isMissed || undefined;
  return { values: [...new Set(values)], last, isOverdue };
}

/** Whether a new owner may lack a marker, and keep the value before it past its cut-over. */
function mayMissMarker(series: Series, index: number, terms: Terms): boolean {
  const before = series[index - 1];
  const marker = series[index];
  if (before === undefined || marker?.value !== "stale") return false;
  const keptMillis = before.atMillis + sweptScrapes * Math.max(before.scrapeMillis, 2_000);
  return marker.atMillis < terms.knownMillis && keptMillis >= terms.sweptMillis;
}

/**
 * Whether a sample is the last of three values that the owner has had from three scrapes in a row.
 */
function isRegular(series: Series, index: number, terms: Terms): boolean {
  const three = series.slice(Math.max(0, index - 2), index + 1);
  return (
    three.length === 3 &&
    three.every(
      (point, place) =>
        point.value !== "stale" &&
        !point.isLate &&
        point.atMillis >= terms.knownMillis &&
        point.atMillis - (three[place - 1] ?? point).atMillis <= spacing.max * point.scrapeMillis,
    )
  );
}

/**
 * @param holds - Each holds up the samples from before its end that were not acknowledged at its
 *   beginning.
 */
function isLate(
  input: Input,
  series: readonly Input[],
  holds: readonly Stall[],
  timing: AggregatorTiming,
): boolean {
  const { atMillis, ackedMillis, isOvertaken, isLeftOut } = input;
  if (ackedMillis === Infinity || (isLeftOut && isOvertaken && meetsReset(input, series)))
    return true;
  const isHeld = holds.some(
    (each) => atMillis < each.untilMillis && ackedMillis >= each.fromMillis,
  );
  if (!isHeld && !isLeftOut) return false;
  // A window waits for the lateness only if it misses a sample of a series that it knows.
  const endMillis = endOf(atMillis, timing);
  const known = series.findLast((each) => each.ackedMillis < endMillis);
  const isAwaited = !isOvertaken && known !== undefined && known.value !== "stale";
  // A leader's clock can be a fifth of the lateness ahead before it can be told from the senders'
  // delay.
  return ackedMillis > endMillis + (isAwaited ? 0.8 * timing.latenessMillis : 0);
}

/**
 * Whether a counter falls between a sample and those that overtook it. Of 5, 1, 7 without the 1,
 * nobody can tell.
 */
function meetsReset({ atMillis, ackedMillis }: Input, series: readonly Input[]): boolean {
  const finite = series.filter(({ value }) => Number.isFinite(value));
  return finite.some((each, index) => {
    const isNear = atMillis <= each.atMillis && each.atMillis <= ackedMillis;
    return isNear && Number(each.value) < Number(finite[index - 1]?.value);
  });
}
