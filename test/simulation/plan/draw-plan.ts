/** Draws a plan from a seed: first what exists at all (D7), then how much of it, then when. */
import { SeededRandom } from "../../support/sim/index.ts";
import { defaultMemberLimits, type MemberLimits } from "@quorate/server";
import { calmFaults, drawLinkFaults, type LinkFaults } from "../world/link-faults.ts";
import { atDistance } from "./distance.ts";
import { drawDisasters } from "../disasters/draw-disasters.ts";
import { drawFleet } from "../fleets/draw-fleet.ts";
import { drawFaultKinds, drawFaults, type FaultKind } from "./fault.ts";
import { focuses, focusPlan, type Focus } from "./focus.ts";
import { workloadKinds, type MachinePlan, type Plan, type WorkloadKind } from "./plan.ts";

/**
 * The plan of a seed. The same seed gives the same plan on the same code.
 *
 * @param focus - Its theme; without it one seed in five has one.
 */
export function drawPlan(seed: bigint, focus?: Focus): Plan {
  if (focus === "disasters") return drawDisasters(seed);
  const random = new SeededRandom(seed).split("focus");
  const theme = focus ?? (random.chance(0.2) ? random.pick(drawnFocuses) : undefined);
  const broad = drawBroadPlan(seed);
  const plan = theme === undefined ? withFleet(withSlowMembers(broad)) : focusPlan(broad, theme);
  if (plan.faults.some(({ kind }) => forgetful.includes(kind))) return withPromptWitnesses(plan);
  const distance = new SeededRandom(seed).split("distance");
  return theme === "distance" || distance.chance(0.15) ? atDistance(plan, distance) : plan;
}

/** The other themes are played only when asked for. */
const drawnFocuses = focuses
  .filter((focus) => focus !== "disasters")
  .filter((focus) => !["routers", "overload", "apps", "discovery"].includes(focus));

/** One plan in five is followed by a fleet. The rest of the plan stays as it is. */
function withFleet(plan: Plan): Plan {
  const seed = BigInt(plan.seed);
  return new SeededRandom(seed).split("has fleet").chance(0.2)
    ? { ...plan, fleet: drawFleet(seed) }
    : plan;
}

/**
 * In one plan of five, work takes time and members become slow. The rest of the plan stays as it
 * is.
 */
function withSlowMembers(plan: Plan): Plan {
  const random = new SeededRandom(BigInt(plan.seed)).split("slow members");
  if (!random.chance(0.2) || plan.faults.some(({ kind }) => forgetful.includes(kind))) return plan;
  const slow = drawFaults(random, { ...plan, gapMillis: 4_000, kinds: ["slow", "slow-all"] });
  const faults = [...plan.faults, ...slow].sort((one, other) => one.atMillis - other.atMillis);
  return { ...plan, faults, machine: { ...plan.machine, workMillis: 0.05 } };
}

/** The faults after which only the others can tell a member what it has forgotten. */
const forgetful: readonly FaultKind[] = ["stale-copy", "lying-sync", "lost-write"];

/**
 * Whoever remembers what a member has forgotten must be able to say so before that one takes part
 * in elections: nothing holds up to an old copy and links that hold a word back for seconds.
 */
function withPromptWitnesses(plan: Plan): Plan {
  const { network } = plan;
  const dropProbability = Math.min(network.dropProbability, 0.1);
  return { ...plan, network: { ...network, dropProbability, spikeProbability: 0 } };
}

function drawBroadPlan(seed: bigint): Plan {
  const root = new SeededRandom(seed);
  const random = root.split("plan");
  const members = random.pick([1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 7]);
  const isLong = random.chance(0.1);
  const faultyMillis = isLong ? random.between(12_000, 40_000) : random.between(2_000, 12_000);
  const network = drawNetwork(root.split("network plan"));
  const gapMillis = random.pick([300, 1_000, 1_000, 3_000]);
  const kinds = drawFaultKinds(root.split("kinds of faults"));
  const machine = drawMachine(root.split("machine plan"));
  return {
    seed: seed.toString(),
    members,
    timing: drawTiming(root.split("timing"), network),
    machine,
    network,
    probeMillis: random.pick([0, 0, 30, 100, 300]),
    // Results can only be recorded where others leave space.
    workloads: drawWorkloads(root, random).filter(
      (kind) => kind !== "aggregator" || machine.quotaBytes === 0,
    ),
    clientsMax: 5,
    faults: drawFaults(root.split("faults"), { members, faultyMillis, gapMillis, kinds }),
    faultyMillis,
    isCoreHealedAlone: random.chance(0.4),
    isDamagePlayed: root.split("damage").chance(0.2),
  };
}

/** Where users must sign in, only those of their own workload and backups do. */
function drawWorkloads(root: SeededRandom, random: SeededRandom): readonly WorkloadKind[] {
  const kinds = workloadKinds.filter((kind) => {
    if (kind === "users" || kind === "backup" || kind === "routers") return false;
    if (kind === "app") return root.split("app").chance(0.15);
    if (kind === "rules") return root.split("rules").chance(0.3);
    if (kind === "aggregator") return root.split("aggregator").chance(0.2);
    return kind === "kv" || random.chance(0.4);
  });
  const backup: readonly WorkloadKind[] = root.split("backup").chance(0.1) ? ["backup"] : [];
  return root.split("users").chance(0.1) ? ["users", ...backup] : [...kinds, ...backup];
}

function drawTiming(random: SeededRandom, network: LinkFaults): Plan["timing"] {
  const tickMillis = random.pick([50, 100, 100, 100, 200]);
  // Elections end only where a round of votes fits into an election time-out (thesis §3.9).
  const { delayMinMillis, delayMeanMillis } = network;
  const roundMillis = 8 * (delayMinMillis + delayMeanMillis) + 100;
  const electionTicks = Math.max(random.pick([5, 10, 10]), Math.ceil(roundMillis / tickMillis));
  const isSnapshotEager = random.chance(0.5);
  return {
    tickMillis,
    electionTicks,
    isPreVote: random.chance(0.85),
    isElectionExpedited: random.chance(0.5),
    requestTimeoutMillis: 5_000 + 2 * electionTicks * tickMillis,
    snapshotCount: isSnapshotEager ? random.between(10, 100) : 10_000,
    catchupEntries: isSnapshotEager ? random.pick([1, 5, 20]) : 5_000,
    corruptionCheck: { isInitial: true, periodMillis: 3_000, afterCompactionMillis: 500 },
    logBytesMax: random.chance(0.9) ? 64 * 1024 * 1024 : 8_192,
    warningApplyMillis: 100,
    leaseCheckpointMillis: random.split("checkpoints").pick([undefined, 700, 2_500]),
    limits: drawLimits(random.split("limits")),
  };
}

/** Tiny bounds reach what large ones hide (D6). */
function drawLimits(random: SeededRandom): MemberLimits {
  const rarely = (value: number, tiny: readonly number[]): number =>
    random.chance(0.2) ? random.pick(tiny) : value;
  const limits = defaultMemberLimits;
  return {
    batchBytesMax: rarely(limits.batchBytesMax, [1, 500]),
    batchRequestsMax: rarely(limits.batchRequestsMax, [1, 3]),
    proposalsMax: rarely(limits.proposalsMax, [20]),
    proposalBytesMax: limits.proposalBytesMax,
    readsMax: rarely(limits.readsMax, [20]),
    stagedBytesMax: rarely(limits.stagedBytesMax, [2_000]),
    applySliceMillis: rarely(limits.applySliceMillis, [0]),
    appendBytesMax: rarely(limits.appendBytesMax, [1, 300]),
    inflightAppendsMax: rarely(limits.inflightAppendsMax, [1, 2]),
    committedBytesMax: rarely(limits.committedBytesMax, [1, 300]),
    uncommittedBytesMax: rarely(limits.uncommittedBytesMax, [1_000]),
  };
}

function drawMachine(random: SeededRandom): MachinePlan {
  const syncs = [
    [0, 0],
    [0, 2],
    [0, 2],
    [1, 10],
    [5, 50],
  ] as const;
  const retentionMillis = random.pick([2_000, 10_000]);
  return {
    segmentBytes: random.pick([4_096, 8_192, 32_768, 262_144]),
    syncMillis: random.pick(syncs),
    commitIntervalMillis: random.pick([1, 20, 100, 500]),
    compactionBatchLimit: random.pick([1, 3, 10, 1_000]),
    compactionPauseMillis: random.pick([0, 10, 10]),
    maxWatchBatchRevisions: random.pick([1, 10, 1_000]),
    maxCatchUpWatchers: random.pick([1, 5, 512]),
    maxLiveWatchers: random.pick([1, 5, 1_000]),
    watchBufferBytes: random.pick([1, 500, 1024 * 1024]),
    writeBufferBytes: random.pick([1, 2_000, 256 * 1024]),
    autoCompaction: random.chance(0.3) ? { mode: "periodic", retentionMillis } : { mode: "off" },
    driftMax: random.chance(0.3) ? 0.05 : 0,
    // Small enough that histories reach it, large enough for what clients keep.
    quotaBytes: random.chance(0.1) ? random.pick([20_000, 40_000]) : 0,
  };
}

function drawNetwork(random: SeededRandom): LinkFaults {
  if (random.chance(0.25)) return drawLinkFaults(random);
  return { ...calmFaults, delayMeanMillis: random.pick([0.2, 0.4, 2, 10]) };
}
