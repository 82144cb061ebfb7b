import {
  counted,
  type DryRunResult,
  expressionSource,
  firstOf,
  type Unchecked,
} from "@quorate/operations";
import { describeDelay, type ExpressionReport, type SeriesList } from "@quorate/rule-tools";
import type { Output } from "../program/output.ts";
import { formatTable } from "../program/table.ts";

const shownExamples = 5;

/** Prints the result of a dry run in the chosen output format. */
export async function printDryRun(output: Output, result: DryRunResult): Promise<void> {
  const { series, vanishing, appearing, colliding, rules, expressions: report } = result;
  const { originals, latenessSeconds, isAssumed } = result.aggregator;
  const warnings = result.warnings.map(({ message }) => message);
  const value = {
    series,
    aggregator: { originals, latenessSeconds, isAssumed },
    queryOffsetSeconds: result.queryOffsetSeconds,
    vanishing: vanishing.ids,
    appearing: appearing.ids,
    colliding: colliding.ids,
    rules,
    warnings,
    cutOverEffects: result.cutOverEffects,
    ...(report && { expressions: report }),
    unchecked: result.unchecked.map(uncheckedText),
  };
  if (output.format === "json") return writeJson(output, value);
  await output.print(value, () =>
    [
      `${series.before} series are stored now, ${series.after} would be: ` +
        `${vanishing.count} vanish, ${appearing.count} appear.\n`,
      ...examples("-", vanishing).map((line) => output.paint("red", line)),
      ...examples("+", appearing).map((line) => output.paint("green", line)),
      ...remarks(result).map((line) => `${line}\n`),
      ...examples("!", colliding).map((line) => output.paint("yellow", line)),
      ...warnings.map((line) => output.paint("yellow", `Warning: ${line}\n`)),
      ...result.cutOverEffects.map(({ message }) => `${message}\n`),
      `\n${rulesText(result)}`,
      report === undefined ? "" : `${delayText(report, result)}\n${expressionText(report)}`,
    ].join(""),
  );
}

/** Why a dry run is incomplete, with the flag that would help. */
export function uncheckedText({ kind, message }: Unchecked): string {
  return kind === "no-expressions" ? `${message}: see --expressions.` : message;
}

function remarks(result: DryRunResult): readonly string[] {
  const { series, aggregator, bucketed, withCompanions, colliding } = result;
  const { sampled, overflowing, thinned } = series;
  const policies = aggregator.storagePolicies;
  return [
    aggregator.originals === "drop" &&
      `With --originals drop only results arrive, and none of the ${sampled} inputs.`,
    policies.length > 0 &&
      `That is for a receiver that names no storage policies; others get only ${policies.join(", ")}.`,
    thinned !== undefined && `The thinning rule would thin out ${thinned} of them.`,
    overflowing > 0 && `Caps put ${counted(overflowing, "result")} into overflow series.`,
    bucketed.length > 0 &&
      `More will arrive: each series of ${bucketed.join(", ")} becomes one for each bucket that has samples.`,
    withCompanions.length > 0 &&
      `Read ${firstOf(withCompanions, 3).join(", ")} through sum(): after missed scrapes, ` +
        "a short-lived companion series holds the missed increase.",
    colliding.count > 0 &&
      `${colliding.count} series would collide with an input or another rule's result. ` +
        "Drop the inputs, or give the results another name:",
  ].filter((line) => line !== false);
}

function rulesText({ rules, namespaces }: DryRunResult): string {
  const named = new Set(namespaces);
  const hasSeveral = new Set(rules.map(({ namespace }) => namespace)).size > 1;
  const unused = rules.filter(({ matches, namespace }) => matches === 0 && named.has(namespace));
  const stopped = rules.filter(
    ({ namespace, matches, matched }) => matches < matched && !named.has(namespace),
  );
  const away = unused.map(({ namespace }) => namespace).filter((name) => name !== "default");
  return [
    formatTable(
      [...(hasSeveral ? ["namespace"] : []), "rule", "kind", "matches", "makes"],
      rules.map(({ namespace, name, kind, matches, makes }) => {
        const own = [name, kind, String(matches), kind === "mapping" ? "" : String(makes)];
        return hasSeveral ? [namespace, ...own] : own;
      }),
    ),
    unused.length > 0 &&
      `\nThese rules match nothing: ${unused.map(({ name }) => `"${name}"`).join(", ")}\n`,
    away.length > 0 &&
      `The rules of "${away[0]}" see only series with that value in the label namespace or __m3_namespace__.\n`,
    stopped.length > 0 &&
      "\nSeries that move to a new namespace leave the mapping and rollup rules of their old one:\n",
    ...stopped.map(
      ({ namespace, name, matches, matched }) =>
        `Rule "${name}" of "${namespace}" would stop for ${matched - matches} of its ${matched} series.\n`,
    ),
  ]
    .filter((line) => line !== false)
    .join("");
}

function examples(sign: string, { count, ids }: SeriesList): readonly string[] {
  const shown = ids.slice(0, shownExamples);
  return [
    ...shown.map((id) => `${sign} ${id}\n`),
    ...(count > shown.length ? [`${sign} and ${count - shown.length} more\n`] : []),
  ];
}

function expressionText({
  broken,
  waived = [],
  starting,
  affected,
  unreadable,
}: ExpressionReport): string {
  const linesOf = (all: typeof broken): readonly string[] =>
    all.flatMap((each) =>
      each.reasons.map((reason) => `${expressionSource(each)}: ${each.place}: ${reason}\n`),
    );
  const skipped = unreadable.map(
    (each) => `${expressionSource(each)}: ${each.place}: not PromQL: ${each.reason}\n`,
  );
  const readers = `${counted(affected, "expression")} that ${affected === 1 ? "reads" : "read"}`;
  const started = starting.map((each) => `${expressionSource(each)}: ${each.place}\n`).join("");
  return [
    started && `These would begin to select series, where a selector has none now:\n${started}\n`,
    affected === 0
      ? "No expression reads these series.\n"
      : `${broken.length} of the ${readers} these series would break.\n`,
    ...linesOf(broken),
    ...skipped,
    waived.length === 0 ? "" : "\nThese would change too, but do not count:\n",
    ...linesOf(waived),
  ].join("");
}

/** Lists the delays of the expressions that are not listed as broken. */
function delayText(
  { broken, delays = [] }: ExpressionReport,
  { queryOffsetSeconds }: DryRunResult,
): string {
  const listed = new Set(broken.map((each) => expressionSource(each) + each.place + each.text));
  const lines = delays
    .filter((each) => !listed.has(expressionSource(each) + each.place + each.text))
    .map((each) => `${expressionSource(each)}: ${each.place}: ${describeDelay(each)}\n`);
  if (lines.length === 0) return "";
  return `\nAt the time of asking, with rule_query_offset: ${queryOffsetSeconds}s:\n${lines.join("")}`;
}

/** Writes JSON in pieces, because the ids of millions of series do not fit into one string. */
function writeJson(output: Output, value: object): void {
  const text = (part: unknown): string => JSON.stringify(part, null, 2).replaceAll("\n", "\n  ");
  for (const [index, [key, part]] of Object.entries(value).entries()) {
    output.write(`${index === 0 ? "{" : ","}\n  "${key}": `);
    if (!Array.isArray(part) || part.length === 0) output.write(text(part));
    else {
      for (let at = 0; at < part.length; at += 1_000)
        output.write((at === 0 ? "[" : ",") + text(part.slice(at, at + 1_000)).slice(1, -4));
      output.write("\n  ]");
    }
  }
  output.write("\n}\n");
}
