import { counted, diffFiles, diffVersions, withAutomaticRules } from "@quorate/operations";
import type { RuleStore } from "@quorate/rule-store";
import type { RuleDifference } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { changeRecords, changeText } from "./change-text.ts";
import { readRuleFile } from "./read-rule-file.ts";
import { openRules } from "./rule-access.ts";

/** Flags of `quoratectl rules diff`. */
export interface DiffFlags {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly from: number | undefined;
  readonly to: number | undefined;
  readonly prune: boolean;
  readonly "exit-code": boolean;
  readonly environment: string | undefined;
}

/** Shows how a file differs from the stored rules, or one version of them from another. */
export async function diff(context: Context, flags: DiffFlags): Promise<void> {
  const found = await compare(context, flags, await openRules(context, flags));
  await context.output.print(
    found.map(({ namespace, differences }) => ({ namespace, changes: changeRecords(differences) })),
    () => found.map(({ differences }) => changeText(context.output, differences)).join(""),
  );
  const count = found.flatMap(({ differences }) => differences).length;
  if (flags["exit-code"] && count > 0)
    throw new Failure("error", `${counted(count, "rule")} ${count === 1 ? "differs" : "differ"}`);
}

async function compare(
  context: Context,
  { file, namespace, from, to, prune }: DiffFlags,
  store: RuleStore,
): Promise<readonly { namespace: string; differences: readonly RuleDifference[] }[]> {
  if (from !== undefined) {
    const name = namespace ?? "default";
    return [{ namespace: name, differences: await diffVersions(store, name, { from, to }) }];
  }
  const given = await readRuleFile(context, file, namespace);
  const files = await withAutomaticRules(store, given, (message) => context.output.note(message));
  const plans = await diffFiles(store, files, prune);
  return plans.map((plan) => ({ namespace: plan.file.namespace, differences: plan.differences }));
}
