import { type RuleDocument } from "../change/rule-definition.ts";
import { shorten, type RuleProblem } from "../problem.ts";
import { readAggregationRule } from "./aggregation-rule.ts";
import { readBudget } from "./budget.ts";
import { cleanText, decodeText, findForeignLine, findMixedTabs } from "./decode-text.ts";
import { documentLimits } from "./limits.ts";
import { ObjectReader, type Report } from "./object-reader.ts";
import { omissionsOf } from "./omissions.ts";
import { readMappingRule, readRollupRule } from "./read-rules.ts";
import { type SyntaxProblem } from "./parse-yaml.ts";
import { readTrees, type TreeDocument } from "./read-trees.ts";
import { readThinning } from "./thinning.ts";
import { type Tree } from "./tree.ts";

/** A text that does not hold rules, with all that is wrong. */
export class RuleDocumentError extends Error {
  override readonly name = "RuleDocumentError";
  readonly code = "malformed-rule-document";
  /** The problems that were found; at least one. */
  readonly problems: readonly RuleProblem[];

  constructor(problems: readonly RuleProblem[]) {
    const [first] = problems;
    const more = problems.length > 1 ? `, and ${problems.length - 1} more` : "";
    const place = first?.line === undefined ? "" : ` in line ${first.line}`;
    const parts = [`Cannot read rules${place}`, first?.rule, first?.path, first?.message];
    super(
      parts
        .map((part) => shorten(part ?? ""))
        .filter((part) => part !== "")
        .join(": ") + more,
    );
    this.problems = problems;
  }
}

/** Rules as they were read from a text. */
export interface ParsedRules extends RuleDocument {
  /** Adds line and column to problems that were found in these rules later. */
  readonly locate: (problems: readonly RuleProblem[]) => RuleProblem[];
  /**
   * The keys that the text leaves out: an error for a missing `interval`, for which `1m` is filled
   * in, and a warning for a missing `type`. Whoever takes a file from a user must report them.
   * Absent if there are none.
   */
  readonly omissions?: readonly RuleProblem[];
}

/**
 * Reads documents in YAML or JSON, such as
 *
 * ```yaml
 * namespace: default
 * mappingRules:
 *   - name: cpu
 *     filter: name:cpu_*
 *     storagePolicies: [1m:40d]
 * ```
 *
 * @returns One for each document of the text; at least one.
 * @throws {@link RuleDocumentError} with every problem, up to 100.
 */
export function parseRules(given: string | Uint8Array): ParsedRules[] {
  const documents = parseText(given, (tree, report) => ({ ...readDocument(tree, report), tree }));
  return documents.map(({ tree, ...rules }) => {
    const omissions = rules.locate(omissionsOf(tree, rules.aggregationRules ?? []));
    return omissions.length === 0 ? rules : { ...rules, omissions };
  });
}

/**
 * Reads all documents of a text with `read`.
 *
 * @throws {@link RuleDocumentError} with every problem, up to 100.
 */
export function parseText<Value extends object>(
  given: string | Uint8Array,
  read: (tree: Tree, report: Report) => Value,
): (Value & Pick<ParsedRules, "locate">)[] {
  const { characters } = documentLimits;
  if (given.length > characters) throw failure(`it is longer than ${characters} characters`);
  const text = typeof given === "string" ? given : decodeText(given);
  if (text === undefined) {
    const line = typeof given === "string" ? 1 : findForeignLine(given);
    throw failure("expected UTF-8, found other bytes; save the file as UTF-8", line);
  }
  if (text.includes("\0")) throw failure("expected text, found binary data");
  const syntax: SyntaxProblem[] = [];
  const documents = readTrees(cleanText(text), syntax);
  if (syntax.length > 0) {
    const found = syntax.map((problem) => ({ severity: "error" as const, path: "", ...problem }));
    throw new RuleDocumentError(withTabNamed(found, text, Infinity));
  }
  if (documents.length === 0) throw failure("it is empty");
  const problems: RuleProblem[] = [];
  const values = documents.map((document) => {
    const locate = (found: readonly RuleProblem[]): RuleProblem[] => {
      return found.map((problem) => ({ ...problem, ...document.placeOf(problem.path) }));
    };
    const report: Report = (path, message) => {
      const rule = ruleAt(document, path);
      const named = rule === undefined ? {} : { rule };
      problems.push(...locate([{ severity: "error", path, ...named, message }]));
      if (problems.length === documentLimits.problems)
        throw new RuleDocumentError(problems.sort(comparePlaces));
    };
    return { ...read(document.tree, report), locate };
  });
  if (problems.length > 0)
    throw new RuleDocumentError(withTabNamed(problems.sort(comparePlaces), text, 0));
  return values;
}

/**
 * Puts a tab among spaces before the problems, if it is at most so many lines from the first one.
 */
function withTabNamed(problems: RuleProblem[], text: string, maxLines: number): RuleProblem[] {
  const distanceOf = (line: number): number => Math.abs(line - (problems[0]?.line ?? 0));
  const [line] = findMixedTabs(text).toSorted((a, b) => distanceOf(a) - distanceOf(b));
  if (line === undefined || distanceOf(line) > maxLines) return problems;
  const message = "a tab among spaces counts as two of them; indent with spaces only";
  const tab: RuleProblem = { severity: "error", path: "", line, column: 1, message };
  return [tab, ...problems].slice(0, documentLimits.problems);
}

const importHint = '; "quoratectl rules import" converts the rules of vmagent and Prometheus';

function readDocument(tree: Tree, report: Report): RuleDocument {
  if (Array.isArray(tree)) {
    report(
      "",
      `expected rules with keys and values, found a list: put it under "rules"${importHint}`,
    );
    return {};
  }
  const document = new ObjectReader(tree, "", "rules", report);
  // M3's API calls it `id`, and adds the others.
  const namespace = document.optionalText("namespace") ?? document.optionalText("id");
  document.ignore("$schema", "id", "version", "cutoverMillis");
  const aggregationRules = document.list("rules", (rule, at) =>
    readAggregationRule(rule, at, report),
  );
  const mappingRules = document.list("mappingRules", (rule, at) =>
    readMappingRule(rule, at, report),
  );
  const rollupRules = document.list("rollupRules", (rule, at) => readRollupRule(rule, at, report));
  const budgets = document.list("budgets", (budget, at) => readBudget(budget, at, report));
  const thinningRules = document.list("thinning", (rule, at) => readThinning(rule, at, report));
  const hasThinning = document.isGiven("thinning");
  const hasBudgets = document.isGiven("budgets");
  const hasMapping = document.isGiven("mappingRules");
  const hasRollup = document.isGiven("rollupRules");
  const hasAggregation = document.isGiven("rules");
  const hasAny = hasMapping || hasRollup || hasAggregation || hasBudgets || hasThinning;
  if (tree instanceof Map && !hasAny) {
    report(
      "",
      'it has no rules: expected "rules", "mappingRules" or "rollupRules", if only an empty list' +
        (tree.has("groups") || tree.has("kind") ? importHint : ""),
    );
  }
  document.finish();
  return {
    ...(namespace === undefined ? {} : { namespace }),
    ...(hasMapping ? { mappingRules } : {}),
    ...(hasRollup ? { rollupRules } : {}),
    ...(hasAggregation ? { aggregationRules } : {}),
    ...(hasBudgets ? { budgets } : {}),
    ...(hasThinning ? { thinningRules } : {}),
  };
}

/** Names the rule that a path lies in. */
function ruleAt({ tree }: TreeDocument, path: string): string | undefined {
  const [, key, kind = "aggregation", index] =
    /^(rules|(mapping|rollup|budget|thinning)(?:Rules|s)?)\[(\d+)\]/.exec(path) ?? [];
  if (key === undefined || !(tree instanceof Map)) return undefined;
  const rules: unknown = tree.get(key);
  const rule: unknown = Array.isArray(rules) ? rules[Number(index)] : undefined;
  const name: unknown = rule instanceof Map ? rule.get("name") : undefined;
  return typeof name === "string" ? `${kind} rule "${name}"` : `${kind} rule ${Number(index) + 1}`;
}

function comparePlaces(a: RuleProblem, b: RuleProblem): number {
  return (a.line ?? 0) - (b.line ?? 0) || (a.column ?? 0) - (b.column ?? 0);
}

function failure(message: string, line = 1): RuleDocumentError {
  return new RuleDocumentError([{ severity: "error", path: "", message, line, column: 1 }]);
}
