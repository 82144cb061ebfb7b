/**
 * Divides a large metric into parts, by the values of a label. A server holds a whole response in
 * memory, at about 3 KiB a series, so a single query for such a metric would endanger it.
 */
import { codeOf, toFields } from "@quorate/platform";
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
 *   ten largest metrics. Any other has less than a tenth of the server's series.
 */
export function largeMetricsOf(status: ReturnType<typeof toFields>): ReadonlyMap<string, number> {
  // Only VictoriaMetrics has this field. It streams its responses, and silently cuts a long list of
  // values, whose other series no part would have.
  if (status["totalSeries"] !== undefined) return new Map();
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
  let bytes = 0;
  for (const value of values) {
    const pattern = value.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
    const size = new URLSearchParams({ "": JSON.stringify(pattern) }).toString().length;
    const last = groups.at(-1);
    bytes += size;
    if (last !== undefined && last.length < valuesOfPart && bytes <= patternBytesMax)
      last.push(pattern);
    else {
      groups.push([pattern]);
      bytes = size;
    }
  }
  return [
    ...groups.map((group): Part => [{ label, operator: "=~", value: group.join("|") }]),
    [{ label, operator: "=", value: "" }],
  ];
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
