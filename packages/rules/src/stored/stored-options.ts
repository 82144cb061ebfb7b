/**
 * The options of all versions of the rules of a namespace, stored beside M3's value as JSON:
 *
 * ```text
 * {"format":1,"versions":{"rollup 5f0c… 1767225600000000000 1767225660000000000":{"type":"gauge"}}}
 * ```
 *
 * An entry names its version by kind, id of the rule, time of the change and cut-over, never by
 * position. A writer that knows nothing of options may therefore add and drop versions: those that
 * it adds have no options, and the others keep theirs. If one change gives a rule several versions
 * with the same cut-over, only the last ever holds, and the entry is for that one.
 *
 * The same value holds the aggregation rules, under `rules`: see `stored-aggregations.ts`. Their
 * versions with `gaps: keep-total` are named under `keepTotal`, because a release that does not
 * know a key of a rule skips the whole rule. Such a release keeps every total anyway.
 *
 * Budgets are under `budgets` and thinning rules under `thinning`, in the same form. A release that
 * does not know such a key uses the other rules, and refuses to change them.
 */
import { decodeUtf8 } from "@quorate/encoding";
import { ObjectReader } from "../document/object-reader.ts";
import { plainRuleOptions, readOptions } from "../document/rule-options.ts";
import { type Tree } from "../document/tree.ts";
import {
  type AggregationRule,
  type AggregationSnapshot,
  type NamespaceSnapshot,
  type Rule,
  type RuleSet,
  type RuleSnapshot,
} from "../model.ts";
import { shorten } from "../problem.ts";
import {
  plainHistory,
  readHistory,
  storedAggregations,
  storedBudgets,
  storedThinning,
} from "./stored-aggregations.ts";
import { StoredFormError } from "./stored-form-error.ts";

const format = 1;

/** Encodes what `encodeRuleSet` leaves out. @returns Undefined if there is nothing. */
export function encodeRuleOptions(ruleSet: RuleSet): Uint8Array | undefined {
  const { mappingRules, rollupRules } = ruleSet;
  const keepTotal: string[] = [];
  const aggregationRules = mapAggregations(ruleSet.aggregationRules, (snapshot, name) => {
    const { keepsTotal, ...options } = snapshot.options ?? {};
    if (keepsTotal && name !== undefined) keepTotal.push(name);
    return keepsTotal ? { ...snapshot, options } : snapshot;
  });
  const rules = plainHistory(storedAggregations, ruleSet.uuid, aggregationRules);
  const budgets = plainHistory(storedBudgets, ruleSet.uuid, ruleSet.budgets);
  const thinning = plainHistory(storedThinning, ruleSet.uuid, ruleSet.thinningRules);
  const entries = [
    ...mappingRules.flatMap((rule) => [...namedVersions("mapping", rule)]),
    ...rollupRules.flatMap((rule) => [...namedVersions("rollup", rule)]),
  ]
    .map(([name, { options }]) => [name, plainRuleOptions(options)] as const)
    .filter(([, options]) => Object.keys(options).length > 0);
  if (entries.length === 0 && (rules ?? budgets ?? thinning) === undefined) return undefined;
  const root = { format, versions: Object.fromEntries(entries), rules, budgets, thinning };
  return new TextEncoder().encode(
    JSON.stringify(keepTotal.length > 0 ? { ...root, keepTotal } : root),
  );
}

/**
 * Gives decoded rules their options and aggregation rules. Entries for other versions are ignored.
 * Options that only a newer Quorate knows are listed in {@link RuleSet.unsupported}.
 *
 * @param bytes - Of {@link encodeRuleOptions}.
 * @param deletion - See `lastDeletion`. Aggregation rules from before it stay deleted, also if M3
 *   has deleted the namespace and created it again.
 * @throws {@link StoredFormError} if the bytes are damaged or have another format.
 */
export function withRuleOptions(
  ruleSet: RuleSet,
  bytes: Uint8Array | undefined,
  deletion?: NamespaceSnapshot,
): RuleSet {
  if (bytes === undefined) return ruleSet;
  const unsupported = new Set(ruleSet.unsupported);
  const { entries, keepTotal, ...trees } = readRoot(bytes, unsupported);
  const attach = <Snapshot extends RuleSnapshot>(kind: string, rule: Rule<Snapshot>) => {
    const names = new Map([...namedVersions(kind, rule)].map(([name, each]) => [each, name]));
    const snapshots = rule.snapshots.map((snapshot) => {
      const name = names.get(snapshot);
      const entry = name === undefined ? undefined : entries.get(name);
      if (entry === undefined) return snapshot;
      const reader = new ObjectReader(entry, "", "options", (_, message) => {
        unsupported.add(`options of ${kind} rule "${shorten(snapshot.name)}": ${shorten(message)}`);
      });
      const options = readOptions(reader);
      reader.finish();
      return options === undefined ? snapshot : { ...snapshot, options };
    });
    return { ...rule, snapshots };
  };
  const mappingRules = ruleSet.mappingRules.map((rule) => attach("mapping", rule));
  const rollupRules = ruleSet.rollupRules.map((rule) => attach("rollup", rule));
  const aggregationRules = mapAggregations(
    readHistory(storedAggregations, trees.rules, ruleSet, deletion, unsupported),
    (snapshot, name) =>
      name !== undefined && keepTotal.has(name)
        ? { ...snapshot, options: { ...snapshot.options, keepsTotal: true } }
        : snapshot,
  );
  const budgets = readHistory(storedBudgets, trees.budgets, ruleSet, deletion, unsupported);
  const thinningRules = readHistory(storedThinning, trees.thinning, ruleSet, deletion, unsupported);
  return {
    ...ruleSet,
    mappingRules,
    rollupRules,
    ...(aggregationRules && { aggregationRules }),
    ...(budgets && { budgets }),
    ...(thinningRules && { thinningRules }),
    ...(unsupported.size > 0 && { unsupported: [...unsupported] }),
  };
}

/** Replaces each version of aggregation rules. A version that never takes effect has no name. */
function mapAggregations(
  rules: readonly AggregationRule[] | undefined,
  replace: (snapshot: AggregationSnapshot, name: string | undefined) => AggregationSnapshot,
): readonly AggregationRule[] | undefined {
  return rules?.map((rule) => {
    const named = [...namedVersions("aggregation", rule)];
    const names = new Map(named.map(([name, each]) => [each, name]));
    return { ...rule, snapshots: rule.snapshots.map((each) => replace(each, names.get(each))) };
  });
}

function namedVersions<Snapshot extends RuleSnapshot>(
  kind: string,
  { uuid, snapshots }: Rule<Snapshot>,
): ReadonlyMap<string, Snapshot> {
  return new Map(
    snapshots.map((each) => [
      `${kind} ${uuid} ${each.lastUpdatedAtNanos} ${each.cutoverNanos}`,
      each,
    ]),
  );
}

function readRoot(
  bytes: Uint8Array,
  unsupported: Set<string>,
): {
  entries: ReadonlyMap<string, Tree>;
  rules: Tree;
  budgets: Tree;
  thinning: Tree;
  keepTotal: ReadonlySet<Tree>;
} {
  const fail = (problem: string): never => {
    throw new StoredFormError("options", problem);
  };
  let tree: Tree;
  try {
    tree = toTree(JSON.parse(decodeUtf8(bytes) ?? ""));
  } catch {
    return fail("expected JSON");
  }
  const root = new ObjectReader(tree, "", "an object", (_, message) => fail(message));
  const found = root.text("format");
  if (found !== String(format)) fail(`expected format ${format}, found ${shorten(found)}`);
  const versions = root.take("versions");
  if (!(versions instanceof Map)) return fail('expected "versions" with keys and values');
  for (const key of tree instanceof Map ? tree.keys() : [])
    if (!["format", "versions", "rules", "budgets", "thinning", "keepTotal"].includes(key))
      unsupported.add(`"${shorten(key)}" beside the options`);
  const keepTotal = root.take("keepTotal") ?? [];
  if (!Array.isArray(keepTotal)) return fail('expected a list under "keepTotal"');
  return {
    entries: versions,
    rules: root.take("rules"),
    budgets: root.take("budgets"),
    thinning: root.take("thinning"),
    keepTotal: new Set<Tree>(keepTotal),
  };
}

function toTree(value: unknown): Tree {
  if (value === null) return null;
  if (typeof value !== "object") return String(value);
  if (Array.isArray(value)) return value.map(toTree);
  return new Map(Object.entries(value).map(([key, inner]) => [key, toTree(inner)]));
}
