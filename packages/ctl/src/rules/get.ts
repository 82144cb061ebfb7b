import { ruleText } from "@quorate/operations";
import {
  allRules,
  definitionsOf,
  formatRules,
  type RuleDefinition,
  type RuleDefinitions,
} from "@quorate/rules";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import { printRules } from "./list.ts";
import { openRules } from "./rule-access.ts";

/** Prints the rules of a namespace as a file that `apply` takes back. */
export async function get(
  context: Context,
  flags: { readonly environment: string | undefined },
  [namespace = "default", ...names]: readonly string[],
): Promise<void> {
  const store = await openRules(context, flags);
  const stored = await store.get(namespace);
  const { output, globals } = context;
  // The default output is a file; a table needs an explicit -o table.
  if (globals.output === "table") return printRules(context, stored.ruleSet);
  const rules = { ...definitionsOf(stored.ruleSet), namespace };
  if (names.length > 0) {
    const format = globals.output === "json" ? "json" : "yaml";
    return output.write(formatRules(chooseRules(rules, names), { format }));
  }
  output.write(
    globals.output === "json" ? formatRules(rules, { format: "json" }) : ruleText(stored),
  );
}

function chooseRules(rules: RuleDefinitions, names: readonly string[]): RuleDefinitions {
  const all = allRules(rules).map(({ rule }) => rule);
  const missing = names.find((name) => !all.some((rule) => rule.name === name));
  if (missing !== undefined) {
    const known = all.map(({ name }) => `"${name}"`).join(", ");
    throw new Failure(
      "error",
      `Cannot find rule "${missing}" in "${rules.namespace}": it has ${known}`,
    );
  }
  const isChosen = ({ name }: RuleDefinition): boolean => names.includes(name);
  return {
    ...rules,
    ...(rules.aggregationRules && { aggregationRules: rules.aggregationRules.filter(isChosen) }),
    ...(rules.budgets && { budgets: rules.budgets.filter(isChosen) }),
    ...(rules.thinningRules && { thinningRules: rules.thinningRules.filter(isChosen) }),
    mappingRules: rules.mappingRules.filter(isChosen),
    rollupRules: rules.rollupRules.filter(isChosen),
  };
}
