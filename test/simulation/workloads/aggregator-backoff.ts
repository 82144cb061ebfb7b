/** How real senders pause between the attempts of one request, with their default settings. */
import type { SeededRandom } from "../../support/sim/index.ts";

/** All ignore `Retry-After`, as older versions do. `jitter` has the bounds of a factor. */
const programs = {
  prometheus: { firstMillis: 30, factor: 2, maxMillis: 5_000, jitter: [1, 1] },
  vmagent: { firstMillis: 1_000, factor: 2, maxMillis: 60_000, jitter: [1, 1.1] },
  collector: { firstMillis: 5_000, factor: 1.5, maxMillis: 30_000, jitter: [0.5, 1.5] },
} as const;

export type SenderProgram = keyof typeof programs;

/** Half of the runs have only Prometheus, since windows go on closing between their faults. */
export function drawProgram(run: SeededRandom, sender: string): SenderProgram {
  if (run.split("programs").chance(0.5)) return "prometheus";
  return run.split(`program ${sender}`).pick(["prometheus", "vmagent", "collector"] as const);
}

/**
 * The pause after some failures in a row.
 * @param luck - From 0 for the shortest pause to 1 for the longest.
 */
export function pauseAfter(program: SenderProgram, failures: number, luck: number): number {
  const { firstMillis, factor, maxMillis, jitter } = programs[program];
  const millis = Math.min(firstMillis * factor ** (failures - 1), maxMillis);
  return millis * (jitter[0] + luck * (jitter[1] - jitter[0]));
}
