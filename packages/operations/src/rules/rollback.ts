/**
 * Restores an earlier version of a namespace, in two steps so that a caller can show the plan
 * first.
 */
import type { RuleStore, StoredRuleSet } from "@quorate/rule-store";
import { definitionsOf, diffRules, type RuleDifference } from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { changeOptionsOf, type ChangeRequest } from "./cutover.ts";
import { brokenReaderEffects, refuseBreaking } from "./refusal.ts";
import type { SideEffect } from "./side-effects.ts";
import { checkVersion, type NamespaceVersion, versionOf } from "./versions.ts";

/** What a rollback would change. */
export interface RollbackPlan {
  readonly present: StoredRuleSet;
  /** The version whose rules are restored. */
  readonly to: number;
  readonly differences: readonly RuleDifference[];
  readonly sideEffects: readonly SideEffect[];
}

/**
 * Compares the current rules with an earlier version, and writes nothing.
 *
 * @param options - `to` defaults to the previous version. `ifVersion` is the version that the
 *   namespace must have.
 * @throws {@link OperationError} `conflict` or `not-found`; the errors of {@link RuleStore.getAt}.
 */
export async function planRollback(
  store: RuleStore,
  namespace: string,
  options: { readonly to?: number | undefined; readonly ifVersion?: number | undefined },
): Promise<RollbackPlan> {
  const present = await store.get(namespace);
  checkVersion(namespace, present.version, options.ifVersion);
  const { to = present.version - 1 } = options;
  if (to < 1 || to >= present.version) {
    throw new OperationError(
      "not-found",
      `Cannot go back to version ${to} of "${namespace}": expected 1 to ${present.version - 1}`,
    );
  }
  const earlier = await store.getAt(namespace, { version: to });
  const before = definitionsOf(present.ruleSet);
  const after = { aggregationRules: [], budgets: [], thinningRules: [], ...definitionsOf(earlier) };
  const sideEffects = await brokenReaderEffects(store, [{ namespace, before, after }]);
  return { present, to, differences: diffRules(before, after), sideEffects };
}

/**
 * Undoing the last change must work in an emergency, so only an older version can be refused.
 * @throws As {@link refuseBreaking}.
 */
export function checkRollback({ present, to, sideEffects }: RollbackPlan): void {
  if (to < present.version - 1) refuseBreaking(sideEffects);
}

/**
 * Stores the earlier rules as a new version.
 * @throws {@link RuleConflictError} if the plan is outdated; as {@link checkRollback}.
 */
export async function rollBack(
  store: RuleStore,
  plan: RollbackPlan,
  request: ChangeRequest,
): Promise<NamespaceVersion> {
  checkRollback(plan);
  const { present, to } = plan;
  const { ruleSet, version } = present;
  const reason = request.reason ?? `back to version ${to}`;
  const options = { ...changeOptionsOf(store, request, ruleSet), reason, version };
  return versionOf(await store.rollback(ruleSet.namespace, { version: to }, options));
}
