import type { RuleProblem } from "../problem.ts";
import type { ParsedRules } from "./parse-rules.ts";

const fields = new Map([
  ["rules", "aggregationRules"],
  ["mappingRules", "mappingRules"],
  ["rollupRules", "rollupRules"],
  ["budgets", "budgets"],
  ["thinning", "thinningRules"],
] as const);

/**
 * Makes one document of several for the same namespace. Problems are found in the one they are of.
 */
export function joinDocuments(documents: readonly ParsedRules[]): ParsedRules {
  const [first] = documents;
  if (first !== undefined && documents.length === 1) return first;
  const namespace = documents.find((each) => each.namespace !== undefined)?.namespace;
  const has = (field: keyof ParsedRules): boolean => documents.some((each) => field in each);
  const origins = new Map<string, { document: ParsedRules; path: string }>();
  for (const [key, field] of fields) {
    const all = documents.flatMap((document) =>
      (document[field] ?? []).map((_, index) => ({ document, path: `${key}[${index}]` })),
    );
    for (const [index, origin] of all.entries()) origins.set(`${key}[${index}]`, origin);
  }
  const locate = (problem: RuleProblem): RuleProblem[] => {
    const rule = problem.path.slice(0, problem.path.indexOf("]") + 1);
    const { document = first, path = rule } = origins.get(rule) ?? {};
    return (
      document?.locate([{ ...problem, path: path + problem.path.slice(rule.length) }]) ?? [problem]
    );
  };
  return {
    ...(namespace !== undefined && { namespace }),
    ...(has("aggregationRules") && {
      aggregationRules: documents.flatMap((each) => each.aggregationRules ?? []),
    }),
    ...(has("mappingRules") && {
      mappingRules: documents.flatMap((each) => each.mappingRules ?? []),
    }),
    ...(has("rollupRules") && { rollupRules: documents.flatMap((each) => each.rollupRules ?? []) }),
    ...(has("budgets") && { budgets: documents.flatMap((each) => each.budgets ?? []) }),
    ...(has("thinningRules") && {
      thinningRules: documents.flatMap((each) => each.thinningRules ?? []),
    }),
    locate: (problems) => problems.flatMap(locate),
    ...(has("omissions") && { omissions: documents.flatMap((each) => each.omissions ?? []) }),
  };
}
