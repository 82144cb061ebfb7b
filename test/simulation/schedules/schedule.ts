import { plainPlan, type Plan } from "../plan/plan.ts";
import { runPlan, type RunResult } from "../run-plan.ts";
import type { Stage } from "./stage.ts";

/** A story that leads to where a known bug would show, judged by all checkers. */
export interface Schedule {
  /** Says what happens, as a sentence without a full stop. */
  readonly name: string;
  /** Known bugs, as `C6`, and promises, as `P6`, that it is about: planted bugs name them. */
  readonly rows: readonly string[];
  /** What differs from the plain plan. */
  readonly plan?: Partial<Plan>;
  /** How long the script may take. @default five minutes */
  readonly withinMillis?: number;
  readonly script: (stage: Stage) => Promise<void>;
}

/** The log follows closely: who was away gets a state instead of entries. */
export const shortLog: Partial<Plan> = {
  workloads: [],
  timing: { ...plainPlan.timing, snapshotCount: 10, catchupEntries: 5 },
};

/** Plays a schedule with the chances of a seed. */
export function runSchedule(
  { plan, script, withinMillis }: Schedule,
  seed: bigint,
  onLine?: (line: string) => void,
): Promise<RunResult> {
  const own = { ...plainPlan, probeMillis: 20, ...plan, seed: seed.toString() };
  return runPlan(own, { script, withinMillis, onLine });
}
