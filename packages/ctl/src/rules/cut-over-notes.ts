import { type CutOverEffect, cutOverEffects } from "@quorate/operations/rules";
import type { RuleDifference } from "@quorate/rules";
import type { Context } from "../program/context.ts";

/** The flag of the commands that change rules, by which they can name the alerts concerned. */
export interface AlertFlags {
  readonly expressions?: readonly string[];
}

/** Prints, and returns, what queries will see at the cut-over of a change. */
export async function noteCutOver(
  { output }: Context,
  { expressions: paths = [] }: AlertFlags,
  differences: readonly RuleDifference[],
): Promise<readonly CutOverEffect[]> {
  let effects = cutOverEffects(differences);
  if (paths.length > 0) {
    // The PromQL parser is slow to load.
    const { readExpressions, withConcernedAlerts } = await import("@quorate/operations/advice");
    const { expressions, problems } = await readExpressions(paths);
    for (const problem of problems) output.note(`Not checked: ${problem}`);
    effects = withConcernedAlerts(effects, expressions);
  }
  for (const { message } of effects) output.note(message);
  return effects;
}
