/**
 * What totals must be, from the raw counters alone. In each window a total rises by exactly the
 * increase of its input series, which are those that differ from it only in `instance`. The
 * manual's exceptions are:
 *
 * - A total begins at 0, and its first window may lack the increase up to the first sample of each
 *   input in it.
 * - It has no results while its rule is removed. When that returns, it begins anew, at 0 or at its
 *   last value. Each input counts from its first sample after that, even if it has missed the first
 *   windows.
 * - It may restart from 0 when shards move.
 * - The increase of an input that has missed scrapes counts with its next sample, or else lies
 *   within the gap, in a companion. A total and its companions are judged together. The total
 *   itself never leads its inputs.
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

type Points = readonly (readonly [atMillis: number, value: number])[];

/**
 * @param inputs - Counters that never reset.
 * @returns The faults, and the number of results compared.
 */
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
  let lows = [0];
  let high = 0;
  let lent = 0;
  const firstEnd = Math.ceil(firstMillis / windowMillis) * windowMillis;
  for (let end = firstEnd; end <= options.lastMillis; end += windowMillis) {
    const begin = end - windowMillis;
    const own = results.filter(([at]) => at > begin && at <= end);
    const aside = late.reduce((sum, [at, each]) => (at > begin && at <= end ? sum + each : sum), 0);
    const removal = withoutRule.find((each) => each.beginMillis <= begin && begin < each.endMillis);
    if (removal !== undefined) {
      if ((own.length > 0 || aside > 0) && begin >= removal.beginMillis + marginMillis)
        yield [end, "has a result, but no rule"];
      resultMillis = undefined;
      lows = [before];
      high = before;
      continue;
    }
    const rise = riseOf(inputs, { beginMillis: begin, endMillis: end }, resultMillis, options);
    lows.push((lows.at(-1) ?? 0) + rise.least);
    lows = lows.map((each) => each - aside);
    high += rise.most - aside;
    // What companions have of gaps that are still open is not missing from the total.
    lent = Math.min(rise.ahead, lent + aside);
    const mayRestart = resultMillis === undefined || movesMillis.includes(begin);
    // Just after the window's beginning, a total may say what it starts from.
    const start = own[0]?.[0] === begin + 1 ? own.shift()?.[1] : undefined;
    const [result, ...more] = own;
    if (result === undefined) {
      if (rise.newestMillis >= begin) yield [end, "has no result for this window"];
      continue;
    }
    const [at, value] = result;
    const low = Math.max(before, lows.at(-1 - Math.ceil(marginMillis / windowMillis)) ?? 0);
    const isRestart = mayRestart && isWithin(value + aside, rise.least, rise.most + lent);
    if (more.length > 0) yield [end, `has ${own.length} results for this window`];
    else if (at !== end) yield [at, "is not stamped with the end of its window"];
    else if (start !== undefined && start !== (isRestart ? 0 : before))
      yield [begin, `went from ${before} to ${start}`];
    else if (!isRestart && !isWithin(value, low, high + lent)) {
      const expected = low === high + lent ? low : `${low} to ${high + lent}`;
      yield [at, `went from ${before} to ${value}, expected ${expected}`];
    }
    [resultMillis, before] = result;
    if (isRestart) high = rise.most - aside;
    if (marginMillis > 0 && !isRestart) continue;
    // What companions have counted ahead is not owed again when the input returns.
    high = rise.ahead > 0 ? Math.min(value, high) : value;
    lows = [high];
  }
}

/** @param resultMillis - The time of the total's last result; undefined in its first window. */
function riseOf(
  inputs: readonly Points[],
  { beginMillis, endMillis }: Span,
  resultMillis: number | undefined,
  { scrapeMillis, withoutRule }: TotalsOptions,
) {
  // `ahead` is of the gaps that span the window's end. Companions may have their increase up to one
  // window later.
  const rise = { least: 0, most: 0, ahead: 0, newestMillis: -Infinity };
  for (const points of inputs) {
    for (const [index, [at, value]] of points.entries()) {
      if (at < beginMillis) continue;
      const [from, before] = points[index - 1] ?? [at, value];
      if (at >= endMillis) {
        if (from >= endMillis || at - from <= 1.5 * scrapeMillis) break;
        rise.ahead +=
          Math.min(1, (2 * endMillis - beginMillis - from) / (at - from)) * (value - before);
        break;
      }
      const mayLack =
        resultMillis === undefined
          ? from < beginMillis
          : withoutRule.some((each) => from < each.endMillis && each.endMillis <= at);
      if (!mayLack) rise.least += value - before;
      rise.most += value - before;
      rise.newestMillis = Math.max(rise.newestMillis, at);
    }
  }
  return rise;
}

/** A sum of fractions depends on its order, in the last bits. */
function isWithin(value: number, low: number, high: number): boolean {
  return value >= low * (1 - 1e-12) && value <= high * (1 + 1e-12);
}
