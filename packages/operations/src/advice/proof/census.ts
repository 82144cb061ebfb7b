/** Counts the series of each metric on both servers, to find what has changed and what is large. */
import {
  type Allowance,
  literalPattern,
  type PlacedExpression,
  type Sides,
  storedNamesOf,
} from "@quorate/rule-tools";
import type { RangeQueries } from "../../series/range-queries.ts";
import { readersOf } from "./readers.ts";

/** The two servers that are compared. */
export type Servers = Readonly<Record<keyof Sides, RangeQueries>>;

/** The number of a metric's series on each server, at the last time at which these differ. */
export type Counts = Readonly<Record<keyof Sides, number>>;

/** The counts of each metric that either server has. */
export type Census = ReadonlyMap<string, Counts & Remarks>;

interface Remarks {
  /** The name under which the aggregated side has one series for each, if that is another. */
  readonly storedAs?: string;
  /**
   * Whether the aggregated side was not queried for it, because no reader has it and a server
   * counts queries. Its count there is supposed.
   */
  readonly isSpared?: boolean;
}

/** One query counts several metrics, up to this length of their names and this many series. */
const batchMax = { characters: 1_500, series: 50_000 };
/** Assumed for a metric if the server does not say how large its metrics are. */
const assumedSeries = 2_500;

/**
 * Three times of a range that leave out the delay at its ends. A query costs little more for three
 * than for one, and they also show series that did not last.
 */
export function probesOf(range: Allowance): Allowance {
  const { startMillis, endMillis, stepMillis, delayMillis } = range;
  const lastMillis = endMillis - Math.ceil(delayMillis / stepMillis) * stepMillis;
  const steps = Math.max(0, Math.floor((lastMillis - startMillis - delayMillis) / stepMillis / 2));
  const apartMillis = steps * stepMillis;
  return {
    ...range,
    startMillis: lastMillis - 2 * apartMillis,
    endMillis: lastMillis,
    // For a single time, VictoriaMetrics looks back only as far as the step. Every living series
    // has a sample within the delay.
    stepMillis: apartMillis || Math.max(stepMillis, delayMillis),
  };
}

/**
 * @param thinnedMillis - The interval of the thinning rule; 0 if none is known.
 * @throws {@link OperationError} if a server fails.
 */
export async function takeCensus(
  servers: Servers,
  expressions: readonly PlacedExpression[],
  range: Allowance,
  thinnedMillis: number,
): Promise<Census> {
  const probes = probesOf(range);
  const sent = new Set(await servers.raw.metricNames(probes));
  const stored = new Set(await servers.aggregated.metricNames(probes));
  const isRawCounted = await servers.raw.countsQueries();
  const isCounted = isRawCounted || (await servers.aggregated.countsQueries());
  const spared = isCounted ? unreadOf(sent, stored, expressions) : new Set<string>();
  const indexed = isRawCounted ? sent.intersection(spared) : new Set<string>();
  const [raw, aggregated] = await Promise.all([
    countSeries(servers.raw, [...sent.difference(indexed)], probes),
    countSeries(servers.aggregated, [...stored.difference(spared)], probes),
  ]);
  for (const batch of batchesOf([...indexed], new Map()))
    for (const [name, count] of await servers.raw.indexedSeries(
      selectorOfNames(batch),
      probes.endMillis,
    ))
      raw.set(name, new Map([[probes.endMillis, count]]));
  const stopped = await stoppedOf(servers, [...aggregated.keys()], range, thinnedMillis);
  const census = new Map<string, Counts & Remarks>();
  for (const name of new Set([...raw.keys(), ...aggregated.keys()])) {
    const all: Counts[] = [];
    for (let at = probes.startMillis; at <= probes.endMillis; at += probes.stepMillis)
      all.push({
        raw: raw.get(name)?.get(at) ?? 0,
        aggregated: stopped.has(name) ? 0 : (aggregated.get(name)?.get(at) ?? 0),
      });
    const counts = all.findLast(isChanged) ?? all.findLast((each) => each.raw > 0);
    if (counts === undefined) continue;
    const parts = storedNamesOf(name).filter((part) => !sent.has(part) && stored.has(part));
    // A histogram whose parts are read under the store's names is counted by those.
    const isSpared = spared.has(name) && parts.every((part) => spared.has(part));
    const isListed = stored.has(name) || parts.length > 0;
    census.set(
      name,
      isSpared ? { ...counts, aggregated: isListed ? counts.raw : 0, isSpared } : counts,
    );
  }
  return census;
}

/** The metrics that no reader has. `up` is needed anyway, and so is the count of a read histogram. */
function unreadOf(
  sent: ReadonlySet<string>,
  stored: ReadonlySet<string>,
  expressions: readonly PlacedExpression[],
): ReadonlySet<string> {
  const names = sent.union(stored);
  const read = new Set(readersOf(expressions, [...names]).flatMap(({ metrics }) => [...metrics]));
  const counts = [...sent]
    .filter((name) => storedNamesOf(name).some((part) => read.has(part) && !sent.has(part)))
    .map((name) => `${name}_count`);
  return names.difference(new Set(["up", ...read, ...counts]));
}

export function isChanged(counts: Counts | undefined): boolean {
  return counts !== undefined && counts.raw !== counts.aggregated;
}

/** The counts of some metrics together. */
export function sumOf(census: Census, names: Iterable<string>): Counts {
  const sum = { raw: 0, aggregated: 0 };
  for (const name of names) {
    sum.raw += census.get(name)?.raw ?? 0;
    sum.aggregated += census.get(name)?.aggregated ?? 0;
  }
  return sum;
}

/** @returns For each metric, the number of its series by time. */
async function countSeries(
  server: RangeQueries,
  names: readonly string[],
  probes: Allowance,
): Promise<Map<string, ReadonlyMap<number, number>>> {
  const counts = new Map<string, ReadonlyMap<number, number>>();
  for (const batch of batchesOf(names, await server.largestMetrics())) {
    const query = `count by (__name__) (${selectorOfNames(batch)})`;
    for (const { labels, points } of await server.ask(query, probes))
      counts.set(labels["__name__"] ?? "", new Map(points));
  }
  return counts;
}

/**
 * Finds the metrics whose latest samples have not reached the aggregated side within the delay.
 * A sender that begins to drop a metric sends no stale markers, so queries show it for minutes
 * more.
 */
async function stoppedOf(
  servers: Servers,
  names: readonly string[],
  range: Allowance,
  thinnedMillis: number,
): Promise<ReadonlySet<string>> {
  const { endMillis, delayMillis } = range;
  const silenceMillis = delayMillis + Math.max(delayMillis, thinnedMillis);
  const silentOf = async (some: readonly string[]): Promise<readonly string[]> => {
    const arriving = await sampledOf(servers.aggregated, some, range, endMillis, silenceMillis);
    return some.filter((name) => !arriving.has(name));
  };
  // VictoriaMetrics shows nothing at all for the last 30 seconds, and those may pass between two
  // queries. So silence counts only in a query that is sent after some metric has shown.
  const suspects = await silentOf(names);
  if (suspects.length === names.length) return new Set();
  const silent = await silentOf(suspects);
  return await sampledOf(servers.raw, silent, range, endMillis - delayMillis, delayMillis);
}

/** Finds those of some metrics that have a sample in a window before a time. */
async function sampledOf(
  server: RangeQueries,
  names: readonly string[],
  range: Allowance,
  atMillis: number,
  windowMillis: number,
): Promise<ReadonlySet<string>> {
  const sampled = new Set<string>();
  if (names.length === 0 || windowMillis === 0) return sampled;
  const instant = { ...range, startMillis: atMillis, endMillis: atMillis };
  for (const batch of batchesOf(names, await server.largestMetrics())) {
    const query = `count by (__name__) (last_over_time(${selectorOfNames(batch)}[${windowMillis}ms]))`;
    for (const { labels } of await server.ask(query, instant))
      sampled.add(labels["__name__"] ?? "");
  }
  return sampled;
}

/** A selector for all series of some metrics. */
export function selectorOfNames(names: Iterable<string>): string {
  const escaped = [...names].map(literalPattern);
  return `{__name__=~${JSON.stringify(escaped.join("|"))}}`;
}

/**
 * @param largest - The sizes of the server's largest metrics. No other one is larger than these.
 */
function* batchesOf(
  names: readonly string[],
  largest: ReadonlyMap<string, number>,
): Generator<readonly string[]> {
  const otherSeries = largest.size > 0 ? Math.min(...largest.values()) : assumedSeries;
  let batch = { names: new Array<string>(), characters: 0, series: 0 };
  for (const name of names) {
    const series = largest.get(name) ?? otherSeries;
    const isFull =
      batch.characters + name.length > batchMax.characters ||
      batch.series + series > batchMax.series;
    if (isFull && batch.names.length > 0) {
      yield batch.names;
      batch = { names: [], characters: 0, series: 0 };
    }
    batch.names.push(name);
    batch.characters += name.length + 1;
    batch.series += series;
  }
  if (batch.names.length > 0) yield batch.names;
}
