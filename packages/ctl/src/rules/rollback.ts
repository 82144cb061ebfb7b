import { checkRollback, planRollback, rollBack } from "@quorate/operations";
import type { Context } from "../program/context.ts";
import { changeRecords, changeText } from "./change-text.ts";
import { type AlertFlags, noteCutOver } from "./cut-over-notes.ts";
import { type LayoutFlags, noteLayout } from "./layout-notes.ts";
import { type ChangeFlags, changeRequestOf, noteVersion, openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules rollback`. */
export interface RollbackFlags extends ChangeFlags, AlertFlags, LayoutFlags {
  readonly to: number | undefined;
  readonly "dry-run": boolean;
  readonly "if-version": number | undefined;
}

/** Makes the rules of a namespace what they were in an earlier version. */
export async function rollback(
  context: Context,
  flags: RollbackFlags,
  [namespace = "default"]: readonly string[],
): Promise<void> {
  const { output } = context;
  const store = await openRules(context, flags);
  const plan = await planRollback(store, namespace, {
    to: flags.to,
    ifVersion: flags["if-version"],
  });
  const { to: version, differences } = plan;
  checkRollback(plan);
  for (const { message } of plan.sideEffects) output.note(message);
  const cutOverEffects = await noteCutOver(context, store, flags, differences);
  await noteLayout(context, flags, differences);
  const effects = cutOverEffects.length > 0 && { cutOverEffects };
  await output.print({ namespace, version, changes: changeRecords(differences), ...effects }, () =>
    changeText(output, differences),
  );
  if (flags["dry-run"]) return;
  noteVersion(context, await rollBack(store, plan, changeRequestOf(context, flags)));
}
