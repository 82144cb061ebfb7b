/**
 * Aggregation rules, budgets or thinning rules, with their history, as JSON. A stamp has the time
 * of a change, its cut-over and its author. A rule is its id and its versions, each the position of
 * a stamp and the rule as a file has it:
 *
 * ```text
 * {"of":"<id of the rule set>",
 *  "stamps":[["1767225600000000000","1767225660000000000","ann"],["1767229200000000000",…,"bob"]],
 *  "history":[["<id of the rule>",[0,{"match":"requests_total","without":["pod"]}],[1,null]]]}
 * ```
 *
 * `null` deletes the rule. So the defaults of rule files are a part of this format.
 */
import type {
  AggregationDefinition,
  BudgetDefinition,
  RuleDefinition,
  ThinningDefinition,
} from "../change/rule-definition.ts";
import { plainAggregationRule, readAggregationRule } from "../document/aggregation-rule.ts";
import { plainBudget, readBudget } from "../document/budget.ts";
import type { Report } from "../document/object-reader.ts";
import type { PlainObject } from "../document/plain.ts";
import { plainThinning, readThinning } from "../document/thinning.ts";
import type { Tree } from "../document/tree.ts";
import type { NamespaceSnapshot, Rule, RuleSet, RuleSnapshot } from "../model.ts";
import { shorten } from "../problem.ts";
import { StoredFormError } from "./stored-form-error.ts";

/** How the rules of one kind are spelled in the store. */
interface StoredKind<Definition> {
  /** What messages call such a rule. */
  readonly noun: string;
  plain(rule: Definition): PlainObject;
  read(tree: Tree, report: Report): Definition;
}

/** The stored spelling of aggregation rules. */
export const storedAggregations: StoredKind<AggregationDefinition> = {
  noun: "aggregation rule",
  plain: plainAggregationRule,
  read: (tree, report) => {
    const definition = readAggregationRule(tree, "", report);
    if (definition.aggregate.intervalMillis === 0) report("", "an interval of 0s");
    return definition;
  },
};

/** The stored spelling of budgets. */
export const storedBudgets: StoredKind<BudgetDefinition> = {
  noun: "budget",
  plain: plainBudget,
  read: (tree, report) => readBudget(tree, "", report),
};

/** The stored spelling of thinning rules. */
export const storedThinning: StoredKind<ThinningDefinition> = {
  noun: "thinning rule",
  plain: plainThinning,
  read: (tree, report) => {
    const definition = readThinning(tree, "", report);
    if (definition.thinning.intervalMillis === 0) report("", "an interval of 0s");
    return definition;
  },
};

/**
 * The rules of one kind in the rule set with the id `uuid`, as a plain object; undefined if there
 * are none.
 */
export function plainHistory<Definition>(
  kind: StoredKind<Definition>,
  uuid: string,
  rules: readonly Rule<Definition & RuleSnapshot>[] = [],
): object | undefined {
  if (rules.length === 0) return undefined;
  const stamps: (readonly string[])[] = [];
  const positions = new Map<string, number>();
  const positionOf = ({ lastUpdatedAtNanos, cutoverNanos, lastUpdatedBy }: Stamp): number => {
    const stamp = [String(lastUpdatedAtNanos), String(cutoverNanos), lastUpdatedBy];
    const position = positions.get(stamp.join()) ?? stamps.push(stamp) - 1;
    positions.set(stamp.join(), position);
    return position;
  };
  const history = rules.map((rule) => [
    rule.uuid,
    ...rule.snapshots.map((each, index) => [
      positionOf(each),
      each.tombstoned && index > 0 ? null : kind.plain(each),
      // Its earlier versions have been dropped.
      ...(each.tombstoned && index === 0 ? ["deleted"] : []),
    ]),
  ]);
  return { of: uuid, stamps, history };
}

/**
 * Reads what {@link plainHistory} has made. A version that only a newer Quorate understands has no
 * effect: it counts as deleted, and is added to `unsupported`.
 *
 * @throws {@link StoredFormError}
 */
export function readHistory<Definition extends RuleDefinition>(
  kind: StoredKind<Definition>,
  tree: Tree,
  ruleSet: RuleSet,
  deletion: NamespaceSnapshot | undefined,
  unsupported: Set<string>,
): readonly Rule<Definition & RuleSnapshot>[] | undefined {
  if (tree === null) return undefined;
  if (!(tree instanceof Map)) return fail();
  const stamps = listOf(tree.get("stamps")).map(readStamp);
  const history = listOf(tree.get("history"));
  // Somebody has removed M3's key by hand, and begun anew.
  if (tree.get("of") !== ruleSet.uuid) return undefined;
  return history.map((entry) => {
    const [uuid, ...versions] = listOf(entry);
    if (typeof uuid !== "string") return fail();
    const snapshots: (Definition & RuleSnapshot)[] = [];
    for (const version of versions)
      snapshots.push(readVersion(kind, listOf(version), stamps, snapshots.at(-1), unsupported));
    const newest = snapshots.at(-1) ?? fail();
    const end = newest.tombstoned ? undefined : endOf(newest, ruleSet, deletion);
    if (end === undefined) return { uuid, snapshots };
    return { uuid, snapshots: [...snapshots, { ...newest, ...end, tombstoned: true }] };
  });
}

type Stamp = Pick<RuleSet, "cutoverNanos" | "lastUpdatedAtNanos" | "lastUpdatedBy">;

/** M3 deletes a namespace without knowing of these rules. They end with it all the same. */
function endOf(
  newest: RuleSnapshot,
  ruleSet: RuleSet,
  deletion: NamespaceSnapshot | undefined,
): Stamp | undefined {
  if (ruleSet.tombstoned) {
    const { cutoverNanos, lastUpdatedAtNanos, lastUpdatedBy } = ruleSet;
    return { cutoverNanos, lastUpdatedAtNanos, lastUpdatedBy };
  }
  if (deletion === undefined || deletion.lastUpdatedAtNanos < newest.lastUpdatedAtNanos)
    return undefined;
  // Creating it again has overwritten the cut-over of the deletion.
  const { lastUpdatedAtNanos, lastUpdatedBy } = deletion;
  return { cutoverNanos: lastUpdatedAtNanos, lastUpdatedAtNanos, lastUpdatedBy };
}

function readStamp(tree: Tree): Stamp {
  const [at, cutover, by] = listOf(tree);
  const lastUpdatedBy = typeof by === "string" ? by : fail();
  return { lastUpdatedAtNanos: nanosOf(at), cutoverNanos: nanosOf(cutover), lastUpdatedBy };
}

function readVersion<Definition extends RuleDefinition>(
  kind: StoredKind<Definition>,
  [position, rule = fail(), deleted]: readonly Tree[],
  stamps: readonly Stamp[],
  before: (Definition & RuleSnapshot) | undefined,
  unsupported: Set<string>,
): Definition & RuleSnapshot {
  const stamp = (typeof position === "string" ? stamps[Number(position)] : undefined) ?? fail();
  if (rule === null) return { ...(before ?? fail()), ...stamp, tombstoned: true };
  const problems: string[] = [];
  const definition = kind.read(rule, (_, message) => problems.push(message));
  for (const problem of problems)
    unsupported.add(`${kind.noun} "${shorten(definition.name)}": ${shorten(problem)}`);
  return { ...definition, ...stamp, tombstoned: deleted !== undefined || problems.length > 0 };
}

function listOf(tree: Tree | undefined): readonly Tree[] {
  return Array.isArray(tree) ? tree : fail();
}

function nanosOf(tree: Tree | undefined): bigint {
  return typeof tree === "string" && /^-?\d{1,19}$/.test(tree) ? BigInt(tree) : fail();
}

function fail(): never {
  throw new StoredFormError("options", 'expected "rules" with the history of each');
}
