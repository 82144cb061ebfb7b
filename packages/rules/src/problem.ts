/** What is wrong with rules, where, and what would be right. */
export interface RuleProblem {
  /** An error keeps rules from being stored; a warning says that they hardly do what is meant. */
  readonly severity: "error" | "warning";
  /** The place in the document, such as `mappingRules[2].storagePolicies[0]`. */
  readonly path: string;
  /** The rule, such as `mapping rule "cpu"`; absent if the problem is not of a single rule. */
  readonly rule?: string;
  readonly message: string;
  /** Two rules want the same name: M3's API answers 409, and 400 for all else. */
  readonly isConflict?: boolean;
  /** The line, from 1, if the rules were read from a text. */
  readonly line?: number;
  /** The column, from 1. */
  readonly column?: number;
}

/** Prints a problem in one line, as compilers do: editors make a link of it. */
export function formatProblem(problem: RuleProblem, file = "rules"): string {
  const { severity, path, rule, message, line, column } = problem;
  const place = line === undefined ? file : `${file}:${line}:${column ?? 1}`;
  const parts = [place, severity, rule, path, message];
  return parts
    .map((part) => shorten(part ?? ""))
    .filter((part) => part !== "")
    .join(": ");
}

/** Leaves out the middle of a very long text, which many messages may repeat. */
export function shorten(text: string): string {
  return text.length <= 1_000 ? text : `${text.slice(0, 500)}…${text.slice(-499)}`;
}
