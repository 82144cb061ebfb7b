import {
  applyPlan,
  listed,
  planApply,
  type PlannedChange,
  refuseBreaking,
  withAutomaticRules,
} from "@quorate/operations";
import { usualMaxRuleBytes } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";
import { changeRecords, changeText } from "./change-text.ts";
import { type AlertFlags, noteCutOver } from "./cut-over-notes.ts";
import { type LayoutFlags, noteLayout } from "./layout-notes.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { type ChangeFlags, changeRequestOf, noteVersion, openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules apply`. */
export interface ApplyFlags extends ChangeFlags, AlertFlags, LayoutFlags {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly "dry-run": boolean;
  readonly prune: boolean;
  readonly "if-version": number | undefined;
}

/** Makes stored rules equal to those of a file. */
export async function apply(context: Context, flags: ApplyFlags): Promise<void> {
  const { output } = context;
  const given = await readRuleFile(context, flags.file, flags.namespace, usualMaxRuleBytes);
  const store = await openRules(context, flags);
  const files = await withAutomaticRules(store, given, (message) => output.note(message));
  const options = {
    ...changeRequestOf(context, flags),
    prune: flags.prune,
    ifVersion: flags["if-version"],
    isPreview: flags["dry-run"],
  };
  const { plans, sideEffects } = await planApply(store, files, options);
  for (const { kind, message } of sideEffects) if (kind !== "breaks-readers") output.note(message);
  const results = [];
  for (const plan of plans) {
    output.write(output.format === "table" ? describePlan(context, plan) : "");
    const cutOverEffects = await noteCutOver(context, store, flags, plan.differences);
    await noteLayout(context, flags, plan.differences);
    const { namespace, version, kept, cutoverMillis, isWritten } = await applyPlan(
      store,
      plan,
      options,
    );
    const changes = changeRecords(plan.differences);
    if (isWritten && changes.length > 0 && cutoverMillis !== undefined)
      noteVersion(context, { namespace, version, cutoverMillis });
    results.push({
      namespace,
      version,
      changes,
      kept,
      ...(cutOverEffects.length > 0 && { cutOverEffects }),
      ...(cutoverMillis !== undefined && { cutoverMillis }),
    });
  }
  await output.print(results, () => "");
  // Only a dry run gets this far with a broken reader. It fails as the change would.
  refuseBreaking(sideEffects);
}

function describePlan({ output }: Context, plan: PlannedChange): string {
  const { file, stored, differences, kept } = plan;
  const created = stored === undefined ? `+ namespace "${file.namespace}"\n` : "";
  const stay = listed(kept.map((name) => `"${name}"`));
  if (kept.length > 0) output.note(`Not in the file, and kept: ${stay}. --prune deletes them.`);
  if (stored !== undefined && differences.length === 0) {
    output.note(`Nothing to change in namespace "${file.namespace}".`);
  }
  return created + changeText(output, differences);
}
