import { type VerifiedQuery, verify as verifyReaders } from "@quorate/operations/advice";
import type { RemoteSource } from "@quorate/operations/series";
import { counted, firstOf, formatInstant, oneLine } from "@quorate/operations/text";
import type { Allowance, Episode } from "@quorate/rule-tools/internal";
import { formatMillis, formatSelector } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { type ReaderFlags, readersOf } from "./readers.ts";
import { checkSourceUrl, readToken, serverAt } from "./source-flags.ts";

/** Flags of `quoratectl rules verify`; times and durations in milliseconds. */
export interface VerifyFlags extends Omit<ReaderFlags, "prometheus"> {
  readonly raw: string | undefined;
  readonly aggregated: string | undefined;
  readonly "aggregated-tenant": string | undefined;
  readonly "aggregated-token-file": string | undefined;
  readonly stored: boolean;
  readonly file: string | undefined;
  readonly from: number | undefined;
  readonly to: number | undefined;
  readonly delay: number;
  readonly "scrape-interval": number;
  /** A share from 0 to 1. */
  readonly tolerance: number;
  readonly rate: number;
}

/** Prometheus refuses a query with more steps. */
const stepsMax = 11_000;
const shownQueries = 20;
const shownDetails = 3;
const headings = {
  differs: "Different",
  failed: "Failed",
  "not-run": "Not run",
  empty: "No data on either side",
};

/** Lists the readers that say something else on aggregated data, and fails if there are any. */
export async function verify(context: Context, flags: VerifyFlags): Promise<void> {
  const { output } = context;
  const raw = await serverOf(context, flags, "raw");
  const aggregated = await serverOf(context, flags, "aggregated");
  if ((["url", "tenant", "token"] as const).every((key) => raw[key] === aggregated[key]))
    throw new Failure(
      "badArguments",
      "--raw and --aggregated are the same: expected two servers or tenants",
    );
  const allowance = allowanceOf(context, flags);
  const files = flags.file === undefined ? [] : await readRuleFile(context, flags.file);
  const { found, ages } = await readersOf(context, {
    ...flags,
    prometheus: raw.url,
    "ignore-stored": !flags.stored,
  });
  for (const line of ages) output.note(line);
  let progress = "Reading the loaded rules";
  const result = await output.withProgress(
    () => progress,
    () =>
      verifyReaders({
        raw,
        aggregated,
        found,
        allowance,
        rules: files.flatMap(({ rules }) => rules.aggregationRules ?? []),
        findsStart: flags.from === undefined,
        queriesPerSecond: flags.rate,
        onProgress: (done, total) => (progress = `${done} of ${total} expressions are compared`),
      }),
  );
  const having = (verdict: string): readonly VerifiedQuery[] =>
    result.queries.filter((each) => each.verdict === verdict);
  const count = (verdict: VerifiedQuery["verdict"]): number => having(verdict).length;
  const lines = Object.entries(headings).flatMap(([verdict, heading]) => {
    const shown = firstOf(having(verdict).map(queryText), shownQueries);
    return shown.length === 0 ? [] : [`${heading}:`, ...shown.map((each) => `  ${each}`), ""];
  });
  lines.push(
    `${counted(result.queries.length, "expression")} from ${formatInstant(result.startMillis)} to ${formatInstant(result.endMillis)}:`,
    `${count("agrees")} in agreement, ${count("differs")} different, ${count("empty")} without data, ${count("not-run")} not run, ${count("failed")} failed.\n`,
  );
  for (const warning of result.warnings) output.note(`Warning: ${oneLine(warning)}`);
  await output.print(result, () => lines.join("\n"));
  if (count("differs") > 0)
    throw new Failure(
      "error",
      `The aggregated data changes ${counted(count("differs"), "expression")}.`,
    );
  if (count("failed") > 0)
    throw new Failure("serverError", "The comparison is incomplete, because a server has failed.");
  if (count("agrees") > 0) return;
  const expected =
    "expected readers (--expressions, --grafana) whose series have data in this range";
  throw new Failure("invalidInput", `Nothing could be compared: ${expected}`);
}

async function serverOf(
  context: Context,
  flags: VerifyFlags,
  side: "raw" | "aggregated",
): Promise<RemoteSource> {
  const url = flags[side];
  if (url === undefined)
    throw new Failure(
      "badArguments",
      `--${side} is missing: expected the URL of a Prometheus with the ${side} data`,
    );
  checkSourceUrl(side, url, 9090);
  const prefix = side === "raw" ? "" : "aggregated-";
  return {
    ...(await serverAt(context, flags, url, side === "raw")),
    tenant: flags[`${prefix}tenant`],
    token: await readToken(context, { "token-file": flags[`${prefix}token-file`] }),
    remedy: side === "raw" ? "credentials" : "aggregatedCredentials",
  };
}

function allowanceOf({ now }: Context, flags: VerifyFlags): Allowance {
  const { delay: delayMillis, "scrape-interval": stepMillis, tolerance } = flags;
  const endMillis = Math.floor(Math.min(flags.to ?? Infinity, now()) / stepMillis) * stepMillis;
  const startMillis = flags.from ?? endMillis - 3_600_000;
  const [least, most] = [2 * delayMillis, stepsMax * stepMillis];
  if (endMillis - startMillis > least && endMillis - startMillis <= most)
    return { startMillis, endMillis, stepMillis, delayMillis, tolerance };
  throw new Failure(
    "badArguments",
    `--from and --to: expected a range in the past, longer than ${formatMillis(least)} (twice --delay) ` +
      `and up to ${formatMillis(most)} (${stepsMax} times --scrape-interval)`,
  );
}

function queryText(verified: VerifiedQuery): string {
  const { verdict, readers, query, reason, rules, alerts, series, differences = [] } = verified;
  const others = readers.length > 1 ? ` and ${counted(readers.length - 1, "other reader")}` : "";
  const title = `${readers[0]}${others}${reason === undefined ? "" : `: ${reason}`}`;
  if (verdict !== "differs") return oneLine(title);
  const value = (it?: number): string =>
    it === undefined ? "nothing" : `${Number(it.toPrecision(4))}`;
  const fires = (side: "raw" | "aggregated"): readonly string[] =>
    (alerts?.[`${side}Only`] ?? []).map((each) => `fires only on ${side} data: ${spanText(each)}`);
  const named = rules.map((name) => `rule: ${name}`);
  const lines = [
    title,
    query,
    ...firstOf(fires("raw"), shownDetails),
    ...firstOf(fires("aggregated"), shownDetails),
    ...differences
      .slice(0, shownDetails)
      .map(
        (each) =>
          `raw ${value(each.raw)}, aggregated ${value(each.aggregated)} (${Math.round(100 * each.share)} %): ${spanText(each)}`,
      ),
    ...(differences.length > shownDetails ? [`${series} series differ in all`] : []),
    ...firstOf(named, shownDetails),
  ];
  return lines.map(oneLine).join("\n    ");
}

function spanText({ labels, fromMillis, toMillis }: Episode): string {
  const series = formatSelector(
    Object.entries(labels).map(([label, value]) => ({ label, operator: "=", value })),
  );
  return `${series} from ${formatInstant(fromMillis)} to ${formatInstant(toMillis)}`;
}
