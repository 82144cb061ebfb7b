/**
 * Turns a reader's expression into queries. It works on the text, so it also serves what we cannot
 * parse.
 */
import type { PlacedExpression } from "../expressions/find-expressions.ts";
import { durationOf, type Timing } from "../expressions/uses.ts";
import * as variables from "../expressions/variables.ts";
import { withoutStrings } from "../expressions/words.ts";

const quoted = String.raw`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\x60[^\x60]*\x60`;
const comments = new RegExp(`(${quoted})|#.*`, "g");
const matchers = new RegExp(String.raw`(\b\w+|${quoted})(?:\s*(=~?|![=~])\s*(${quoted}))?`, "g");
const selectors = new RegExp(
  String.raw`${quoted}|(?<![\w:])([\w:]*\s*\{(?:${quoted}|[^{}"'\x60])*\})`,
  "g",
);
const tokens = new RegExp(String.raw`${quoted}|[\d.]+e[+-]\d+|[\w.]+|[^\s,{}]`, "g");
const openSubqueries = new RegExp(String.raw`${quoted}|(:\s*\])`, "g");
const dashboardRangeMillis = 300_000;

/**
 * Fills in Grafana's variables, except those of matchers: see {@link withChoices}. An outermost
 * `topk` gets all its candidates, since noise decides among those that are close.
 *
 * @param subqueryStep - The step of a subquery that names none. Each server would take its own.
 * @returns Undefined if a variable remains whose value only Grafana knows.
 */
export function queryOf(
  text: string,
  stepMillis: number,
  timing: Timing = {},
  subqueryStep: string = "",
): string | undefined {
  const { rateInterval, dashboardRange, unknown } = variables.variableDurations;
  const rate = 4 * (timing.minIntervalMillis ?? stepMillis);
  const interval = Math.max(rate, timing.panelIntervalMillis ?? 0);
  const range = timing.rangeMillis ?? dashboardRangeMillis;
  const numbers = new Map([
    ["__rate_interval_ms", rate],
    ["__interval_ms", interval],
    ["__range_ms", range],
    ["__range_s", range / 1_000],
  ]);
  const plain = text.replace(comments, "$1").trim();
  const query = variables
    .replaceVariables(variables.substituteVariables(plain, (name) => numbers.get(name)?.toString()))
    .replace(openSubqueries, (text, end?: string) => (end ? `:${subqueryStep}]` : text))
    .replaceAll(rateInterval, `${Math.ceil(rate / 1_000)}s`)
    .replaceAll(unknown, `${Math.ceil(interval / 1_000)}s`)
    .replaceAll(dashboardRange, `${Math.ceil(range / 1_000)}s`)
    .replace(
      /^((?:sort(?:_desc)?\s*\(\s*)?(?:topk|bottomk)\s*\()\s*\w+\s*,/,
      (_, head: string) => `${head}100000,`,
    );
  const rest = query.replaceAll(`${variables.variableName}="$_"`, "");
  const isOpen = rest.includes(variables.variableName) || rest.includes(variables.numberName);
  return isOpen ? undefined : query;
}

/** Gives each matcher with a variable the value that `choose` returns for it, or else "All". */
export function withChoices(
  query: string,
  choose?: (matcher: string, label: string, operator: string) => string | undefined,
): string {
  return query.replace(matchers, (whole, label: string, operator?: string, text?: string) => {
    if (text === undefined || !variables.hasVariable(text)) return whole;
    if (operator?.startsWith("!")) return `${label}=~".*"`;
    const value = choose?.(whole, label.replace(/^\W|\W$/g, ""), operator ?? "");
    if (value !== undefined) return `${label}=${JSON.stringify(value)}`;
    if (operator === "=~") return `${label}=~${variables.withWildcards(text)}`;
    return `${label}=~"${variables.patternOfName(text.slice(1, -1))}"`;
  });
}

/** The selectors of a query that have variables. */
export function openSelectorsOf(query: string): readonly string[] {
  const all = Array.from(query.matchAll(selectors), ([, selector = ""]) => selector);
  return [...new Set(all.filter(variables.hasVariable))];
}

/** Splits `LEFT > NUMBER`; undefined for any other form. */
export function comparisonOf(
  query: string,
): { readonly left: string; readonly operator: string; readonly value: number } | undefined {
  const [, left = "", operator = "", number] =
    /^(.*)([<>]=?|[=!]=)\s*([\d.e+-]+)$/s.exec(query) ?? [];
  let depth = 0;
  for (const [token] of withoutStrings(left).matchAll(/[()]|\b(?:and|or|unless)\b/gi)) {
    if (depth === 0 && token !== "(") return undefined;
    depth += Number(token === "(") - Number(token === ")");
  }
  const value = Number(number);
  return Number.isNaN(value) ? undefined : { left: left.trim(), operator, value };
}

/** Whether a query filters by a comparison anywhere. */
export function hasComparison(query: string): boolean {
  return /[<>]|[=!]=(?!\s*")/.test(withoutStrings(query));
}

/** How far a query looks back, in milliseconds: its longest range, subquery and offset together. */
export function lookbackOf(query: string): number {
  const longest = (pattern: RegExp): number =>
    Array.from(withoutStrings(query).matchAll(pattern), ([, text = ""]) => durationOf(text)).reduce(
      (most: number, each) => Math.max(most, Number(each) || 0),
      0,
    );
  return longest(/\[\s*(\w+)\s*\]/g) + longest(/\[\s*(\w+)\s*:/g) + longest(/\boffset\s+(\w+)/gi);
}

/**
 * Equal for a rule in a file and as Prometheus prints it, which moves `by`, sorts matchers and
 * respells literals.
 */
export function ruleKeyOf({ text, rule, timing, setAside = false }: PlacedExpression): string {
  const spell = (token: string): unknown =>
    /^[\d.]/.test(token) ? Number(token) || durationOf(token) : token.replace(/^['`]|['`]$/g, '"');
  const spelled = (part: string): string => part.match(tokens)?.map(spell).join(" ") ?? "";
  const moved: string[] = [];
  const move = (part: string): string => (moved.push(spelled(part)), " ");
  const rest = text
    .replace(comments, "$1")
    .replace(matchers, (whole, _, operator?: string) => (operator ? move(whole) : whole))
    .replace(/\b(?:by|without)\s*\([^()]*\)/g, move)
    .replace(/\(\s*\)/g, " ");
  return JSON.stringify([
    rule?.name,
    timing?.pendingMillis ?? 0,
    setAside,
    spelled(rest),
    moved.sort(),
  ]);
}
