import { inSlice, type RuleStore } from "@quorate/rule-store";
import { definitionsOf, diffRules, type RuleDifference } from "@quorate/rules";
import { describeRule } from "./describe-rule.ts";
import { findNamespace } from "./namespaces.ts";
import { checkPlan, compareFile, type PlannedChange } from "./planned-change.ts";
import type { RuleFile } from "./rule-file.ts";

/** How one rule changes, in a form that JSON can hold. */
export interface ChangedRule extends Pick<RuleDifference, "kind" | "fields"> {
  readonly op: "add" | "change" | "delete";
  readonly name: string;
  /** The rule's selector or filter after the change; before it, if the rule is deleted. */
  readonly filter: string;
  /** What the rule does, in a few words. */
  readonly description: string;
}

/** Converts differences to the form for JSON. */
export function changedRules(differences: readonly RuleDifference[]): readonly ChangedRule[] {
  return differences.flatMap(({ kind, before, after, fields }) => {
    const rule = after ?? before;
    if (rule === undefined) return [];
    const op = before === undefined ? "add" : after === undefined ? "delete" : "change";
    return {
      kind,
      op,
      name: rule.name,
      fields,
      filter: rule.filter,
      description: describeRule(rule),
    };
  });
}

/**
 * Compares files with the stored rules.
 *
 * @param prune - Whether stored rules that a file lacks count as deleted.
 */
export async function diffFiles(
  store: RuleStore,
  files: readonly RuleFile[],
  prune: boolean,
): Promise<readonly PlannedChange[]> {
  return await Promise.all(
    files.map(async (file) => {
      const found = await findNamespace(store, file.namespace);
      const plan = await inSlice(store.client, () => compareFile(found, file, prune));
      await inSlice(store.client, () => checkPlan(plan, store.validation));
      return plan;
    }),
  );
}

/** Compares two versions of a namespace. `to` defaults to the current version. */
export async function diffVersions(
  store: RuleStore,
  namespace: string,
  { from, to }: { readonly from: number; readonly to?: number | undefined },
): Promise<readonly RuleDifference[]> {
  const [before, after] = await Promise.all([
    store.getAt(namespace, { version: from }),
    to === undefined
      ? store.get(namespace).then(({ ruleSet }) => ruleSet)
      : store.getAt(namespace, { version: to }),
  ]);
  return diffRules(definitionsOf(before), definitionsOf(after));
}
