import type { Tolerance } from "../members/tolerance.ts";
import { firstOf } from "./wording.ts";

/**
 * A problem and its remedy. All texts are single lines, and may quote untrusted names and errors.
 */
export interface Finding {
  /** An identifier for scripts, such as `no-quorum`. Stable across releases. */
  readonly code: string;
  /**
   * `critical`: something does not work. `warning`: it may stop. `notice`: it may explain a
   * problem.
   */
  readonly severity: "critical" | "warning" | "notice";
  readonly summary: string;
  readonly details: readonly string[];
  readonly steps: readonly Step[];
}

/** One step of a remedy, with the commands to run. */
export interface Step {
  readonly text: string;
  readonly commands: readonly string[];
}

/** Something that could not be checked. */
export interface Unchecked {
  readonly what: string;
  readonly why: string;
}

/** The doctor's result, as plain data. */
export interface Diagnosis {
  /** The findings, the most severe first. */
  readonly findings: readonly Finding[];
  readonly tolerance: Tolerance;
  /** What was examined, such as `3 members`. */
  readonly checked: readonly string[];
  readonly unchecked: readonly Unchecked[];
}

/** A step with its commands. */
export function step(text: string, ...commands: readonly string[]): Step {
  return { text, commands };
}

/** One finding whose details list the cases; no finding if there are no cases. */
export function findingIfAny(
  cases: readonly string[],
  finding: Omit<Finding, "details">,
): readonly Finding[] {
  return cases.length === 0 ? [] : [{ ...finding, details: firstOf(cases) }];
}
