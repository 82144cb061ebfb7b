/** Moves the members of a plan far apart, with the settings that the manual names for that (V5). */
import type { SeededRandom } from "../../support/sim/index.ts";
import { defaultMemberLimits } from "@quorate/server";
import type { Plan } from "./plan.ts";

/** Draws a round trip of up to a second. Faults are stretched with the election timeout. */
export function atDistance(plan: Plan, random: SeededRandom): Plan {
  const roundTripMillis = random.pick([300, 1_000, random.between(50, 1_000)]);
  const electionMillis = roundTripMillis <= 300 ? 1_000 : 5 * roundTripMillis;
  const stretch = (millis: number): number => Math.ceil(millis * Math.sqrt(electionMillis / 1_000));
  return {
    ...plan,
    roundTripMillis,
    timing: {
      ...plan.timing,
      tickMillis: 100,
      electionTicks: Math.ceil(electionMillis / 100),
      requestTimeoutMillis: 5_000 + 2 * electionMillis,
      // With one small entry for each round trip, a member that is behind would never catch up.
      limits: defaultMemberLimits,
    },
    faultyMillis: stretch(plan.faultyMillis),
    faults: plan.faults.map((fault) => ({
      ...fault,
      atMillis: stretch(fault.atMillis),
      forMillis: stretch(fault.forMillis),
    })),
  };
}
