/**
 * Everything that a run does, as plain data: drawn from a seed, printed before the run, cut smaller
 * when it fails, and kept as JSON where it must be repeated.
 */
import {
  defaultMemberLimits,
  type AutoCompaction,
  type MemberLimits,
  type MemberTiming,
} from "@quorate/server";
import { calmFaults, type LinkFaults } from "../world/link-faults.ts";
import type { Disasters } from "../disasters/draw-disasters.ts";
import type { FleetPlan } from "../fleets/draw-fleet.ts";
import type { Fault } from "./fault.ts";

/** Kinds of workloads that a plan can have. */
export const workloadKinds = [
  "aggregator",
  "backup",
  "kv",
  "election",
  "lease",
  "maintenance",
  "mutex",
  "app",
  "registry",
  "routers",
  "rules",
  "users",
  "watch",
] as const;

/** One of {@link workloadKinds}. */
export type WorkloadKind = (typeof workloadKinds)[number];

/** The plan of one run. Times are virtual milliseconds. */
export interface Plan {
  /** What the streams of the run are drawn from, decimal. */
  readonly seed: string;
  /** Voters at the start, 1 to 7. */
  readonly members: number;
  readonly timing: MemberTiming & { readonly limits: MemberLimits };
  readonly machine: MachinePlan;
  /** How links between members are when nothing is cut. */
  readonly network: LinkFaults;
  /** What distance adds to a round trip between members, also after the healing. @default 0 */
  readonly roundTripMillis?: number;
  /** Whether a new cluster with these settings is damaged after the run. @default false */
  readonly isDamagePlayed?: boolean;
  /** The agents that a new cluster serves after the run. @default none */
  readonly fleet?: FleetPlan;
  /** How many machines `--join` names, from the first. @default members have no `--join` */
  readonly joinListed?: number | undefined;
  /** Time between reads that every member is asked for beside all workloads; 0 for none. */
  readonly probeMillis: number;
  /** Each has streams of its own, so that leaving another out changes nothing in it. */
  readonly workloads: readonly WorkloadKind[];
  /** Most clients of each sort in a workload. */
  readonly clientsMax: number;
  readonly faults: readonly Fault[];
  /** How long the safety phase lasts. */
  readonly faultyMillis: number;
  /** Whether only a majority is healed, and everybody else stays as the faults left them (D9). */
  readonly isCoreHealedAlone: boolean;
  /** Troubles that take the place of faults and workloads. @default none */
  readonly disasters?: Disasters;
}

/** Settings of all machines of the cluster. */
export interface MachinePlan {
  readonly segmentBytes: number;
  /** Time of a sync, drawn between both. */
  readonly syncMillis: readonly [number, number];
  /** Time between commits of the store. */
  readonly commitIntervalMillis: number;
  readonly compactionBatchLimit: number;
  readonly compactionPauseMillis: number;
  readonly maxWatchBatchRevisions: number;
  readonly maxCatchUpWatchers: number;
  readonly maxLiveWatchers: number;
  /** Bytes that wait for a slow client before its watchers are parked. */
  readonly watchBufferBytes: number;
  /** The same of the transport, before it says that it has enough. */
  readonly writeBufferBytes: number;
  readonly autoCompaction: AutoCompaction;
  /** Most that a clock gains or loses, as a part of one. */
  readonly driftMax: number;
  /** Bytes of the quota; 0 for the default. */
  readonly quotaBytes: number;
  /** How long a member works on each timer, and on each packet that arrives. @default 0 */
  readonly workMillis?: number;
}

/**
 * Three members with good disks, links and clocks, one workload and no faults; what a plan says
 * beyond it is what it is about.
 */
export const plainPlan: Plan = {
  seed: "1",
  members: 3,
  timing: {
    tickMillis: 100,
    electionTicks: 10,
    isPreVote: true,
    isElectionExpedited: true,
    requestTimeoutMillis: 7_000,
    snapshotCount: 10_000,
    catchupEntries: 5_000,
    logBytesMax: 64 * 1024 * 1024,
    warningApplyMillis: 100,
    limits: defaultMemberLimits,
  },
  machine: {
    segmentBytes: 32_768,
    syncMillis: [0, 2],
    commitIntervalMillis: 20,
    compactionBatchLimit: 10,
    compactionPauseMillis: 10,
    maxWatchBatchRevisions: 1_000,
    maxCatchUpWatchers: 512,
    maxLiveWatchers: 1_000,
    watchBufferBytes: 1024 * 1024,
    writeBufferBytes: 256 * 1024,
    autoCompaction: { mode: "off" },
    driftMax: 0,
    quotaBytes: 0,
  },
  network: calmFaults,
  probeMillis: 0,
  workloads: ["kv"],
  clientsMax: 5,
  faults: [],
  faultyMillis: 0,
  isCoreHealedAlone: false,
};
