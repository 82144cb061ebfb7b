import { type RuleKind } from "../change/rule-change.ts";
import {
  type AggregationDefinition,
  type BudgetDefinition,
  type MappingDefinition,
  type RollupDefinition,
  type RuleDefinition,
  type RuleDocument,
  type ThinningDefinition,
} from "../change/rule-definition.ts";
import { plainAggregationRule } from "./aggregation-rule.ts";
import { plainBudget } from "./budget.ts";
import type { Plain, PlainObject } from "./plain.ts";
import { plainMappingRule, plainRollupRule } from "./plain-rules.ts";
import { plainThinning } from "./thinning.ts";

/** How a rule differs between two states. */
export type RuleDifference =
  | DifferenceOf<"mapping", MappingDefinition>
  | DifferenceOf<"rollup", RollupDefinition>
  | DifferenceOf<"aggregation", AggregationDefinition>
  | DifferenceOf<"budget", BudgetDefinition>
  | DifferenceOf<"thinning", ThinningDefinition>;

/** How a rule of one kind differs between two states. */
export interface DifferenceOf<Kind extends RuleKind, Definition> {
  readonly kind: Kind;
  /** The old definition; absent if the rule is new. */
  readonly before?: Definition;
  /** The new definition; absent if the rule is deleted. */
  readonly after?: Definition;
  /** For a new or deleted rule, all that it says. */
  readonly fields: readonly FieldDifference[];
}

/** One value that differs; `before` or `after` is absent if it has no such value. */
export interface FieldDifference {
  /** The field's path, such as `targets[0].storagePolicies`. */
  readonly path: string;
  readonly before?: Plain;
  readonly after?: Plain;
}

/**
 * Lists the rules that differ between two states. They are matched by id where both have one, else
 * by name. A kind of rule that either state leaves out is not compared; but rules of other kinds
 * than M3's that only the later one has are new.
 */
export function diffRules(before: RuleDocument, after: RuleDocument): RuleDifference[] {
  return [
    ...diffKind("mapping", before.mappingRules, after.mappingRules, plainMappingRule),
    ...diffKind("rollup", before.rollupRules, after.rollupRules, plainRollupRule),
    ...diffKind(
      "aggregation",
      before.aggregationRules ?? [],
      after.aggregationRules,
      plainAggregationRule,
    ),
    ...diffKind("budget", before.budgets ?? [], after.budgets, plainBudget),
    ...diffKind("thinning", before.thinningRules ?? [], after.thinningRules, plainThinning),
  ];
}

/**
 * Prints differences for people:
 *
 * ```text
 * ~ mapping rule "cpu"
 *     storagePolicies: ["1m:40d"] -> ["10s:2d","1m:40d"]
 * - rollup rule "old"
 * ```
 *
 * @returns An empty text if there are none.
 */
export function formatDifferences(differences: readonly RuleDifference[]): string {
  return differences
    .flatMap(({ kind, before, after, fields }) => {
      const sign = before === undefined ? "+" : after === undefined ? "-" : "~";
      const title = `${sign} ${kind} rule "${(after ?? before)?.name ?? ""}"`;
      if (sign === "-") return [title];
      return [title, ...fields.map((field) => `    ${formatField(field, sign === "+")}`)];
    })
    .map((line) => `${line}\n`)
    .join("");
}

/** Finds for each later rule the earlier one, and the earlier ones that are left. */
function matchRules<Definition extends RuleDefinition>(
  before: readonly Definition[],
  after: readonly Definition[],
): { pairs: (readonly [Definition | undefined, Definition])[]; deleted: Definition[] } {
  const rest = new Set(before);
  const byId = new Map(before.flatMap((rule) => (rule.id === undefined ? [] : [[rule.id, rule]])));
  const sameId = after.map(({ id }) => (id === undefined ? undefined : byId.get(id)));
  // Those with an id first: another rule may have taken the old name of a renamed one.
  for (const rule of sameId) if (rule !== undefined) rest.delete(rule);
  const byName = new Map([...rest].map((rule) => [rule.name, rule]));
  const pairs = after.map((rule, index) => {
    const same = sameId[index] ?? byName.get(rule.name);
    if (same !== undefined) rest.delete(same);
    return [same, rule] as const;
  });
  return { pairs, deleted: [...rest] };
}

function diffKind<Kind extends RuleKind, Definition extends RuleDefinition>(
  kind: Kind,
  earlier: readonly Definition[] | undefined,
  later: readonly Definition[] | undefined,
  toPlain: (rule: Definition) => PlainObject,
): DifferenceOf<Kind, Definition>[] {
  if (earlier === undefined || later === undefined) return [];
  const { pairs, deleted } = matchRules(earlier, later);
  const changed = pairs.flatMap(([before, after]) => {
    const fields = diffPlain("", before && toPlain(before), toPlain(after));
    if (fields.length === 0) return [];
    return [{ kind, ...(before === undefined ? {} : { before }), after, fields }];
  });
  const gone = deleted.map((before) => {
    return { kind, before, fields: diffPlain("", toPlain(before), undefined) };
  });
  return [...changed, ...gone];
}

function diffPlain(
  path: string,
  before: Plain | undefined,
  after: Plain | undefined,
): FieldDifference[] {
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  const old = entriesOf(before);
  const next = entriesOf(after);
  const isRoot = path === "";
  if (isRoot || (old !== undefined && next !== undefined && hasSameShape(before, after))) {
    const keys = new Set([...(old?.keys() ?? []), ...(next?.keys() ?? [])]);
    return [...keys].flatMap((key) => {
      const inner = typeof key === "number" ? `${path}[${key}]` : isRoot ? key : `${path}.${key}`;
      return diffPlain(inner, old?.get(key), next?.get(key));
    });
  }
  return [
    {
      path,
      ...(before === undefined ? {} : { before }),
      ...(after === undefined ? {} : { after }),
    },
  ];
}

/** Lists of texts are compared as a whole, lists of steps or targets item by item. */
function hasSameShape(before: Plain | undefined, after: Plain | undefined): boolean {
  if (!Array.isArray(before) || !Array.isArray(after)) {
    return Array.isArray(before) === Array.isArray(after);
  }
  return before.length === after.length && typeof before[0] === "object";
}

function entriesOf(value: Plain | undefined): Map<string | number, Plain | undefined> | undefined {
  if (typeof value !== "object") return undefined;
  return Array.isArray(value) ? new Map(value.entries()) : new Map(Object.entries(value));
}

function formatField({ path, before, after }: FieldDifference, isNew: boolean): string {
  if (isNew) return `${path}: ${formatPlain(after)}`;
  return `${path}: ${formatPlain(before)} -> ${formatPlain(after)}`;
}

function formatPlain(value: Plain | undefined): string {
  return value === undefined ? "none" : JSON.stringify(value);
}
