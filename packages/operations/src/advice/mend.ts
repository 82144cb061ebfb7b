import { rulesFileAuthor } from "@quorate/placement";
import type { RuleStore } from "@quorate/rule-store";
import {
  allRules,
  defaultNamespace,
  definitionsOf,
  diffRules,
  planChanges,
  type RuleDifference,
} from "@quorate/rules";
import { OperationError } from "../io/operation-error.ts";
import { foundOf, loadReaders } from "../readers/stored-readers.ts";
import { changeOptionsOf, type ChangeRequest } from "../rules/cutover.ts";
import { readStoredRules } from "../rules/namespaces.ts";
import { checkVersion, type NamespaceVersion, versionOf } from "../rules/versions.ts";
import { checkRules, mended, rulesOf } from "./conflicts.ts";
import { thinningConflictOf } from "./thinning-check.ts";

/** The change that gives the stored readers the labels, metrics and samples that they need. */
export interface MendPlan {
  readonly differences: readonly RuleDifference[];
  /** The readers of which nothing can be said, each as `place: reason`. */
  readonly unchecked: readonly string[];
  /** Whether an aggregator's `--rules-file` wrote rules of the namespace, and so would undo it. */
  readonly isFromRulesFile: boolean;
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
  const before = definitionsOf(present.ruleSet);
  const unknown = names.find((name) => !allRules(before).some(({ rule }) => rule.name === name));
  if (unknown !== undefined)
    throw new OperationError(
      "not-found",
      `Cannot mend "${unknown}": "${namespace}" has no such rule`,
    );
  const readers = await loadReaders(store);
  const { expressions } = foundOf(readers);
  if (expressions.length === 0)
    throw new OperationError(
      "not-found",
      "Cannot mend rules: no readers are stored; see rules readers refresh",
    );
  const stored = new Map(await readStoredRules(store)).set(namespace, present);
  const rules = rulesOf(Array.from(stored.values(), ({ ruleSet }) => ruleSet));
  const { conflicts, unchecked } = checkRules(rules, expressions, { timing: readers.timing });
  const isChosen = ({ name }: { readonly name: string }): boolean =>
    names.length === 0 || names.includes(name);
  const next = mended(
    rules,
    conflicts.filter(({ rule }) => isChosen(rule)),
  );
  // Series that a mended rule lets through are thinned out as well.
  const thinning = thinningConflictOf(next, expressions, readers.timing?.scrapeIntervalMillis);
  const isThinningChosen = thinning && namespace === defaultNamespace && isChosen(thinning.mended);
  const after = {
    ...next.get(namespace),
    ...(isThinningChosen && { thinningRules: [thinning.mended] }),
  };
  return {
    differences: diffRules(before, after),
    unchecked,
    isFromRulesFile: allRules(present.ruleSet).some(
      ({ rule }) => rule.snapshots.at(-1)?.lastUpdatedBy === rulesFileAuthor,
    ),
    apply: async ({ reason = "readers need it", ...request }) => {
      const options = {
        ...changeOptionsOf(store, { ...request, reason }, present.ruleSet),
        version: present.version,
      };
      return versionOf(await store.change(namespace, (now) => planChanges(now, after), options));
    },
  };
}
