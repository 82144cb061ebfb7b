import { formatRules } from "@quorate/rules";
import type { Advice, Blocker, CostlyReader, IdLabel, LeftAlone, Suggestion } from "./advice.ts";

const shownReaders = 3;

const headings: Readonly<Record<LeftAlone["cause"], string>> = {
  read: "Left alone, because a rule would change the value of an expression",
  delay: "Left alone, because results would come too late for an alert or recording rule",
  unread:
    "Left alone, because nothing known reads them (--unread drop drops them; --unread aggregate sums such counters and histograms over pods and instances)",
  type: "Left alone because of what they are",
  stored: "Left alone, because they have a rule",
  small: "Left alone, because a rule would save too little",
};

/**
 * Formats suggested rules as a rule file, with the reasons as comments.
 *
 * @param head - The lines of the comment at the start of the output.
 * @param more - Further keys of the file, which follow the rules.
 */
export function formatAdvice(advice: Advice, head: readonly string[], more = ""): string {
  const { suggestions, leftAlone, blockers = [], ids = [], costlyReaders = [] } = advice;
  const rules =
    suggestions.length === 0 ? "rules: []\n" : `rules:\n${suggestions.map(ruleText).join("\n")}`;
  const sections = Object.entries(headings).map(([cause, heading]) => {
    const metrics = leftAlone.filter((each) => each.cause === cause);
    if (metrics.length === 0) return "";
    const series = metrics.reduce((sum, each) => sum + each.series, 0);
    const title = `${heading}: ${series} series of ${metrics.length} ${metrics.length === 1 ? "metric" : "metrics"}.`;
    const lines = metrics.map((each) => `  ${each.metric}, ${each.series} series: ${each.reason}`);
    return `\n${comment([title, ...(cause === "small" ? [] : lines)])}`;
  });
  return [
    comment(head),
    "\n",
    rules,
    more,
    costText(costlyReaders),
    ...blockers.map(blockerText),
    ...ids.map(idText),
    ...sections,
  ].join("");
}

function costText(readers: readonly CostlyReader[]): string {
  if (readers.length === 0) return "";
  const lines = readers.flatMap(({ name, place, series, metrics }) => {
    const more = metrics.length > shownReaders ? ` and ${metrics.length - shownReaders} more` : "";
    return [
      `  ${name}`,
      `    needs ${series} series of ${metrics.slice(0, shownReaders).join(", ")}${more}, as in ${place}`,
    ];
  });
  return `\n${comment([
    "These readers cost the most saving. A series is saved only if no reader needs it.",
    "To stop counting one, add --set-aside NAME. For good: quoratectl rules readers set-aside NAME --reason TEXT",
    ...lines,
  ])}`;
}

function blockerText(blocker: Blocker): string {
  const { metric, series, savedSeries, place, expression, reason, rewrite } = blocker;
  const oneLine = (text: string): string => `    ${text.trim().replace(/\s*\n\s*/g, " ")}`;
  const rule = rewrite?.rule && formatRules({ aggregationRules: [rewrite.rule] });
  const lines = [
    `One expression stands in the way of saving ${savedSeries} of the ${series} series of ${metric}:`,
    `  ${place}`,
    oneLine(expression),
    `  ${reason}`,
    ...(rewrite === undefined
      ? ["  No rewrite is known. The saving holds if you delete the expression."]
      : [
          "  Rewrite it as follows, and run suggest again:",
          oneLine(rewrite.expression),
          `  ${rewrite.effect}`,
        ]),
    ...(rule?.trimEnd().split("\n").slice(1) ?? []).map((line) => `  ${line}`),
  ];
  return `\n${comment(lines)}`;
}

function idText({ metric, label, example, pattern, savedSeries, neededBy }: IdLabel): string {
  const more = neededBy.length - shownReaders;
  return `\n${comment([
    `Ids in the label ${label} cost ${savedSeries} series of ${metric}.`,
    `  No suggested rule folds them. Have the program write ${JSON.stringify(pattern)} for ${JSON.stringify(example)}.`,
    ...neededBy.slice(0, shownReaders).map((place) => `  That changes ${place}`),
    ...(more > 0 ? [`  and ${more} more.`] : []),
    ...(neededBy.length === 0 ? ["  Nothing known needs the label."] : []),
  ])}`;
}

function ruleText(suggestion: Suggestion): string {
  const text = formatRules({ aggregationRules: [suggestion.rule] });
  return comment(commentOn(suggestion), "  ") + text.replace(/^rules:\n/, "");
}

/** Matches the lines of {@link commentOn}, to tell them from those that people have added. */
export const writtenComment: RegExp = new RegExp(
  `^(?:${[
    "Saves \\d",
    "Saves series\\. ",
    "Read by .*\\)$",
    "Read by \\S+$",
    "and (?:by )?\\d+ more",
    "NOTHING KNOWN READS IT",
    "Changes .*: (?:it|only) ",
    "No longer interval: ",
    "Only the buckets that no threshold",
    "Other series of this metric are read",
    "Panels by \\S+ show one line",
    "No metadata gives its type",
    "A selector with an offset reads",
    "irate\\(\\) keeps its value",
    "If the label replica names",
    "A sum of native histograms",
  ].join("|")})`,
);

/** The first line of the comment above a rule that was changed without a view of its inputs. */
export const uncountedSaving =
  "Saves series. Those that were read, behind the rule, do not show how many.";

/** The lines of the comment above a suggested rule. The first states its saving. */
export function commentOn(suggestion: Omit<Suggestion, "metric" | "names" | "rule">): string[] {
  const { series, seriesAfter, readBy, intervalReason, caveats = [], changes = [] } = suggestion;
  const isDrop = seriesAfter === 0;
  const more = readBy.length - shownReaders;
  return [
    isDrop
      ? `Saves ${series}: these series are dropped.`
      : `Saves ${series - seriesAfter}: ${series} series become ${seriesAfter}.`,
    ...readBy.slice(0, shownReaders).map((place) => `Read by ${place}`),
    ...(more > 0 ? [`and by ${more} more.`] : []),
    ...(readBy.length === 0
      ? [`NOTHING KNOWN READS IT. Make sure that nobody needs ${isDrop ? "it" : "these labels"}.`]
      : []),
    ...changes.slice(0, shownReaders).map((each) => `Changes ${each}`),
    ...(changes.length > shownReaders
      ? [`and ${changes.length - shownReaders} more such expressions.`]
      : []),
    ...(intervalReason === undefined ? [] : [`No longer interval: ${intervalReason}`]),
    ...caveats,
  ];
}

/**
 * Formats lines as YAML comments. Line breaks are replaced, so that a title or selector cannot end
 * the comment.
 */
export function comment(lines: readonly string[], indent = ""): string {
  return lines
    .map((line) => `${`${indent}# ${line.replace(/[\p{Cc}\s]/gu, " ")}`.trimEnd()}\n`)
    .join("");
}
