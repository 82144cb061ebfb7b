/**
 * What totals must be, from the raw counters alone. In each window a total rises by exactly the increase of its
 * input series, which are those that differ from it only in `instance`. The manual's exceptions are:
 *
 * - A total begins at 0, and its first window may lack the increase up to the first sample of each input in it.
 * - It has no results while its rule is removed. When that returns, it begins anew, at 0 or at its last value.
 *   Each input counts from its first sample after that, even if it has missed the first windows.
 * - It may restart from 0 when shards move.
 * - An input that has missed scrapes adds at least the share of its increase since the total's last result. The
 *   rest follows within the length of the gap, unless that is over five minutes.
 * - That increase may instead lie within the gap, in the total or in a companion, which counts as part of it.
 *   Otherwise a total never leads its inputs.
 */
import type { Matrix } from "../prometheus.ts";
import type { Fault, Span } from "./verdicts.ts";

export interface TotalsOptions {
  readonly windowMillis: number;
  readonly scrapeMillis: number;
  /** Totals are judged from their first result, which must not come later than this. */
  readonly firstMillis: number;
  readonly lastMillis: number;
  /** How far a total may trail its inputs on a machine that stalls. With 0, it must be exact. */
  readonly marginMillis: number;
  /** The cut-overs of shards. */
  readonly movesMillis: readonly number[];
  /** The spans from the cut-over of each removal of the rule to that of its return. */
  readonly withoutRule: readonly Span[];
}

const spreadMillisMax = 300_000;

type Points = readonly (readonly [atMillis: number, value: number])[];

/** @param inputs - Counters that never reset. @returns The faults, and the number of results compared. */
export function judgeTotals(inputs: Matrix, totals: Matrix, options: TotalsOptions) {
  const groups = new Map<string, Points[]>([...totals.keys()].map((each) => [totalOf(each), []]));
  const companions = [...totals].filter(([labels]) => labels !== totalOf(labels));
  for (const [labels, values] of inputs) {
    const own = labels.replace(/,instance="[^"]*"/, "");
    groups.set(own, [...(groups.get(own) ?? []), [...values]]);
  }
  let count = 0;
  const faults = [...groups].flatMap(([labels, own]): Fault[] => {
    const results = [...(totals.get(labels) ?? [])].filter(([at]) => at <= options.lastMillis);
    count += results.length;
    const late = companions.flatMap(([each, values]) =>
      totalOf(each) === labels ? increasesOf([...values]) : [],
    );
    return [...faultsOf(own, results, late, options)].map(([atMillis, says]) => {
      return { atMillis, says: `the total {${labels}} ${says}` };
    });
  });
  if (count === 0) faults.push({ atMillis: options.lastMillis, says: "no total has arrived" });
  return { faults, count };
}

function totalOf(labels: string): string {
  return labels.replace(/,instance="quorate-late-\d"/, "");
}

/** What each sample of a companion adds for `rate()`. */
function increasesOf(points: Points): Points {
  return points.map(([at, value], index) => {
    const before = points[index - 1]?.[1] ?? value;
    return [at, value < before ? value : value - before];
  });
}

/** @param late - The increases of the total's companions. */
function* faultsOf(
  inputs: readonly Points[],
  results: Points,
  late: Points,
  options: TotalsOptions,
): Generator<readonly [atMillis: number, says: string]> {
  const { windowMillis, marginMillis, movesMillis, withoutRule } = options;
  const firstMillis = Math.min(options.firstMillis, results[0]?.[0] ?? Infinity);
  // The last result's value, and its time unless the total begins anew.
  let before = 0;
  let resultMillis: number | undefined;
  // The bounds of the total after each window since it was last known to be right.
  let [lows, high] = [[0], 0];
  // The least value once the increases of all gaps have been added, and the time by which they must be.
  let [settled, dueMillis] = [0, -Infinity];
  const firstEnd = Math.ceil(firstMillis / windowMillis) * windowMillis;
  for (let end = firstEnd; end <= options.lastMillis; end += windowMillis) {
    const begin = end - windowMillis;
    const own = results.filter(([at]) => at > begin && at <= end);
    const aside = late.reduce((sum, [at, each]) => (at > begin && at <= end ? sum + each : sum), 0);
    const removal = withoutRule.find((each) => each.beginMillis <= begin && begin < each.endMillis);
    if (removal !== undefined) {
      if ((own.length > 0 || aside > 0) && begin >= removal.beginMillis + marginMillis)
        yield [end, "has a result, but no rule"];
      [resultMillis, lows, high, settled] = [undefined, [before], before, before];
      continue;
    }
    const rise = riseOf(inputs, { beginMillis: begin, endMillis: end }, resultMillis, options);
    lows.push((lows.at(-1) ?? 0) + rise.least);
    lows = lows.map((each) => each - aside);
    high += rise.most - aside;
    settled += rise.settled - aside;
    dueMillis = Math.max(dueMillis, rise.dueMillis);
    const mayRestart = resultMillis === undefined || movesMillis.includes(begin);
    // Just after the window's beginning, a total may say what it starts from.
    const start = own[0]?.[0] === begin + 1 ? own.shift()?.[1] : undefined;
    // A hole is filled from the end of the window in which the samples broke off.
    const [broken, filled] = own;
    if (
      rise.isInGap &&
      broken &&
      filled?.[0] === end &&
      isWithin(broken[1], start ?? (mayRestart ? 0 : before), filled[1])
    )
      own.shift();
    const [result, ...more] = own;
    if (result === undefined) {
      if (rise.newestMillis >= begin) yield [end, "has no result for this window"];
      continue;
    }
    const [at, value] = result;
    const isSpreading = begin < dueMillis;
    const low = Math.max(
      before,
      lows.at(-1 - Math.ceil(marginMillis / windowMillis)) ?? 0,
      marginMillis === 0 && !isSpreading ? settled : 0,
    );
    const isRestart = mayRestart && isWithin(value + aside, rise.least, rise.most + rise.ahead);
    if (more.length > 0) yield [end, `has ${own.length} results for this window`];
    else if (at + marginMillis <= rise.newestMillis) yield [at, "is stamped before its inputs"];
    else if (start !== undefined && start !== (isRestart ? 0 : before))
      yield [begin, `went from ${before} to ${start}`];
    else if (!isRestart && !isWithin(value, low, high + rise.ahead)) {
      const expected = low === high + rise.ahead ? low : `${low} to ${high + rise.ahead}`;
      yield [at, `went from ${before} to ${value}, expected ${expected}`];
    }
    [resultMillis, before] = result;
    if (isRestart) high = rise.most - aside;
    // What a total has counted ahead is not owed again when the input returns.
    const counted = rise.ahead > 0 ? Math.min(value, high) : value;
    if (marginMillis === 0 || isRestart) lows = [counted];
    // A total that has restarted may still get the rest of a gap in its first window.
    if (isRestart) [high, settled] = [isSpreading ? high : counted, counted];
    else if (marginMillis === 0 && !isSpreading) [high, settled] = [counted, counted];
  }
}

/** @param resultMillis - The time of the total's last result; undefined in its first window. */
function riseOf(
  inputs: readonly Points[],
  { beginMillis, endMillis }: Span,
  resultMillis: number | undefined,
  { scrapeMillis, withoutRule }: TotalsOptions,
) {
  const rise = { least: 0, settled: 0, most: 0, newestMillis: -Infinity, dueMillis: -Infinity };
  // The gaps that span the window's end. Their increase up to one window later may be counted already.
  const open = { isInGap: false, ahead: 0 };
  for (const points of inputs) {
    for (const [index, [at, value]] of points.entries()) {
      if (at < beginMillis) continue;
      const [from, before] = points[index - 1] ?? [at, value];
      if (at >= endMillis) {
        if (from >= endMillis || at - from <= 1.5 * scrapeMillis) break;
        open.isInGap = true;
        open.ahead +=
          Math.min(1, (2 * endMillis - beginMillis - from) / (at - from)) * (value - before);
        break;
      }
      let share = 1;
      if (resultMillis === undefined) share = from < beginMillis ? 0 : 1;
      else if (withoutRule.some((each) => from < each.endMillis && each.endMillis <= at)) share = 0;
      else if (at - from > 1.5 * scrapeMillis) {
        share = Math.min(1, (at - resultMillis) / (at - from));
        if (at - from <= spreadMillisMax) rise.settled += (1 - share) * (value - before);
        rise.dueMillis = Math.max(rise.dueMillis, endMillis + (at - from));
      }
      rise.settled += share * (value - before);
      rise.least += share * (value - before);
      rise.most += value - before;
      rise.newestMillis = Math.max(rise.newestMillis, at);
    }
  }
  return { ...rise, ...open };
}

/** A sum of fractions depends on its order, in the last bits. */
function isWithin(value: number, low: number, high: number): boolean {
  return value >= low * (1 - 1e-12) && value <= high * (1 + 1e-12);
}
