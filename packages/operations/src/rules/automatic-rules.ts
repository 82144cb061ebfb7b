/**
 * Keeps what aggregators have written against explosions when a file is applied that does not know
 * of it. Otherwise the next deployment of the operator's rules would bring the explosion back.
 */
import { automaticAuthor } from "@quorate/placement";
import type { RuleStore } from "@quorate/rule-store";
import {
  type AggregationDefinition,
  aggregationDefinition,
  type AggregationRule,
  diffRules,
  parseSelector,
  type RuleSet,
} from "@quorate/rules";
import { findNamespace } from "./namespaces.ts";
import type { RuleFile } from "./rule-file.ts";

/**
 * Adds the aggregators' changes to files, as a three-way merge would. A rule that the file has
 * changed since is taken from the file.
 *
 * @param note - Gets a sentence for each change that is kept.
 */
export async function withAutomaticRules(
  store: RuleStore,
  files: readonly RuleFile[],
  note: (message: string) => void,
): Promise<readonly RuleFile[]> {
  const merged = files.map(async (file) => {
    const stored = await findNamespace(store, file.namespace);
    return stored === undefined ? file : merge(file, stored.ruleSet, note);
  });
  return await Promise.all(merged);
}

function merge(file: RuleFile, ruleSet: RuleSet, note: (message: string) => void): RuleFile {
  const given = file.rules.aggregationRules;
  const all = ruleSet.aggregationRules ?? [];
  const automatic = all.filter(
    ({ snapshots }) => snapshots.at(-1)?.lastUpdatedBy === automaticAuthor,
  );
  if (given === undefined || automatic.length === 0) return file;
  const edited = given.filter((rule) => !all.some((each) => isSame(rule, operatorsVersion(each))));
  const rules = [...given];
  for (const rule of automatic) {
    const newest = rule.snapshots.at(-1);
    if (newest === undefined || newest.tombstoned) continue;
    const present = aggregationDefinition(newest);
    const before = operatorsVersion(rule);
    const index = given.findIndex(({ id, name }) => id === rule.uuid || name === present.name);
    if (index >= 0 && isSame(given[index], before)) rules[index] = present;
    else if (index >= 0 || before !== undefined || edited.some((each) => replaces(each, present)))
      continue;
    else rules.push(present);
    note(
      `Kept: what an aggregator wrote against an explosion in the rule "${present.name}". ` +
        "To undo that, use rules rollback or rules delete.",
    );
  }
  return { ...file, rules: { ...file.rules, aggregationRules: rules } };
}

/**
 * The last version of a rule that no aggregator wrote; undefined if an aggregator has added the
 * rule.
 */
function operatorsVersion({ snapshots }: AggregationRule): AggregationDefinition | undefined {
  const found = snapshots.findLast(({ lastUpdatedBy }) => lastUpdatedBy !== automaticAuthor);
  return found === undefined || found.tombstoned ? undefined : aggregationDefinition(found);
}

function isSame(
  one: AggregationDefinition | undefined,
  other: AggregationDefinition | undefined,
): boolean {
  if (one === undefined || other === undefined || one.name !== other.name) return false;
  const { id: _id, ...rule } = one;
  return diffRules({ aggregationRules: [other] }, { aggregationRules: [rule] }).length === 0;
}

/**
 * Whether a rule can replace or drop series that an aggregator's rule selects by their metric and
 * job.
 */
function replaces(rule: AggregationDefinition, automatic: AggregationDefinition): boolean {
  if (!rule.aggregate.dropsInputs) return false;
  const { alternatives } = parseSelector(rule.filter);
  return parseSelector(automatic.filter).alternatives.some((selected) => {
    const fixed = new Map(
      selected.flatMap(({ label, operator, value }) => (operator === "=" ? [[label, value]] : [])),
    );
    return alternatives.some((all) =>
      all.every((each) => !fixed.has(each.label) || each.matches(fixed.get(each.label) ?? "")),
    );
  });
}
