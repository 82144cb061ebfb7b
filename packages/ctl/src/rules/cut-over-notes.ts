import { type CutOverEffect, cutOverEffects, knownExpressions } from "@quorate/operations/rules";
import type { RuleStore } from "@quorate/rule-store";
import type { RuleDifference } from "@quorate/rules";
import type { Context } from "../program/context.ts";

/** The flag of the commands that change rules, by which they can name the alerts concerned. */
export interface AlertFlags {
  readonly expressions?: readonly string[];
}

/** Prints, and returns, what queries will see at the cut-over of a change. */
export async function noteCutOver(
  { output, signal }: Context,
  store: RuleStore,
  { expressions: paths = [] }: AlertFlags,
  differences: readonly RuleDifference[],
): Promise<readonly CutOverEffect[]> {
  let effects = cutOverEffects(differences);
  const known = effects.length > 0 ? await knownExpressions(store, { signal }) : [];
  if (paths.length > 0 || known.length > 0) {
    // The PromQL parser is slow to load.
    const { readExpressions, withConcernedAlerts } = await import("@quorate/operations/advice");
    const { expressions, problems } = await readExpressions(paths);
    for (const problem of problems) output.note(`Not checked: ${problem}`);
    effects = withConcernedAlerts(effects, [...expressions, ...known]);
  }
  for (const { message } of effects) output.note(message);
  return effects;
}
