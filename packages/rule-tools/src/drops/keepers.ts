/**
 * Says what each reader costs: the series of the metrics that it keeps and no other reader names.
 * Two readers that both match all names so both show the whole cost.
 */
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { readerNameOf } from "../expressions/policy.ts";
import { placeOf, type Readers } from "../suggest/readers.ts";

/** A metric or a reason, with a number of series. */
export interface Counted {
  readonly name: string;
  readonly series: number;
}

/** An expression that keeps a metric. */
export interface Claim {
  readonly expression: PlacedExpression;
  /** Whether it spells out the metric's name. Otherwise it has a pattern, a variable or no name. */
  readonly isByName: boolean;
}

/** A dashboard, rule or logged query that keeps metrics which no other one names. */
export interface Keeper {
  /** The name by which it is set aside. */
  readonly name: string;
  /** The location of its costliest expression. */
  readonly place: string;
  /** The series of those metrics. */
  readonly series: number;
  /** The part of `series` that no other reader keeps. */
  readonly seriesAlone: number;
  /** Whether it spells out the names of all those metrics. */
  readonly isByName: boolean;
  /** The names of those metrics, the largest first. */
  readonly metrics: readonly string[];
}

/** One metric that a reader keeps. */
interface Share extends Counted, Claim {
  readonly isAlone: boolean;
}

/** Returns the costliest readers first. @param kept - The metrics that stay, with their claims. */
export function costsOf(
  kept: ReadonlyMap<Counted, readonly Claim[]>,
  readers: Readers,
): readonly Keeper[] {
  const shares = new Map<string, Share[]>();
  for (const [metric, claims] of kept) {
    const byReader = new Map<string, Claim>();
    for (const { expression: first, isByName } of claims)
      for (const expression of readers.copiesOf(first)) {
        const name = readerNameOf(expression);
        if (isByName || !byReader.has(name)) byReader.set(name, { expression, isByName });
      }
    const naming = [...byReader.values()].filter(({ isByName }) => isByName).length;
    for (const [name, claim] of byReader)
      if (naming === Number(claim.isByName))
        shares.getOrInsert(name, []).push({ ...metric, ...claim, isAlone: byReader.size === 1 });
  }
  return Array.from(shares, ([name, own]) => keeperOf(name, own)).sort(bySeries);
}

function keeperOf(name: string, shares: readonly Share[]): Keeper {
  const sum = (some: readonly Share[]): number => some.reduce((all, each) => all + each.series, 0);
  const [costliest] = Array.from(
    Map.groupBy(shares, ({ expression }) => expression),
    ([expression, own]) => ({ place: placeOf(expression), series: sum(own) }),
  ).sort(bySeries);
  return {
    name,
    place: costliest?.place ?? "",
    series: sum(shares),
    seriesAlone: sum(shares.filter(({ isAlone }) => isAlone)),
    isByName: shares.every(({ isByName }) => isByName),
    metrics: shares.toSorted(bySeries).map((each) => each.name),
  };
}

function bySeries(one: Pick<Counted, "series">, other: Pick<Counted, "series">): number {
  return other.series - one.series;
}
