/**
 * Joins a total of this release to what another release has sent for it. Both have had the same
 * samples. Ours has counted each increase at once; theirs may still owe a part, may have put a part
 * into companions, or may be ahead with a part of a gap that ends in a later window.
 */
import { increaseOfHistogram, type NativeHistogram } from "@quorate/samples";
import { addToTotal, sumOfActive } from "./histogram-total.ts";

/** The value of a total, or an increase. */
export type Total = number | NativeHistogram;

/** What receivers have got from another release. */
export interface SentTotal {
  /** The last result, and its timestamp. */
  readonly total: Total | undefined;
  readonly atMillis: number;
  /** The increase in its companions that the own total has, or will have, too. */
  readonly ceded: Total | undefined;
}

export function withCeded(sent: SentTotal | undefined, increase: Total): SentTotal {
  const { total, atMillis = 0, ceded } = sent ?? {};
  if (typeof increase === "number") return { total, atMillis, ceded: countOf(ceded) + increase };
  return { total, atMillis, ceded: sumOfActive([increase, ...histogramsOf(ceded)]) };
}

/** Whether the other release has sent more than the own total has counted. */
export function isAhead({ total, ceded }: SentTotal, own: Total | undefined): boolean {
  return countOf(total) + countOf(ceded) > countOf(own);
}

/**
 * The value to send for an own total: without the companions' part, and never below the last
 * result.
 */
export function shownNumber(own: number, sent: SentTotal | undefined): number {
  return sent === undefined ? own : Math.max(countOf(sent.total), own - countOf(sent.ceded));
}

/** The same for a native histogram. */
export function shownHistogram(own: NativeHistogram, sent: SentTotal | undefined): NativeHistogram {
  const [total] = histogramsOf(sent?.total);
  const all = histogramsOf(sent?.total, sent?.ceded).filter(({ count }) => count > 0);
  if (all.length === 0) return own;
  const owed = increaseOfHistogram(own, sumOfActive(all));
  if (total === undefined) return { ...owed, kind: "counter" };
  // The increase is the whole own total if that lacks something. Another schema shows a restart.
  const isOwing = owed.count < own.count && own.schema === total.schema;
  return isOwing ? addToTotal(total, owed) : total;
}

/** A number itself, or the observations of a histogram. */
export function countOf(value: Total | undefined): number {
  return typeof value === "object" ? value.count : (value ?? 0);
}

function histogramsOf(...values: readonly (Total | undefined)[]): NativeHistogram[] {
  return values.filter((value) => typeof value === "object");
}
