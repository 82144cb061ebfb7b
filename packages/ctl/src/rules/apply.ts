import type { RuleStore, StoredRuleSet } from "@quorate/rule-store";
import { allRules, mergeRules, planChanges } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { changeRecords, changeText } from "./change-text.ts";
import {
  changedRuleSet,
  definitionsAfter,
  planFile,
  type PlannedChange,
} from "./planned-change.ts";
import {
  checkVersion,
  noteVersion,
  openRules,
  toChangeOptions,
  toMillis,
  type ChangeFlags,
} from "./rule-access.ts";
import { readRuleFile } from "./rule-file.ts";
import { listed, noteSideEffects } from "./side-effects.ts";

/** Flags of `quoratectl rules apply`. */
export interface ApplyFlags extends ChangeFlags {
  readonly file: string | undefined;
  readonly namespace: string | undefined;
  readonly "dry-run": boolean;
  readonly prune: boolean;
  readonly "if-version": number | undefined;
}

/** Makes stored rules equal to those of a file. */
export async function apply(context: Context, flags: ApplyFlags): Promise<void> {
  const { usualMaxRuleBytes } = await import("@quorate/rule-store");
  const files = await readRuleFile(context, flags.file, flags.namespace, usualMaxRuleBytes);
  const store = await openRules(context, flags);
  // All are checked before any is written.
  const plans = await Promise.all(files.map((file) => planFile(store, file, flags.prune)));
  for (const { file, stored } of plans)
    checkVersion(file.namespace, stored?.version ?? 0, flags["if-version"]);
  const nowNanos = BigInt(Math.floor(context.now())) * 1_000_000n;
  const author = flags.author ?? context.userName;
  for (const { ruleSet, changes, file } of plans)
    if (changes.length > 0)
      store.checkSize(changedRuleSet(ruleSet, changes, nowNanos, author), file.text);
  await noteSideEffects(context.output, store, plans);
  const results = [];
  for (const plan of plans) {
    context.output.write(context.output.format === "table" ? describePlan(context, plan) : "");
    const isChanged = plan.changes.length > 0 || plan.stored === undefined;
    const stored =
      isChanged && !flags["dry-run"] ? await write(context, flags, store, plan) : plan.stored;
    results.push({
      namespace: plan.file.namespace,
      version: stored?.version ?? 0,
      changes: changeRecords(plan.differences),
      kept: plan.kept,
      ...(stored && { cutoverMillis: toMillis(stored.ruleSet.cutoverNanos) }),
    });
  }
  await context.output.print(results, () => "");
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

async function write(
  context: Context,
  flags: ApplyFlags,
  store: RuleStore,
  plan: PlannedChange,
): Promise<StoredRuleSet> {
  const { file, stored, changes } = plan;
  const { namespace, text } = file;
  const options = toChangeOptions(context, flags, store, stored?.ruleSet);
  const created =
    stored ?? (await store.createNamespace(namespace, { ...options, reason: "namespace created" }));
  if (changes.length === 0) return created;
  // Of rules that are not in the file, its text says nothing.
  const after = definitionsAfter(plan);
  const isWhole = allRules(after).length === allRules(file.rules).length;
  const document = isWhole || text === undefined ? text : mergeRules(text, { ...after, namespace });
  const changed = await store.change(
    namespace,
    (present) => {
      const wanted = planChanges(present, file.rules);
      return flags.prune ? wanted : wanted.filter(({ op }) => op !== "delete");
    },
    {
      ...options,
      ...(document !== undefined && { document }),
      // Nobody has seen that it would delete what others add in the meantime.
      ...((flags.prune || flags["if-version"] !== undefined) && { version: created.version }),
    },
  );
  noteVersion(context, changed);
  return changed;
}
