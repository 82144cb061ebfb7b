/** Judges pass-through samples (R10), and the budget that some of them have (R11). */
import type { Coverage } from "../coverage.ts";
import { isOriginal, type ReceiverHistory, seriesOf } from "../history/aggregator-history.ts";
import type { AggregatorHistory } from "./aggregator-checker.ts";
import type { Series } from "./aggregator-inputs.ts";
import { check } from "./check-failure.ts";

/** A budget that the series of one job exceed. None of them ends. */
export interface Budget {
  readonly job: string;
  /**
   * A job whose live series stay within a share of its own, while many more end. It must lose
   * nothing.
   */
  readonly rollingJob?: string;
  readonly share: number;
  /** How many shard sets there have been. */
  readonly shardSets: number;
  /** The times at which shards have moved. @default none */
  readonly cutoversMillis?: readonly number[];
  /**
   * The cut-overs before which the store failed, so that the new owner could not find the former
   * one.
   * @default none
   */
  readonly unpreparedMillis?: ReadonlySet<number>;
}

export interface OriginalsHistory extends Omit<AggregatorHistory, "results"> {
  readonly passesOriginals: boolean;
  readonly budget: Budget | undefined;
}

/**
 * The most requests that a leader can have had under way, and that the next one may therefore
 * repeat.
 */
const underWayMax = 4;
/** The interval at which the next owner of a shard copies the admitted series. */
const copyMillis = 10_000;

/** @throws CheckFailure with the promise that is broken. */
export function checkOriginals(history: OriginalsHistory, coverage: Coverage): void {
  const { inputs, receiver, timing, passesOriginals, budget } = history;
  const arrived = checkArrivals(passesOriginals ? inputs : new Map(), receiver);
  if (!passesOriginals) return;
  let offered = 0;
  let admitted = 0;
  for (const [name, series] of inputs) {
    const times = arrived.get(name) ?? new Set();
    const owed = series.filter(
      (each) => each.ackedMillis < Infinity && each.atMillis < timing.lastEndMillis,
    );
    const isLimited = budget !== undefined && series[0]?.labels["job"] === budget.job;
    const isRolling =
      budget?.rollingJob !== undefined && series[0]?.labels["job"] === budget.rollingJob;
    if (isLimited) {
      offered = offered + Math.min(1, owed.length);
      admitted = admitted + Math.min(1, times.size);
    }
    // A series that a budget has admitted goes on.
    const fromMillis = isLimited ? Math.min(...times) : -Infinity;
    const admittedMillis = series.find((each) => each.atMillis === fromMillis)?.ackedMillis ?? 0;
    const isUncopied = (millis: number) =>
      fromMillis < millis &&
      (millis < admittedMillis + copyMillis || budget?.unpreparedMillis?.has(millis) === true);
    const untilMillis = Math.min(
      ...((isLimited && budget.cutoversMillis) || []).filter(isUncopied),
    );
    for (const { atMillis, value, isLate, isLeftOut } of owed) {
      if (atMillis < fromMillis) continue;
      if (atMillis >= untilMillis && !times.has(atMillis)) continue;
      // A receiver rejects a sample that comes after a newer one.
      const isStored = receiver.stored.get(name)?.has(atMillis) === true;
      check(
        isStored || (times.has(atMillis) && (isLate || isLeftOut)),
        isLimited || isRolling ? "R11" : "R10",
        () => {
          const fate = times.has(atMillis) ? "arrives out of order" : "never arrives";
          return `${value} for "${name}" at ${atMillis} was acknowledged, and ${fate}`;
        },
      );
      coverage.checked("R10");
    }
  }
  if (budget === undefined) return;
  const { share, shardSets } = budget;
  // The manual's "How far receivers can exceed a budget".
  const excess = shardSets > 1 ? 5 * Math.sqrt((shardSets - 1) * share) + 30 * shardSets : 0;
  const lower = Math.min(offered, share);
  const upper = Math.floor(share + excess);
  check(lower <= admitted && admitted <= upper, "R11", () => {
    return `a budget of ${share} admits ${admitted} of ${offered} series, expected ${lower} to ${upper}`;
  });
  coverage.checked("R11");
  coverage.sometimes("aggregator: a budget rejected series", admitted < offered);
}

/**
 * No sample is invented, and no replica goes through old ones before new ones.
 * @returns The times of each series
 */
function checkArrivals(
  inputs: ReadonlyMap<string, Series>,
  { arrivals }: ReceiverHistory,
): ReadonlyMap<string, ReadonlySet<number>> {
  const arrived = new Map<string, Set<number>>();
  /**
   * The different requests with nothing new that each replica has sent since its last one with
   * something new.
   */
  const repeated = new Map<string, Set<string>>();
  for (const { sender, samples, atMillis: arrivedMillis } of arrivals) {
    const originals = samples.filter(isOriginal);
    let hasNews = false;
    for (const sample of originals) {
      const name = seriesOf(sample);
      const { atMillis, value } = sample;
      const given = inputs.get(name)?.find((each) => each.atMillis === atMillis);
      check(Object.is(given?.value, value), "R10", () => {
        return `${sender} passes on ${value} for "${name}" at ${atMillis}, expected ${given?.value ?? "nothing"}`;
      });
      const times = arrived.get(name) ?? new Set();
      hasNews ||= !times.has(atMillis);
      arrived.set(name, times.add(atMillis));
    }
    if (hasNews) repeated.delete(sender);
    if (hasNews || originals.length === 0) continue;
    const requests = repeated.get(sender) ?? new Set();
    repeated.set(
      sender,
      requests.add(originals.map((each) => seriesOf(each) + each.atMillis).join()),
    );
    const isWaiting = ([name, series]: readonly [string, Series]): boolean =>
      arrived.has(name) &&
      series.some(
        (each) =>
          each.ackedMillis < arrivedMillis && arrived.get(name)?.has(each.atMillis) !== true,
      );
    check(requests.size <= underWayMax || ![...inputs].some(isWaiting), "R10", () => {
      return `${sender} sends ${requests.size} requests in a row with only old samples until ${arrivedMillis}, while new ones wait`;
    });
  }
  return arrived;
}
