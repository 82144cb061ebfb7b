import type { Tolerance } from "../status/tolerance.ts";

/** Something that is wrong, and what to do. All texts are single lines, and may quote other people. */
export interface Finding {
  /** Stays the same across releases, for scripts: `no-quorum`. */
  readonly code: string;
  /** `critical`: something does not work. `warning`: it may stop. `notice`: it may explain a problem. */
  readonly severity: "critical" | "warning" | "notice";
  readonly summary: string;
  readonly details: readonly string[];
  readonly steps: readonly Step[];
}

/** What to do, with the commands for it. */
export interface Step {
  readonly text: string;
  readonly commands: readonly string[];
}

/** Something that could not be checked. */
export interface Gap {
  readonly what: string;
  readonly why: string;
}

/** What the doctor says, as plain data. */
export interface Diagnosis {
  /** The most severe first. */
  readonly findings: readonly Finding[];
  readonly tolerance: Tolerance;
  /** Such as `3 members`. */
  readonly checked: readonly string[];
  readonly unchecked: readonly Gap[];
}

/** A step with its commands. */
export function step(text: string, ...commands: readonly string[]): Step {
  return { text, commands };
}
