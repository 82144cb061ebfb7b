import { type CutOverEffect, cutOverEffectsOnAlerts, readExpressions } from "@quorate/operations";
import type { RuleStore } from "@quorate/rule-store";
import type { RuleDifference } from "@quorate/rules";
import type { Context } from "../program/context.ts";

/** The flag of the commands that change rules, by which they can name the alerts concerned. */
export interface AlertFlags {
  readonly expressions?: readonly string[];
}

/** Prints, and returns, what queries will see at the cut-over of a change. */
export async function noteCutOver(
  { output }: Context,
  store: RuleStore,
  { expressions: paths = [] }: AlertFlags,
  differences: readonly RuleDifference[],
): Promise<readonly CutOverEffect[]> {
  // These readers decide nothing, so one that cannot be opened is only named.
  const found = paths.length > 0 ? await readExpressions(paths, () => true) : undefined;
  for (const problem of found?.problems ?? []) output.note(`Not checked: ${problem}`);
  const effects = await cutOverEffectsOnAlerts(store, differences, found?.expressions);
  for (const { message } of effects) output.note(message);
  return effects;
}
