/** Finds the effects of a change beyond the rules that it names. */
import { ServerError } from "@quorate/client";
import { messageOf } from "@quorate/platform";
import {
  inSlice,
  NamespaceNotFoundError,
  type RuleStore,
  RuleStoreError,
} from "@quorate/rule-store";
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
import { listed } from "../text/listed.ts";
import { definitionsAfter, type PlannedChange } from "./planned-change.ts";

/** An effect of a change that its author may not expect. */
export interface SideEffect {
  /**
   * - `ignored-by-m3`: only Quorate's aggregator obeys a part of the file, in a namespace that has
   *   M3's rules.
   * - `stops-default-rules`: a new namespace takes series away from rules of `default`.
   * - `overlap`: a rule of the file overlaps with a stored rule.
   * - `keeps-automatic-rule`: what an aggregator wrote against an explosion stays, although the
   *   file lacks it.
   * - `breaks-readers`: the change alters the result of a stored dashboard, alert or query.
   * - `unknown`: the effect on another namespace, or on a reader that cannot be checked, is not
   *   known.
   */
  readonly kind:
    | "ignored-by-m3"
    | "stops-default-rules"
    | "overlap"
    | "keeps-automatic-rule"
    | "breaks-readers"
    | "unknown";
  readonly message: string;
  /** For `breaks-readers`, the name by which the reader can be set aside. */
  readonly reader?: string | undefined;
}

/**
 * One side effect that lists what M3 would not obey. There is none if M3 obeys everything, or if
 * nothing suggests that M3 is in use: neither the files nor the stored rules have a rule of its
 * kinds.
 */
export function ignoredByM3Effects(
  files: readonly RuleDocument[],
  stored: readonly RuleDocument[] = [],
): readonly SideEffect[] {
  const hasM3Rules = [...files, ...stored].some((rules) =>
    allRules(rules).some(({ kind }) => kind === "mapping" || kind === "rollup"),
  );
  const ignored = hasM3Rules ? files.flatMap((rules) => ignoredByM3(rules)) : [];
  const message = `Only for Quorate's aggregator; M3 would ignore ${listed(ignored)}.`;
  return ignored.length === 0 ? [] : [{ kind: "ignored-by-m3", message }];
}

/** Names the rules of `default` that a new namespace takes series away from. */
export async function newNamespaceEffects(
  store: RuleStore,
  namespace: string,
  plans: readonly PlannedChange[] = [],
): Promise<readonly SideEffect[]> {
  if (namespace === defaultNamespace) return [];
  const effects: SideEffect[] = [];
  const common = await rulesAfter(store, defaultNamespace, plans, effects);
  const stopped = allRules({
    ...common,
    aggregationRules: [],
    budgets: [],
    thinningRules: [],
  }).filter(({ rule }) =>
    parseFilter(rule.filter).clauses.every(
      ({ tag, pattern }) => tag !== "namespace" || pattern.matches(namespace),
    ),
  );
  if (stopped.length === 0) return effects;
  const message =
    `Warning: with namespace "${namespace}", these rules of "${defaultNamespace}" no longer apply to series with ` +
    `the label namespace="${namespace}": ${listed(stopped.map(({ kind, rule }) => `${kind} rule "${rule.name}"`))}. ` +
    `Repeat them in "${namespace}", or write them as aggregation rules, which apply to all namespaces.`;
  return [{ kind: "stops-default-rules", message }];
}

/** Finds what planned changes mean for M3, and for stored rules that the files do not name. */
export async function findSideEffects(
  store: RuleStore,
  plans: readonly PlannedChange[],
): Promise<readonly SideEffect[]> {
  const changed = plans.filter(({ changes }) => changes.length > 0);
  const effects = [
    ...ignoredByM3Effects(
      changed.map(({ file }) => file.rules),
      changed.map(({ ruleSet }) => definitionsOf(ruleSet)),
    ),
  ];
  for (const { file, stored } of plans)
    if (stored === undefined)
      effects.push(...(await newNamespaceEffects(store, file.namespace, plans)));
  const warn = (namespace: string, problems: readonly RuleProblem[]): void => {
    for (const problem of problems)
      effects.push({ kind: "overlap", message: formatProblem(problem, `"${namespace}"`) });
  };
  for (const plan of changed)
    warn(plan.file.namespace, await inSlice(store.client, () => warningsBesideStored(plan)));
  const names = changed.map(({ file }) => file.namespace);
  if (names.length === 0) return effects;
  const common = await rulesAfter(store, defaultNamespace, plans, effects);
  if ((common.aggregationRules ?? []).length === 0) return effects;
  if (names.includes(defaultNamespace))
    names.push(...(await store.namespaces()).namespaces.map(({ name }) => name));
  for (const namespace of new Set(names)) {
    if (namespace === defaultNamespace) continue;
    const own = await rulesAfter(store, namespace, plans, effects);
    warn(
      namespace,
      await inSlice(store.client, () => validateBesideDefault({ ...own, namespace }, common)),
    );
  }
  return effects;
}

/** The warnings that only arise when the file and the stored rules are combined. */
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

/**
 * The rules of a namespace after the planned changes. A namespace that is damaged, or that the user
 * may not read, counts as empty and is reported in `effects`, so that it does not block other
 * changes.
 */
async function rulesAfter(
  store: RuleStore,
  namespace: string,
  plans: readonly PlannedChange[],
  effects: SideEffect[],
): Promise<RuleDocument> {
  const plan = plans.find(({ file }) => file.namespace === namespace);
  if (plan !== undefined) return await inSlice(store.client, () => definitionsAfter(plan));
  try {
    return definitionsOf((await store.get(namespace)).ruleSet);
  } catch (error) {
    if (error instanceof NamespaceNotFoundError) return {};
    const isDenied = error instanceof ServerError && error.code === "permission-denied";
    if (!isDenied && !(error instanceof RuleStoreError)) throw error;
    const message = `The effect on the rules of "${namespace}" is not known: ${messageOf(error)}`;
    effects.push({ kind: "unknown", message });
    return {};
  }
}
