import { formatInstant } from "@quorate/operations/text";
import { allRules, definitionsOf, type RuleSet } from "@quorate/rules";
import type { StoredRuleSet } from "@quorate/rule-store";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { describeRule } from "./describe-rule.ts";
import { openRules, toMillis } from "./rule-access.ts";

/** Lists namespaces, or the rules of one. */
export async function list(
  context: Context,
  flags: { readonly environment: string | undefined },
  [namespace]: readonly string[],
): Promise<void> {
  const store = await openRules(context, flags);
  if (namespace !== undefined) {
    await printRules(context, (await store.get(namespace)).ruleSet);
    return;
  }
  const { namespaces } = await store.namespaces();
  const live = namespaces.filter(({ snapshots }) => snapshots.at(-1)?.tombstoned === false);
  const rows = await Promise.all(live.map(async ({ name }) => toRow(await store.get(name))));
  await context.output.print(rows, () =>
    formatTable(
      ["namespace", "version", "rules", "mapping rules", "rollup rules", "changed", "by"],
      rows.map((row) => [
        row.namespace,
        String(row.version),
        String(row.aggregationRules),
        String(row.mappingRules),
        String(row.rollupRules),
        formatInstant(row.lastUpdatedAtMillis),
        row.lastUpdatedBy,
      ]),
    ),
  );
}

function toRow({ ruleSet, version }: StoredRuleSet) {
  const { mappingRules, rollupRules, aggregationRules = [] } = definitionsOf(ruleSet);
  return {
    namespace: ruleSet.namespace,
    version,
    aggregationRules: aggregationRules.length,
    mappingRules: mappingRules.length,
    rollupRules: rollupRules.length,
    lastUpdatedAtMillis: toMillis(ruleSet.lastUpdatedAtNanos),
    lastUpdatedBy: ruleSet.lastUpdatedBy,
  };
}

/** Prints one line for each rule that is not deleted. */
export async function printRules({ output }: Context, ruleSet: RuleSet): Promise<void> {
  const rows = allRules(definitionsOf(ruleSet)).map(({ kind, rule }) => {
    return { kind, name: rule.name, filter: rule.filter, does: describeRule(rule) };
  });
  await output.print(rows, () =>
    formatTable(
      ["kind", "rule", "filter", "does"],
      rows.map(({ kind, name, filter, does }) => [kind, name, filter, does]),
    ),
  );
}
