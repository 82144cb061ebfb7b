/** Budgets as text. Rule files and the store spell them this way. */
import type { BudgetDefinition } from "../change/rule-definition.ts";
import { parseCount, readMatch } from "./aggregation-rule.ts";
import { ObjectReader, type Report } from "./object-reader.ts";
import { type PlainObject, type PlainOptions, withoutEmpty } from "./plain.ts";
import type { Tree } from "./tree.ts";

/** The selector of a budget without `match`. */
export const allSeries = "{}";
const totalName = "total";

/** Reads an entry of `budgets`, and fills in what it leaves out. */
export function readBudget(tree: Tree, path: string, report: Report): BudgetDefinition {
  const entry = new ObjectReader(tree, path, "a budget", report);
  const id = entry.optionalText("id");
  const name = entry.has("total") ? (entry.optionalText("name") ?? totalName) : entry.text("name");
  const filter = entry.has("match") ? readMatch(entry) : allSeries;
  const tenant = entry.optionalText("tenant");
  const per = entry.optionalText("per");
  const [share, limit, total] = ["share", "limit", "total"].map((key) =>
    entry.parsed(key, (text) => parseCount(text, key)),
  );
  entry.finish();
  const budget = {
    ...(tenant !== undefined && { tenant }),
    ...(per !== undefined && { per }),
    ...(share !== undefined && { share }),
    ...(limit !== undefined && { limit }),
    ...(total !== undefined && { total }),
  };
  return { ...(id !== undefined && id !== "" && { id }), name, filter, tags: [], budget };
}

/** Turns a budget into what a document holds, without the defaults. */
export function plainBudget(
  { id, name, filter, budget }: BudgetDefinition,
  { ids = false }: PlainOptions = {},
): PlainObject {
  return withoutEmpty({
    id: ids ? id : undefined,
    name: budget.total !== undefined && name === totalName ? undefined : name,
    match: filter === allSeries ? undefined : filter,
    ...budget,
  });
}
