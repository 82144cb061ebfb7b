import {
  counted,
  dryRun as predictChange,
  readStoredRules,
  receiverSight,
} from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { printDryRun, uncheckedText } from "./dry-run-text.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { type ReaderFlags, readersOf } from "./readers.ts";
import { openRules } from "./rule-access.ts";
import { type SettingFlags, settingsOf } from "./setting-flags.ts";
import { type SourceFlags, sourcesOf } from "./source-flags.ts";

/** Flags of `quoratectl rules dry-run`. */
export interface DryRunFlags extends SourceFlags, ReaderFlags, Omit<SettingFlags, "aggregator"> {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly prune: boolean;
  /** The scrape interval of Grafana's data source, in milliseconds. */
  readonly "scrape-interval": number | undefined;
  /** Prometheus' `rule_query_offset`, in milliseconds. */
  readonly "rule-query-offset"?: number | undefined;
  readonly "exit-code": boolean;
}

/** How many ids of each list of series are kept for the table format, which prints only a few. */
const keptExamples = 1_000;

/** Shows what a file would do to series, dashboards and alerts. */
export async function dryRun(context: Context, flags: DryRunFlags): Promise<void> {
  const { output } = context;
  const files = await readRuleFile(context, flags.file, flags.namespace);
  const sources = await sourcesOf(context, flags);
  const { found, ages } = await readersOf(context, flags);
  const { unseen } = await receiverSight(sources.prometheus, found);
  for (const line of unseen) output.note(`Warning: ${line}`);
  for (const line of [...ages, ...(found?.problems ?? [])]) output.note(line);
  const store = await openRules(context, flags);
  const result = await predictChange({
    stored: await readStoredRules(store),
    files,
    prune: flags.prune,
    validation: store.validation,
    settings: await settingsOf(context, flags),
    sources,
    expressions: found,
    scrapeIntervalMillis: flags["scrape-interval"],
    queryOffsetMillis: flags["rule-query-offset"],
    maxIds: output.format === "table" ? keptExamples : Infinity,
    nowMillis: context.now(),
  });
  await printDryRun(output, result);
  const { expressions, colliding, unchecked } = result;
  const broken = expressions?.broken.length ?? 0;
  const failures = [
    ...(broken > 0 ? [`${counted(broken, "expression")} would break`] : []),
    ...(colliding.count > 0 ? [`${colliding.count} series would collide`] : []),
    ...unchecked.slice(0, 1).map((first) => {
      return `Not everything was checked (${counted(unchecked.length, "cause")}). ${uncheckedText(first)}`;
    }),
  ];
  if (flags["exit-code"] && failures.length > 0) throw new Failure("error", failures.join("\n"));
}
