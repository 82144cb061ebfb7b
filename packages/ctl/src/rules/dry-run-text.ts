import { counted } from "@quorate/operations/text";
import type { Effect, ExpressionReport, SeriesList } from "@quorate/rule-tools";
import type { Output } from "../program/output.ts";
import { formatTable } from "../program/table.ts";
import type { AggregatorSettings } from "./aggregator-settings.ts";
import type { RuleCount } from "./rule-counts.ts";

/** What a dry run has found. */
export interface DryRunOutcome {
  readonly sampled: number;
  readonly settings: AggregatorSettings;
  readonly effect: Effect;
  /** Of the file's namespaces, and those of others that match other series than before. */
  readonly rules: readonly RuleCount[];
  /** The file's namespaces. */
  readonly named: ReadonlySet<string>;
  /** Names of results that stand for a series for each bucket. */
  readonly bucketed: readonly string[];
  /** Of results that are probably not what was meant. */
  readonly warnings: readonly string[];
  readonly report: ExpressionReport | undefined;
  /** Why the check is not complete. */
  readonly unchecked: readonly string[];
}

const shownExamples = 5;

/** Prints it in the form that was asked for. */
export async function printDryRun(output: Output, outcome: DryRunOutcome): Promise<void> {
  const { sampled, settings, effect, rules, report, unchecked } = outcome;
  const { vanishing, appearing, colliding } = effect;
  const series = { sampled, before: effect.before.count, after: effect.after.count };
  const overflowing = [...effect.after.overflowing.values()].reduce((sum, each) => sum + each, 0);
  const originals = settings.passesOriginals ? "send" : "drop";
  const value = {
    series: { ...series, overflowing },
    aggregator: {
      originals,
      latenessSeconds: settings.latenessMillis / 1_000,
      isAssumed: settings.isAssumed,
    },
    vanishing: vanishing.ids,
    appearing: appearing.ids,
    colliding: colliding.ids,
    rules,
    warnings: outcome.warnings,
    ...(report && { expressions: report }),
    unchecked,
  };
  if (output.format === "json") return writeJson(output, value);
  await output.print(value, () =>
    [
      `${series.before} series are stored now, ${series.after} would be: ` +
        `${vanishing.count} vanish, ${appearing.count} appear.\n`,
      ...examples("-", vanishing).map((line) => output.paint("red", line)),
      ...examples("+", appearing).map((line) => output.paint("green", line)),
      ...remarks(outcome, overflowing).map((line) => `${line}\n`),
      ...examples("!", colliding).map((line) => output.paint("yellow", line)),
      ...outcome.warnings.map((line) => output.paint("yellow", `Warning: ${line}\n`)),
      `\n${rulesText(outcome)}`,
      report === undefined ? "" : `\n${expressionText(report)}`,
    ].join(""),
  );
}

/** Where an expression is from. Those that Prometheus has loaded have no line. */
export function sourceOf({ file, line }: { readonly file: string; readonly line: number }): string {
  return line === 0 ? file : `${file}:${line}`;
}

function remarks(outcome: DryRunOutcome, overflowing: number): readonly string[] {
  const { sampled, settings, bucketed, effect } = outcome;
  const policies = settings.storagePolicies ?? [];
  return [
    !settings.passesOriginals &&
      `With --originals drop only results arrive, and none of the ${sampled} inputs.`,
    policies.length > 0 &&
      `That is for a receiver that names no storage policies; others get only ${policies.join(", ")}.`,
    overflowing > 0 && `Caps put ${counted(overflowing, "result")} into overflow series.`,
    bucketed.length > 0 &&
      `More will arrive: each series of ${bucketed.join(", ")} becomes one for each bucket that has samples.`,
    effect.colliding.count > 0 &&
      `${effect.colliding.count} series would collide with an input or another rule's result. ` +
        "Drop the inputs, or give the results another name:",
  ].filter((line) => line !== false);
}

function rulesText({ rules, named }: DryRunOutcome): string {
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

function expressionText({ broken, starting, affected, unreadable }: ExpressionReport): string {
  const lines = broken.flatMap((each) =>
    each.reasons.map((reason) => `${sourceOf(each)}: ${each.place}: ${reason}\n`),
  );
  const skipped = unreadable.map(
    (each) => `${sourceOf(each)}: ${each.place}: not PromQL: ${each.reason}\n`,
  );
  const readers = `${counted(affected, "expression")} that ${affected === 1 ? "reads" : "read"}`;
  const started = starting.map((each) => `${sourceOf(each)}: ${each.place}\n`).join("");
  return [
    started && `These would begin to select series, where a selector has none now:\n${started}\n`,
    affected === 0
      ? "No expression reads these series.\n"
      : `${broken.length} of the ${readers} these series would break.\n`,
    ...lines,
    ...skipped,
  ].join("");
}

/** In pieces: the ids of millions of series do not fit into one text. */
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
