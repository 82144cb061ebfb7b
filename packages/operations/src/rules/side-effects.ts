/** Says what a change does beyond the rules that it names. */
import { ServerError } from "@quorate/client";
import { messageOf } from "@quorate/platform";
import { NamespaceNotFoundError, type RuleStore, RuleStoreError } from "@quorate/rule-store";
import {
  allRules,
  defaultNamespace,
  definitionsOf,
  formatProblem,
  ignoredByM3,
  parseFilter,
  type RuleDocument,
  type RuleProblem,
  validateBesideDefault,
  validateRules,
} from "@quorate/rules";
import type { Output } from "../program/output.ts";
import { definitionsAfter, type PlannedChange } from "./planned-change.ts";

/** Says in one line what M3 would not obey, if there is anything. */
export function noteIgnoredByM3(output: Output, ignored: readonly string[]): void {
  if (ignored.length > 0)
    output.note(`Only for Quorate's aggregator; M3 would ignore ${listed(ignored)}.`);
}

/** Names the rules of `default` that a new namespace takes series away from. */
export async function noteNewNamespace(
  output: Output,
  store: RuleStore,
  namespace: string,
  plans: readonly PlannedChange[] = [],
): Promise<void> {
  if (namespace === defaultNamespace) return;
  const common = await rulesAfter(output, store, defaultNamespace, plans);
  const stopped = allRules({ ...common, aggregationRules: [] }).filter(({ rule }) =>
    parseFilter(rule.filter).clauses.every(
      ({ tag, pattern }) => tag !== "namespace" || pattern.matches(namespace),
    ),
  );
  if (stopped.length === 0) return;
  output.note(
    `Warning: with namespace "${namespace}", these rules of "${defaultNamespace}" no longer apply to series with ` +
      `the label namespace="${namespace}": ${listed(stopped.map(({ kind, rule }) => `${kind} rule "${rule.name}"`))}. ` +
      `Repeat them in "${namespace}", or write them as aggregation rules, which apply to all namespaces.`,
  );
}

/** Says what the changes of a file mean for M3, and for stored rules that the file does not name. */
export async function noteSideEffects(
  output: Output,
  store: RuleStore,
  plans: readonly PlannedChange[],
): Promise<void> {
  const changed = plans.filter(({ changes }) => changes.length > 0);
  if (changed.length > 0)
    noteIgnoredByM3(
      output,
      changed.flatMap(({ file }) => ignoredByM3(file.rules)),
    );
  for (const { file, stored } of plans)
    if (stored === undefined) await noteNewNamespace(output, store, file.namespace, plans);
  const warn = (namespace: string, problems: readonly RuleProblem[]): void => {
    for (const problem of problems) output.note(formatProblem(problem, `"${namespace}"`));
  };
  for (const plan of changed) warn(plan.file.namespace, warningsBesideStored(plan));
  const names = changed.map(({ file }) => file.namespace);
  if (names.length === 0) return;
  const common = await rulesAfter(output, store, defaultNamespace, plans);
  if ((common.aggregationRules ?? []).length === 0) return;
  if (names.includes(defaultNamespace))
    names.push(...(await store.namespaces()).namespaces.map(({ name }) => name));
  for (const namespace of new Set(names)) {
    if (namespace === defaultNamespace) continue;
    const own = await rulesAfter(output, store, namespace, plans);
    warn(namespace, validateBesideDefault({ ...own, namespace }, common));
  }
}

/** Those that neither the file nor the stored rules have by themselves. */
function warningsBesideStored(plan: PlannedChange): readonly RuleProblem[] {
  const after = definitionsAfter(plan);
  if (allRules(after).length === allRules(plan.file.rules).length) return [];
  const textOf = ({ rule, message }: RuleProblem): string => `${rule}: ${message}`;
  const known = new Set(
    [plan.file.rules, definitionsOf(plan.ruleSet)].flatMap((rules) =>
      validateRules(rules).map(textOf),
    ),
  );
  return validateRules(after).filter((problem) => !known.has(textOf(problem)));
}

/** A namespace that the user may not read, or that is damaged, does not stand in the way of others. */
async function rulesAfter(
  output: Output,
  store: RuleStore,
  namespace: string,
  plans: readonly PlannedChange[],
): Promise<RuleDocument> {
  const plan = plans.find(({ file }) => file.namespace === namespace);
  if (plan !== undefined) return definitionsAfter(plan);
  try {
    return definitionsOf((await store.get(namespace)).ruleSet);
  } catch (error) {
    if (error instanceof NamespaceNotFoundError) return {};
    const isDenied = error instanceof ServerError && error.code === "permission-denied";
    if (!isDenied && !(error instanceof RuleStoreError)) throw error;
    output.note(`The effect on the rules of "${namespace}" is not known: ${messageOf(error)}`);
    return {};
  }
}

/** The first ten, and how many more there are. */
export function listed(items: readonly string[]): string {
  const shown = items.slice(0, 10).join(", ");
  return items.length > 10 ? `${shown} and ${items.length - 10} more` : shown;
}
