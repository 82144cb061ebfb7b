/** Finds the metrics whose series differ although no rule matches them, and the likely setting. */
import type { Allowance } from "@quorate/rule-tools";
import { refusalOf } from "../../series/range-queries.ts";
import {
  type Census,
  type Counts,
  isChanged,
  probesOf,
  selectorOfNames,
  type Servers,
} from "./census.ts";
import type { Subject } from "./subject.ts";

/** A metric that differs between the servers for another reason than the rules. */
export interface ServerDifference extends Counts {
  readonly metric: string;
  /** The setting that is likely the cause. */
  readonly setting: string;
}

/** The most missing metrics that are asked for their type. */
const probedMax = 20;

const gap =
  "even up is missing there, so a part of the range may not have arrived (see --from and --delay); or else write_relabel_configs, or --originals drop";

export async function serverDifferencesOf(
  servers: Servers,
  census: Census,
  subjects: readonly Subject[],
  range: Allowance,
): Promise<readonly ServerDifference[]> {
  const differences: ServerDifference[] = [];
  let probed = 0;
  const explained = new Set(
    subjects.flatMap(({ keepsSeries, metrics }) => (keepsSeries ? [] : [...metrics])),
  );
  // Hardly anybody drops `up`.
  const hasGap = census.get("up")?.aggregated === 0 && !explained.has("up");
  for (const [metric, counts] of census) {
    if (!isChanged(counts) || explained.has(metric)) continue;
    let setting = "write_relabel_configs, or a rule that is in force but not in the file";
    if (counts.aggregated > counts.raw) setting = "another sender writes to the aggregated side";
    else if (hasGap && counts.aggregated === 0) setting = gap;
    else if (
      !counts.isSpared &&
      probed++ < probedMax &&
      (await hasHistograms(metric, servers, range))
    )
      setting = "send_native_histograms, or the receiver does not take native histograms";
    differences.push({ metric, raw: counts.raw, aggregated: counts.aggregated, setting });
  }
  return differences;
}

/** Whether the raw side has a metric as a native histogram. */
export async function hasHistograms(
  metric: string,
  { raw }: Servers,
  range: Allowance,
): Promise<boolean> {
  const query = `count(histogram_count(${selectorOfNames([metric])}))`;
  const found = await raw.ask(query, probesOf(range)).catch(refusalOf);
  return typeof found !== "string" && found.length > 0;
}
