/** The report of `quoratectl rules verify`. */
import {
  counted,
  type Evidence,
  firstOf,
  formatInstant,
  oneLine,
  type Verification,
  type VerifiedQuery,
  type VerifiedRule,
} from "@quorate/operations";
import type { Episode } from "@quorate/rule-tools";
import { formatSelector } from "@quorate/rules";

const shownQueries = 20;
const shownReaders = 5;
const shownDetails = 3;

/** @param hasRules - Whether a file has named the rules. Otherwise metrics stand for them. */
export function verificationText(result: Verification, hasRules: boolean): string {
  const { rules, queries, serverDifferences } = result;
  const having = (verdict: VerifiedQuery["verdict"]): readonly VerifiedQuery[] =>
    queries.filter((each) => each.isConcerned && each.verdict === verdict);
  const rulesThatAre = (verdict: VerifiedRule["verdict"]): readonly string[] =>
    rules.filter((each) => each.verdict === verdict).map(ruleText);
  const differences = [
    ...serverDifferences.map(({ metric, raw, aggregated, setting }) =>
      oneLine(
        `${metric} has ${raw} series on the raw side, and ${aggregated} on the other: ${setting}`,
      ),
    ),
    ...queries.flatMap(({ readers, serverSetting }) =>
      serverSetting === undefined ? [] : oneLine(`${readers[0]}: ${serverSetting}`),
    ),
  ];
  const sampled = queries.flatMap(({ readers, sample }) =>
    sample === undefined ? [] : oneLine(`${readers[0]}: ${sample.series} series`),
  );
  const folded = queries.flatMap(({ readers, foldedRoutes }) =>
    foldedRoutes === undefined
      ? []
      : oneLine(`${readers[0]}: ${firstOf(foldedRoutes, 5).join(", ")}`),
  );
  const unconcerned = queries.filter(({ isConcerned }) => !isConcerned).length;
  const count = (verdict: VerifiedQuery["verdict"]): number => having(verdict).length;
  return [
    savingText(result, hasRules),
    "",
    ...section("Harmful", rulesThatAre("harmful"), Infinity),
    ...section("Unproved", rulesThatAre("unproved"), Infinity),
    ...adviceFor(rules, hasRules),
    ...section("Proved", rulesThatAre("proved"), Infinity),
    ...section("Different", having("differs").map(queryText)),
    ...section("Failed", having("failed").map(queryText)),
    ...section("Compared by a sample, to spare the servers", sampled),
    ...section("Compared without these routes, which now show one line each", folded),
    ...section("The servers differ where none of these rules can be the cause", differences),
    `${counted(queries.length - unconcerned, "expression")} from ${formatInstant(result.startMillis)} to ${formatInstant(result.endMillis)}:`,
    `${count("agrees")} in agreement, ${count("differs")} different, ${count("empty")} without data, ${count("not-run")} not run, ${count("failed")} failed.`,
    ...(unconcerned > 0
      ? [`Not run, and no evidence: ${counted(unconcerned, "expression")} that no rule concerns.`]
      : []),
    "",
  ].join("\n");
}

function savingText({ saving, rules }: Verification, hasRules: boolean): string {
  const { series, saved, samples } = saving;
  const verdicts = (["proved", "harmful", "unproved"] as const).map(
    (verdict) => `${rules.filter((each) => each.verdict === verdict).length} ${verdict}`,
  );
  const subjects = counted(rules.length, hasRules ? "rule" : "changed metric");
  return [
    changeText(series, "series", series - saved),
    ...(samples?.before ? [changeText(samples.before, "samples a minute", samples.after)] : []),
    `${subjects}: ${verdicts.join(", ")}.`,
  ].join("\n");
}

function changeText(before: number, unit: string, after: number): string {
  const distance = Math.abs(before - after);
  const rounded = before === 0 ? 0 : Math.round((100 * distance) / before);
  // Only a saving of everything is 100 %.
  const isAlmostAll = rounded === 100 && after > 0 && after < before;
  const percent = isAlmostAll ? Math.floor((1_000 * distance) / before) / 10 : rounded;
  const change = `${distance} ${after > before ? "more" : "fewer"} (${percent} %)`;
  return `${before} ${unit} become ${after}: ${change}.`;
}

function section(heading: string, items: readonly string[], most = shownQueries): string[] {
  if (items.length === 0) return [];
  return [`${heading}:`, ...firstOf(items, most).map((each) => `  ${each}`), ""];
}

function ruleText(rule: VerifiedRule): string {
  const { name, samples, reason, readers } = rule;
  const { before, after } = samples ?? rule;
  const unit = samples === undefined ? "series" : "samples a minute";
  const saving = after < before ? "" : ", so it saves nothing";
  const decidedBy = (by: Evidence["by"]): number => readers.filter((each) => each.by === by).length;
  const counts = Object.entries({
    compared: decidedBy("comparison"),
    "judged by analysis": decidedBy("analysis"),
    "through recording rules": decidedBy("recording"),
    "not judged": decidedBy(undefined),
  }).flatMap(([how, count]) => (count > 0 ? `${count} ${how}` : []));
  const unread = rule.before === 0 ? "it matches no series in this range" : "nobody reads it";
  const summary =
    readers.length === 0 ? unread : `${counted(readers.length, "reader")}: ${counts.join(", ")}`;
  const listed = (["broken", "unknown", "agrees"] as const).flatMap((verdict) =>
    readers.filter((each) => each.verdict === verdict).flatMap((each) => evidenceText(each) ?? []),
  );
  const lines = [
    `${name}: ${before} ${unit} become ${after}${saving}; ${summary}`,
    ...(reason === undefined ? [] : [reason]),
    ...firstOf(listed, shownReaders),
  ];
  return lines.map(oneLine).join("\n    ");
}

/**
 * The line on a reader; none for one that was compared and agrees, or that follows one which does.
 */
function evidenceText({ reader, verdict, by, reason }: Evidence): string | undefined {
  if (verdict === "agrees")
    return by === "analysis" ? `${reader} is safe by analysis; not compared: ${reason}` : undefined;
  if (by === "recording")
    return `${reader} reads what ${verdict === "broken" ? "a broken" : "an unjudged"} rule records`;
  if (verdict === "unknown") return `${reader} is not judged: ${reason}`;
  return by === "comparison" ? `${reader} differs` : `${reader} breaks, by analysis: ${reason}`;
}

function adviceFor(rules: readonly VerifiedRule[], hasRules: boolean): readonly string[] {
  const isOpen = rules.some(({ verdict, readers }) => {
    return verdict === "unproved" && readers.some((each) => each.verdict === "unknown");
  });
  if (!isOpen) return [];
  return section("To judge those readers", [
    ...(hasRules ? [] : ["give the rules with -f, so that they can be analyzed;"]),
    "give a range in which they have enough data, with --from; or mend their files;",
    "or, if they do not matter, name them with --set-aside.",
  ]);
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
