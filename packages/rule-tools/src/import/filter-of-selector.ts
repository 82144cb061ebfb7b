/**
 * Turns selectors of Prometheus into filters of M3, which have no regular expressions:
 *
 * ```text
 * requests{code=~"5..", env!="dev", job=~"web|api"}     __name__:requests code:5?? env:!dev job:{web,api}
 * ```
 */
import type { Matcher } from "../expressions/selectors.ts";
import { globOfRegExp } from "./glob-of-regexp.ts";

/** A filter, or why there is none with the same meaning. */
export type FilterResult = { readonly filter: string } | { readonly problem: string };

/** @returns The filter that matches the same series, or which matcher has none. */
export function filterOfSelector(matchers: readonly Matcher[]): FilterResult {
  const parts = new Map<string, string>();
  for (const matcher of matchers) {
    const { label, operator, value = "" } = matcher;
    const text = `${label}${operator}"${value}"`;
    const pattern = patternOf(matcher);
    if (pattern === undefined) return { problem: `no filter can say ${text}` };
    // It holds for every series, also for those without the label.
    if (pattern === "") continue;
    if (parts.has(label)) return { problem: `a filter has each label once: ${text}` };
    parts.set(label, pattern);
  }
  return { filter: [...parts].map(([label, pattern]) => `${label}:${pattern}`).join(" ") };
}

/**
 * Makes one filter of selectors that differ in the value of a single label.
 *
 * @returns Undefined if they differ in more.
 */
export function mergeFilters(filters: readonly string[]): string | undefined {
  const [first = "", ...others] = [...new Set(filters)].map((filter) => filter.split(" "));
  if (first === "" || others.some(({ length }) => length !== first.length)) return undefined;
  const differing = first.flatMap((part, index) =>
    others.some((other) => other[index] !== part) ? [index] : [],
  );
  const [index, second] = differing;
  if (index === undefined) return first.join(" ");
  const [label = ""] = (first[index] ?? "").split(":");
  const values = [first, ...others].map((parts) => (parts[index] ?? "").split(":"));
  const areLiterals = values.every(
    ([name, value]) => name === label && /^[^*?[{!,}]+$/.test(value ?? ""),
  );
  if (second !== undefined || !areLiterals) return undefined;
  const merged = `${label}:{${values.map(([, value]) => value).join(",")}}`;
  return first.map((part, at) => (at === index ? merged : part)).join(" ");
}

/** @returns The pattern; empty if every value and none will do; undefined if there is none. */
function patternOf({ operator, value = "" }: Matcher): string | undefined {
  const isNegated = operator === "!=" || operator === "!~";
  const isPattern = operator === "=~" || operator === "!~";
  if (value === "") return isNegated ? "*" : undefined;
  if (isPattern && value === ".*") return isNegated ? undefined : "";
  const pattern = isPattern ? globOfRegExp(value) : /[*?[{\s:]|^!/.test(value) ? undefined : value;
  if (pattern === undefined) return undefined;
  return isNegated ? `!${pattern}` : pattern;
}
