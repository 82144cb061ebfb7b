/** What writers and readers of metric rules saw. */

/** One change of one rule. */
export interface RuleChangeRecord {
  readonly author: string;
  readonly namespace: string;
  /** Stands in the rule's filter, and nowhere else. */
  readonly token: string;
  /**
   * `made`: confirmed; `refused`: certainly not made, now or later; `unknown`: the store never
   * said.
   */
  readonly outcome: "made" | "refused" | "unknown";
  /** The revision of the rule set with the change, if that was confirmed. */
  readonly revision: number;
}

/** All rules as a reader showed them from a moment on. */
export interface SeenRules {
  readonly atMillis: number;
  readonly revision: number;
  /** `name@version`, with a minus before those that are deleted. */
  readonly namespaces: string;
  /** Revision of each rule set, by its namespace. */
  readonly ruleSets: ReadonlyMap<string, number>;
}

/** The whole life of one reader. */
export interface RuleReader {
  readonly name: string;
  readonly seen: readonly SeenRules[];
}

/** A change that all readers must show soon. */
export interface LastRuleChange {
  readonly revision: number;
  readonly withinMillis: number;
}
