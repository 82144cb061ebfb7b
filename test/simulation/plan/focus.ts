/** Narrows a plan to one theme: what rarely comes together in a random subset does so there. */
import { SeededRandom } from "../../support/sim/index.ts";
import { defaultMemberLimits } from "@quorate/server";
import { drawFleet } from "../fleets/draw-fleet.ts";
import { drawFaults, type FaultKind } from "./fault.ts";
import type { Plan, WorkloadKind } from "./plan.ts";

/** Themes. */
export const focuses = [
  "membership",
  "elections",
  "outages",
  "reads",
  "snapshots",
  "leases",
  "watches",
  "disks",
  "forgetful",
  "rules",
  "users",
  "aggregator",
  "backups",
  "distance",
  "damage",
  "joining",
  "routers",
  "disasters",
  "overload",
  "apps",
  "discovery",
] as const;

/** One of {@link focuses}. */
export type Focus = (typeof focuses)[number];

interface Theme {
  readonly faults: readonly FaultKind[];
  readonly workloads: readonly WorkloadKind[];
  readonly members: readonly number[];
  /** Mean time between faults. */
  readonly gapMillis: number;
  /** Least time that they last. @default 0 */
  readonly lastMillis?: number;
  /** Length of the safety phase. @default 4 to 15 s */
  readonly faultyMillis?: readonly [number, number];
  readonly change?: (plan: Plan, random: SeededRandom) => Partial<Plan>;
}

const disturbances = ["crash", "crash-at-effect", "isolate", "split", "transfer", "reset"] as const;

/** The replicas have faults of their own. */
const aggregation: Theme = {
  faults: [...disturbances, "reset-clients", "cut-clients", "half-open-clients", "pause-client"],
  workloads: ["aggregator"],
  members: [1, 1, 3],
  gapMillis: 6_000,
  faultyMillis: [20_000, 60_000],
  // Results can only be recorded where there is space.
  change: ({ machine }) => ({ machine: { ...machine, quotaBytes: 0 } }),
};

const themes: Readonly<Record<Exclude<Focus, "disasters">, Theme>> = {
  membership: {
    faults: [...disturbances, "pause", "wipe", "add-member", "add-member", "remove-member"],
    workloads: ["kv"],
    members: [3, 3, 4, 5],
    gapMillis: 500,
  },
  elections: {
    faults: [...disturbances, "one-way", "clog", "bad-links", "slow-disk", "pause"],
    workloads: ["kv"],
    members: [3, 5, 5],
    gapMillis: 400,
  },
  outages: {
    faults: ["isolate", "split", "crash-all", "pause", "clog", "slow-disk"],
    workloads: ["kv", "registry", "election"],
    members: [1, 3, 3, 5],
    gapMillis: 3_000,
    lastMillis: 6_000,
    faultyMillis: [20_000, 30_000],
  },
  overload: {
    faults: ["slow", "slow", "slow-all", "slow-all", "pause", "crash", "transfer", "reset-clients"],
    workloads: ["kv", "lease", "mutex", "registry"],
    members: [1, 3, 3, 5],
    gapMillis: 3_000,
    lastMillis: 2_000,
    faultyMillis: [10_000, 30_000],
    change: ({ machine, seed }) => ({
      machine: { ...machine, workMillis: 0.05 },
      fleet: drawFleet(BigInt(seed), "overload"),
    }),
  },
  apps: {
    faults: [...disturbances, "pause", "clog", "reset-clients", "cut-clients", "half-open-clients"],
    workloads: ["app"],
    members: [1, 3, 3],
    gapMillis: 800,
  },
  reads: {
    faults: ["isolate", "split", "one-way", "pause", "clog", "bad-links", "transfer"],
    workloads: ["kv"],
    members: [3, 5, 5],
    gapMillis: 700,
    change: () => ({ probeMillis: 10 }),
  },
  distance: {
    faults: [...disturbances, "pause", "restart", "half-open", "add-member"],
    workloads: ["kv", "lease"],
    members: [3, 5, 5],
    gapMillis: 2_000,
    change: () => ({ probeMillis: 100 }),
  },
  // The damage comes after the run, in a cluster of its own.
  damage: {
    faults: [],
    workloads: [],
    members: [3],
    gapMillis: 1_000,
    faultyMillis: [1, 2],
    change: () => ({ isDamagePlayed: true }),
  },
  // So does the fleet.
  discovery: {
    faults: [],
    workloads: [],
    members: [1],
    gapMillis: 1_000,
    faultyMillis: [1, 2],
    change: ({ seed }) => ({ isDamagePlayed: false, fleet: drawFleet(BigInt(seed)) }),
  },
  // Faults begin while the cluster is being founded, and nobody replaces a lost disk.
  joining: {
    faults: [
      ...disturbances,
      "crash-all",
      "pause",
      "one-way",
      "disk-error",
      "wipe",
      "wipe",
      "wipe",
      "wipe",
      "bit-flip",
    ],
    workloads: ["kv"],
    members: [3, 3, 4, 5, 5],
    gapMillis: 1_500,
    faultyMillis: [20_000, 60_000],
    change: ({ members }) => ({ joinListed: members, isCoreHealedAlone: false }),
  },
  snapshots: {
    faults: [...disturbances, "pause", "clog", "slow-disk", "bad-links", "crash-all", "restart"],
    workloads: ["kv", "watch"],
    members: [3, 3, 5],
    gapMillis: 700,
    change: ({ timing }, random) => ({
      timing: { ...timing, snapshotCount: random.between(5, 20), catchupEntries: 1 },
    }),
  },
  backups: {
    faults: [...disturbances, "pause", "clog", "restart", "add-member"],
    workloads: ["kv", "lease", "maintenance", "backup"],
    members: [1, 3, 3],
    gapMillis: 900,
    change: ({ timing }, random) => ({
      timing: { ...timing, snapshotCount: random.between(5, 20), catchupEntries: 1 },
    }),
  },
  leases: {
    faults: [...disturbances, "pause", "slow-disk", "pause-client", "cut-clients", "clock-jump"],
    workloads: ["lease", "mutex", "election"],
    members: [3, 3, 5],
    gapMillis: 800,
  },
  watches: {
    faults: [...disturbances, "pause", "reset-clients", "cut-clients", "restart", "clog"],
    workloads: ["watch", "registry", "maintenance"],
    members: [1, 3, 3],
    gapMillis: 900,
    change: ({ timing }, random) => ({
      timing: { ...timing, snapshotCount: random.between(10, 40), catchupEntries: 1 },
    }),
  },
  disks: {
    faults: [
      ...(["crash", "crash-at-effect", "crash-at-effect", "crash-all", "restart"] as const),
      ...(["disk-error", "disk-error", "disk-error", "disk-error", "early-flush"] as const),
    ],
    workloads: ["kv", "lease"],
    members: [1, 1, 3],
    gapMillis: 400,
    change: ({ machine }) => ({ machine: { ...machine, segmentBytes: 4_096 } }),
  },
  rules: {
    faults: [...disturbances, "reset-clients", "cut-clients", "cut-clients", "restart"],
    workloads: ["rules"],
    members: [1, 3, 3],
    gapMillis: 600,
  },
  users: {
    faults: [...disturbances, "pause", "clog", "reset-clients", "cut-clients", "restart"],
    workloads: ["users"],
    members: [1, 3, 3, 5],
    gapMillis: 600,
  },
  aggregator: aggregation,
  routers: {
    ...aggregation,
    workloads: ["routers"],
    members: [1, 1, 1, 3],
    faultyMillis: [20_000, 40_000],
    // A store that admits 20 requests at a time can never serve 33 instances.
    change: ({ machine, timing }) => {
      const { proposalsMax, readsMax, uncommittedBytesMax } = defaultMemberLimits;
      const limits = { ...timing.limits, proposalsMax, readsMax, uncommittedBytesMax };
      // Probes and damage test only the store, and would cost more than the routers do.
      const plain = { probeMillis: 0, isDamagePlayed: false };
      return { ...plain, machine: { ...machine, quotaBytes: 0 }, timing: { ...timing, limits } };
    },
  },
  // Each takes its time, so there are fewer of them and they have longer.
  forgetful: {
    faults: [
      ...(["stale-copy", "lying-sync", "lost-write", "read-flip", "bit-flip", "bit-flip"] as const),
      ...(["crash", "isolate", "transfer", "crash-at-effect"] as const),
    ],
    workloads: ["kv"],
    members: [3, 3, 5],
    gapMillis: 2_500,
    faultyMillis: [20_000, 40_000],
    change: ({ machine }) => ({ machine: { ...machine, segmentBytes: 8_192 } }),
  },
};

/** Narrows a drawn plan to a theme. */
export function focusPlan(plan: Plan, focus: keyof typeof themes): Plan {
  const theme = themes[focus];
  const random = new SeededRandom(BigInt(plan.seed)).split(`focus ${focus}`);
  const members = random.pick(theme.members);
  const faultyMillis = random.between(...(theme.faultyMillis ?? [4_000, 15_000]));
  const { gapMillis, lastMillis = 0 } = theme;
  const frame = { members, faultyMillis, gapMillis, lastMillis, kinds: theme.faults };
  return {
    ...plan,
    ...theme.change?.({ ...plan, members }, random),
    members,
    faultyMillis,
    faults: drawFaults(random.split("faults"), frame),
    workloads: theme.workloads,
  };
}
