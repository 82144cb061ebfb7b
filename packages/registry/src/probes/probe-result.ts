import type { Status } from "../definitions.ts";

/** What a probe found. */
export interface ProbeResult {
  readonly status: Status;
  readonly output: string;
  /** The probe failed for a reason of the process that made it; the service may be healthy. */
  readonly isOwnTrouble?: boolean;
}

/** How much of a body or of a script's output is kept. */
export const maxOutputBytes = 4_096;
