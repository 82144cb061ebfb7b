import { type ChangedRule, changedRules, describeRule } from "@quorate/operations";
import { formatDifferences, type RuleDifference } from "@quorate/rules";
import type { Output } from "../program/output.ts";

/** The differences as `-o json` prints them. */
export function changeRecords(
  differences: readonly RuleDifference[],
): readonly Pick<ChangedRule, "kind" | "op" | "name" | "fields">[] {
  return changedRules(differences).map(({ kind, op, name, fields }) => ({
    kind,
    op,
    name,
    fields,
  }));
}

/** Puts differences into words, in colours: `+` is new, `~` changed, `-` deleted. */
export function changeText(output: Output, differences: readonly RuleDifference[]): string {
  return differences
    .map((difference) => {
      const { kind, before, after } = difference;
      if (before !== undefined || after === undefined) return formatDifferences([difference]);
      const does = describeRule(after).replaceAll("\n", "\n          ");
      const key = kind === "mapping" || kind === "rollup" ? "filter" : "match";
      return `+ ${kind} rule "${after.name}"\n    ${key}: ${after.filter}\n    does: ${does}\n`;
    })
    .join("")
    .replace(/^[+~-].*$/gm, (line) => {
      const colour = line.startsWith("+") ? "green" : line.startsWith("-") ? "red" : "yellow";
      return output.paint(colour, line);
    });
}
