/** Draws a fleet of agents and its rounds of troubles, as plain data. */
import { SeededRandom } from "../../support/sim/index.ts";

/** The kinds of rounds; `rounds.ts` says what each does. */
export type RoundKind = "restarts" | "outages" | "overload" | "storm" | "restore";

/** A fleet that is played after a run, on a cluster of its own. */
export interface FleetPlan {
  readonly members: number;
  /** For each host, whether its agent has a data directory. The first two are the deputies. */
  readonly disks: readonly boolean[];
  /** Whether agents hold parts of the catalog, or mirror all of it as on etcd. */
  readonly isPartial: boolean;
  /**
   * Each round draws its troubles from its own seed, so that leaving one out does not change the
   * others.
   */
  readonly rounds: readonly { readonly kind: RoundKind; readonly seed: number }[];
}

const kinds: readonly RoundKind[] = [
  "restarts",
  "outages",
  "overload",
  "storm",
  "storm",
  "restore",
];

/** The fleet of a seed. @param first - The kind of its first round. @default drawn */
export function drawFleet(seed: bigint, first?: RoundKind): FleetPlan {
  const random = new SeededRandom(seed).split("fleet");
  const own = [first ?? random.pick(kinds), random.pick(kinds), random.pick(kinds)];
  return {
    members: random.pick([1, 3, 3]),
    disks: Array.from({ length: random.between(3, 6) }, () => random.chance(0.5)),
    // Only etcd has mirrors, and it promises nothing under overload.
    isPartial: random.chance(0.7) || own.includes("overload"),
    rounds: own.map((kind) => ({ kind, seed: random.nextInt(2 ** 30) })),
  };
}
