/** Checks for rules that have stopped saving series. */
import type { AggregatorStatus, RuleSaving } from "@quorate/placement";
import { type Finding, findingIfAny, step } from "../finding.ts";

/** One finding for all rules whose saving a new label has ended in some shard set. */
export function checkSavings(leaders: readonly AggregatorStatus[]): readonly Finding[] {
  const all = leaders.flatMap(({ savings }) => savings?.rules ?? []);
  return findingIfAny([...Map.groupBy(all, ({ rule }) => rule)].flatMap(linesOf), {
    code: "saving-lost",
    severity: "warning",
    summary: "Rules no longer save series, because a new label keeps their inputs apart.",
    steps: [
      step(
        'If no dashboard or alert needs the label, add it to the rule\'s "without". A rule with "by" keeps only the labels that it lists.',
      ),
      step("If the label is needed, delete the rule, or rename it to accept its present size."),
    ],
  });
}

function linesOf([rule, parts]: readonly [string, readonly RuleSaving[]]): readonly string[] {
  const labels = [...new Set(parts.flatMap(({ lostTo }) => lostTo))];
  if (labels.length === 0) return [];
  const inputs = parts.reduce((sum, each) => sum + each.inputs, 0);
  const outputs = parts.reduce((sum, each) => sum + each.outputs, 0);
  return [
    `${JSON.stringify(rule)} makes ${outputs} series of ${inputs}, because of ${labels.join(", ")}`,
  ];
}
