import type { RuleStore } from "@quorate/rule-store";
import { definitionsOf, diffRules, planChanges, type RuleDifference } from "@quorate/rules";
import { OperationError } from "../io/index.ts";
import { foundOf, loadReaders } from "../readers/index.ts";
import { changeOptionsOf, type ChangeRequest } from "../rules/cutover.ts";
import { readStoredRules } from "../rules/namespaces.ts";
import { checkVersion, type NamespaceVersion, versionOf } from "../rules/versions.ts";
import { checkReaders } from "./conflicts.ts";

/** The change that gives the stored readers the labels and metrics that they need. */
export interface MendPlan {
  readonly differences: readonly RuleDifference[];
  /** The readers of which nothing can be said, each as `place: reason`. */
  readonly unchecked: readonly string[];
  /** Stores the change, unless the namespace has changed since the plan was made. */
  apply(request: ChangeRequest): Promise<NamespaceVersion>;
}

/**
 * Plans to mend the named rules of a namespace, or all of them if `names` is empty.
 *
 * @throws {@link OperationError} if a rule is unknown, no readers are stored, or the version is not
 *   `ifVersion`.
 */
export async function planMend(
  store: RuleStore,
  namespace: string,
  { names, ifVersion }: { readonly names: readonly string[]; readonly ifVersion?: number },
): Promise<MendPlan> {
  const present = await store.get(namespace);
  checkVersion(namespace, present.version, ifVersion);
  const { aggregationRules: rules = [] } = definitionsOf(present.ruleSet);
  const unknown = names.find((name) => !rules.some((rule) => rule.name === name));
  if (unknown !== undefined)
    throw new OperationError(
      "not-found",
      `Cannot mend "${unknown}": "${namespace}" has no such rule`,
    );
  const { expressions } = foundOf(await loadReaders(store));
  if (expressions.length === 0)
    throw new OperationError(
      "not-found",
      "Cannot mend rules: no readers are stored; see rules readers refresh",
    );
  const stored = new Map(await readStoredRules(store)).set(namespace, present);
  const { conflicts, unchecked } = checkReaders(stored, expressions);
  const mends = new Map(
    conflicts
      .filter((each) => each.namespace === namespace)
      .filter(({ rule }) => names.length === 0 || names.includes(rule.name))
      .map((each) => [each.rule.name, each.mend]),
  );
  const after = {
    aggregationRules: rules.flatMap((rule) => (mends.get(rule.name) ?? { rule }).rule ?? []),
  };
  return {
    differences: diffRules({ aggregationRules: rules }, after),
    unchecked,
    apply: async ({ reason = "readers need it", ...request }) => {
      const options = {
        ...changeOptionsOf(store, { ...request, reason }, present.ruleSet),
        version: present.version,
      };
      return versionOf(await store.change(namespace, (now) => planChanges(now, after), options));
    },
  };
}
