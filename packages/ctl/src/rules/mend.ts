import { planMend } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { changeRecords, changeText } from "./change-text.ts";
import { noteCutOver } from "./cut-over-notes.ts";
import { noteUnchecked } from "./reader-conflicts.ts";
import { type ChangeFlags, changeRequestOf, noteVersion, openRules } from "./rule-access.ts";

/**
 * Changes the rules of a namespace so that the stored readers get the labels and metrics that they
 * need.
 */
export async function mend(
  context: Context,
  flags: ChangeFlags & { readonly "dry-run": boolean },
  [namespace = "", ...names]: readonly string[],
): Promise<void> {
  const { output } = context;
  const store = await openRules(context, flags);
  const plan = await planMend(store, namespace, { names });
  const { differences, unchecked } = plan;
  noteUnchecked(context, unchecked);
  if (differences.length === 0) output.note("Nothing to mend: the stored readers miss nothing.");
  else if (plan.isFromRulesFile)
    output.note(
      "These rules come from an aggregator's --rules-file. Make the same change in that file, " +
        "or the aggregator undoes it when it restarts or the file changes.",
    );
  await noteCutOver(context, store, {}, differences);
  await output.print({ namespace, changes: changeRecords(differences) }, () =>
    changeText(output, differences),
  );
  if (flags["dry-run"] || differences.length === 0) return;
  noteVersion(context, await plan.apply(changeRequestOf(context, flags)));
}
