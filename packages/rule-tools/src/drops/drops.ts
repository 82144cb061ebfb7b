/**
 * Picks the suggested drops that a sender can make by itself: those of whole metrics. For each
 * other metric, it says what keeps it.
 *
 * Nobody reviews hundreds of names, so a selector without a metric's name and a query that was
 * logged once keep what they can select.
 */
import { compareUtf8 } from "@quorate/encoding";
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { isExempt } from "../expressions/policy.ts";
import { namesOf } from "../expressions/uses.ts";
import { mentions, wordsOf } from "../expressions/words.ts";
import type { Advice } from "../suggest/advice.ts";
import { healthMetric, prometheusMetric } from "../suggest/family-rule.ts";
import type { Reader } from "../suggest/readers.ts";
import { type Claim, costsOf, type Counted, type Keeper } from "./keepers.ts";
import { type DropInput, Listings, selectedBy } from "./listings.ts";

export type { Counted };

/** The metrics that no reader can need, and what keeps the others. */
export interface Drops {
  /** The metrics, ordered by name. */
  readonly metrics: readonly Counted[];
  /** The readers that keep metrics which no other reader names, the costliest first. */
  readonly keptFor: readonly Keeper[];
  /** The reasons why metrics stay that no reader keeps. */
  readonly keptOtherwise: readonly Counted[];
}

const aboutTargets = "they say whether targets and alerts work";

/** Lists the metrics that the advice drops, unless any reader can need one of their series. */
export function findDrops({ suggestions, leftAlone }: Advice, input: DropInput): Drops {
  const { table, readers } = input;
  const unread = new Set(
    suggestions
      .filter(({ seriesAfter }) => seriesAfter === 0)
      .filter(({ names }) => names.every((name) => readers.of(name).length === 0))
      .flatMap(({ names }) => names),
  );
  const claims = claimsOf(unread, input);
  const isDropped = (name: string): boolean => unread.has(name) && claims.get(name)?.length === 0;

  // The parts of a histogram or summary stay together.
  const families = new Map<string, readonly string[]>();
  for (const { names = [] } of [...suggestions, ...leftAlone])
    for (const name of names) if (!unread.has(name)) families.set(name, names);
  const reasons = new Map(
    leftAlone.flatMap(({ names = [], reason }) => names.map((name) => [name, reason] as const)),
  );
  const metrics: Counted[] = [];
  const kept = new Map<Counted, readonly Claim[]>();
  const otherwise = new Map<string, number>();
  for (const [name, { count }] of table.metrics) {
    const own = claims.get(name) ?? [];
    const isNamed = own.some(({ isByName }) => isByName);
    const family = isNamed ? [name] : (families.get(name) ?? [name]);
    const all = family.flatMap((member) => claims.get(member) ?? []);
    const reason = isNeverDropped(name) ? aboutTargets : (reasons.get(name) ?? "");
    if (isDropped(name)) metrics.push({ name, series: count });
    else if (all.length > 0 && !isNeverDropped(name)) kept.set({ name, series: count }, all);
    else if (!isNamed) otherwise.set(reason, (otherwise.get(reason) ?? 0) + count);
  }
  return {
    metrics: metrics.sort((one, other) => compareUtf8(one.name, other.name)),
    keptFor: costsOf(kept, readers),
    keptOtherwise: Array.from(otherwise, ([name, series]) => ({ name, series })),
  };
}

function isNeverDropped(name: string): boolean {
  return prometheusMetric.test(name) || healthMetric.test(name);
}

/** Finds, for each metric, the expressions that could give another result without it. */
function claimsOf(
  unread: ReadonlySet<string>,
  input: DropInput,
): ReadonlyMap<string, readonly Claim[]> {
  const { table, readers } = input;
  const counts = (expression: PlacedExpression): boolean => !isExempt(expression);
  const unparsed = readers.unparsed
    .filter(counts)
    .map((expression) => ({ expression, words: wordsOf(expression.text) }));
  const claimOf = ({ expression, use }: Reader): Claim => ({
    expression,
    isByName: namesOf(use) !== undefined,
  });
  const claims = new Map<string, Claim[]>();
  const listers = new Map<string, readonly Reader[]>();
  for (const [name, series] of table.metrics) {
    const waived = readers
      .waivedOf(name)
      .filter(({ expression }) => counts(expression))
      .filter(
        ({ use, waiver }) => waiver !== "nameless" || selectedBy(use, series, input).count > 0,
      );
    const lists = waived.filter((each) => Listings.onlyLists(each, input));
    listers.set(name, lists);
    claims.set(name, [
      ...[...readers.of(name), ...waived.filter((each) => !lists.includes(each))].map(claimOf),
      ...unparsed
        .filter(({ words }) => mentions(words, name))
        .map(({ expression, words }) => ({ expression, isByName: words.has(name) })),
    ]);
  }

  const isOpen = (name: string): boolean => unread.has(name) && claims.get(name)?.length === 0;
  const all = [...table.metrics.values()];
  const listings = new Listings(
    all.filter(({ name }) => !isOpen(name)),
    input,
  );
  // Of the metrics that have the same values, the smallest one stays.
  const open = all.filter(({ name }) => isOpen(name)).sort((one, other) => one.count - other.count);
  for (const series of open) {
    const needing = listers.get(series.name)?.filter((each) => listings.needs(each, series)) ?? [];
    claims.set(series.name, needing.map(claimOf));
    if (needing.length > 0) listings.keep(series);
  }
  return claims;
}
