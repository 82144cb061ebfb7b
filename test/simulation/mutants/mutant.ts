import type { Focus } from "../plan/focus.ts";

/** A bug of one line, most of them once made by somebody; the simulator must find it (D13). */
export interface Mutant {
  readonly name: string;
  /** What the changed code does wrong, after "it". */
  readonly fault: string;
  /** Number in `PROMISES.md`: schedules with the same one are played first. */
  readonly row: string;
  /** Whether no schedule finds it, only plans that seeds draw. @default false */
  readonly needsSeeds?: boolean;
  /** Theme of every second plan in the search. @default none */
  readonly focus?: Focus;
  /** The file's path from the root of the repository. */
  readonly file: string;
  /** Occurs exactly once there. */
  readonly find: string;
  readonly replace: string;
}

/** A schedule with the chances of a seed, or the plan that a seed draws. */
export interface Play {
  readonly seed: string;
  /** Name of the schedule. @default none: a drawn plan */
  readonly schedule?: string | undefined;
  /** Theme of the drawn plan. @default as the seed draws it */
  readonly focus?: Focus | undefined;
}

/** What a process is told to play, until something fails. */
export interface Order {
  readonly plays: readonly Play[];
  /** Whether it prints the story. */
  readonly isTold: boolean;
}

/** What became of a play. */
export interface Played {
  readonly play: Play;
  /** The broken promise and what was seen; undefined when every promise held. */
  readonly failure: string | undefined;
}
