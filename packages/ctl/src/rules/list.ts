import { describeRule, formatInstant, listNamespaces } from "@quorate/operations";
import { allRules, definitionsOf, type RuleSet } from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { formatTable } from "../program/table.ts";
import { openRules } from "./rule-access.ts";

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
  const rows = await listNamespaces(store);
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
