/**
 * Divides a large metric into parts, by the values of a label. A server holds a whole response in
 * memory, at about 3 KiB a series, so a single query for such a metric would endanger it.
 */
import { codeOf, toFields } from "@quorate/platform";
import { literalPattern } from "@quorate/rule-tools";
import type { LabelMatcher } from "@quorate/rules";
import { listOf } from "./prometheus-forms.ts";

/** The matchers that select a part of a metric; none for the whole. */
export type Part = readonly Pick<LabelMatcher, "label" | "operator" | "value">[];

/** Lists strings at a path below `/api/v1`, for the series of one metric. */
export type List = (path: string) => Promise<readonly string[]>;

const seriesOfPart = 5_000;
/** Proxies commonly refuse a URL of more than 8 KiB. */
const patternBytesMax = 3_000;

/**
 * The number of series of each metric that is too large for one query.
 *
 * @param status - The data of `status/tsdb`, which the server takes from its index. It names the
 *   ten largest metrics by default. Any other has less than a tenth of the server's series.
 */
export function largeMetricsOf(status: ReturnType<typeof toFields>): ReadonlyMap<string, number> {
  const counts = listOf(status["seriesCountByMetricName"])
    .map(toFields)
    .map(({ name, value }) => [String(name), Number(value)] as const);
  return new Map(counts.filter(([, count]) => count > seriesOfPart));
}

/**
 * Parts that together have each series of a metric once. If the server does not list labels, the
 * only part is the whole.
 *
 * @param count - The metric's number of series.
 */
export async function partsOf(count: number, list: List): Promise<readonly Part[]> {
  const { label, values } = await finestLabelOf(list).catch((error: unknown) => {
    if (codeOf(error) !== "bad-response") throw error;
    return { label: "", values: [] };
  });
  if (values.length < 2) return [[]];
  const valuesOfPart = Math.ceil((values.length * seriesOfPart) / count);
  const groups: string[][] = [];
  const used = { bytes: 0, values: 0 };
  for (const { pattern, matchCount } of patternsOf([...new Set(values)], valuesOfPart)) {
    const bytes = new URLSearchParams({ "": JSON.stringify(pattern) }).toString().length;
    const last = groups.at(-1);
    used.bytes += bytes;
    used.values += matchCount;
    if (last !== undefined && used.values <= valuesOfPart && used.bytes <= patternBytesMax)
      last.push(pattern);
    else {
      groups.push([pattern]);
      used.bytes = bytes;
      used.values = matchCount;
    }
  }
  return [
    ...groups.map((group): Part => [{ label, operator: "=~", value: group.join("|") }]),
    [{ label, operator: "=", value: "" }],
  ];
}

/**
 * Patterns that together match each of some values once. One pattern stands for all values that
 * begin alike, since a URL has room for only a few dozen paths with ids.
 *
 * @param matchCountMax - The most values for one pattern.
 */
function* patternsOf(
  all: readonly string[],
  matchCountMax: number,
): Generator<{ readonly pattern: string; readonly matchCount: number }> {
  const pending = [...byLongerPrefix(all, "")];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const [prefix, values] = next;
    const [first = ""] = values;
    if (values.length === 1) yield { pattern: literalPattern(first), matchCount: 1 };
    else if (values.length <= matchCountMax)
      yield { pattern: `${literalPattern(prefix)}(?s:.*)`, matchCount: values.length };
    else for (const branch of byLongerPrefix(values, prefix)) pending.push(branch);
  }
}

/** Groups distinct values by their prefix and one more character. The prefix itself stays alone. */
function byLongerPrefix(values: readonly string[], prefix: string): ReadonlyMap<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const value of values) {
    const [character = ""] = value.slice(prefix.length);
    const longer = prefix + character;
    const group = groups.get(longer);
    if (group === undefined) groups.set(longer, [value]);
    else group.push(value);
  }
  return groups;
}

interface LabelValues {
  readonly label: string;
  readonly values: readonly string[];
}

/** The label with the most values, which divides the series most evenly. */
async function finestLabelOf(list: List): Promise<LabelValues> {
  let finest: LabelValues = { label: "", values: [] };
  for (const label of await list("labels")) {
    // Servers differ in how a path spells other names.
    if (label === "__name__" || !/^\w+$/.test(label)) continue;
    const values = (await list(`label/${label}/values`)).filter((value) => value !== "");
    if (values.length > finest.values.length) finest = { label, values };
  }
  return finest;
}
