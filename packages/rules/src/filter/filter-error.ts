/** A filter that cannot be read: what is wrong, where, and what would be right. */
export class FilterError extends Error {
  override readonly name = "FilterError";
  readonly code = "invalid-filter";
  /** The whole filter. */
  readonly filter: string;
  /** Index in {@link filter} of the character where the problem begins. */
  readonly position: number;
  /** What is wrong, such as `range "z-a" runs backwards`. */
  readonly problem: string;
  /** What would be right, such as `write "a-z"`. */
  readonly remedy: string;

  /** Name of the rule, where it is known. */
  readonly rule: string | undefined;

  constructor(filter: string, { position, problem, remedy }: FilterProblem, rule?: string) {
    const of = rule === undefined ? "" : ` of rule "${rule}"`;
    super(
      `Cannot read filter "${filter}"${of} at character ${position + 1}: ${problem}; ${remedy}`,
    );
    this.rule = rule;
    this.filter = filter;
    this.position = position;
    this.problem = problem;
    this.remedy = remedy;
  }

  /** The same error with the name of the rule. */
  ofRule(rule: string): FilterError {
    return new FilterError(this.filter, this, rule);
  }
}

/** The parts of a {@link FilterError}. */
export interface FilterProblem {
  readonly position: number;
  readonly problem: string;
  readonly remedy: string;
}
