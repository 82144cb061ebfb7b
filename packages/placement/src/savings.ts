/** What the rules save in one shard set. The figures of all shard sets add up. */
export interface Savings {
  /** The series that rules aggregate, without those that have stopped. */
  readonly inputs: number;
  /** The series that rules make of them. */
  readonly outputs: number;
  /** The inputs that do not pass through, less the outputs. It is negative if rules add series. */
  readonly saved: number;
  readonly rules: readonly RuleSaving[];
  /** The last day, or the time since the instance started, oldest first. The last point is now. */
  readonly history: readonly SavingPoint[];
}

/** The series of one rule. */
export interface RuleSaving {
  readonly rule: string;
  readonly inputs: number;
  readonly outputs: number;
  /** The new labels that have ended the rule's saving, the one with the most values first. */
  readonly lostTo: readonly string[];
}

/** The figures of {@link Savings} at one time. */
export interface SavingPoint extends Pick<Savings, "inputs" | "saved"> {
  readonly atMillis: number;
}

/** The name under which M3's rules, converted inputs and the smallest of many rules count. */
export const otherRules = "(other)";
