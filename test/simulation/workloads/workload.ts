/** What clients do while the world is disturbed, and how that is judged. */
import type { SeededRandom } from "../../support/sim/index.ts";
import type { Truth } from "../history/truth.ts";
import type { WorkloadKind } from "../plan/plan.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import type { World } from "../world/world.ts";
import { aggregatorWorkload } from "./aggregator-workload.ts";
import { appWorkload } from "./app-workload.ts";
import { backupWorkload } from "./backup-workload.ts";
import { electionWorkload, mutexWorkload } from "./ownership-workload.ts";
import { kvWorkload } from "./kv-workload.ts";
import { leaseWorkload } from "./lease-workload.ts";
import { maintenanceWorkload } from "./maintenance-workload.ts";
import { registryWorkload } from "./registry-workload.ts";
import { routersWorkload } from "./routers-workload.ts";
import { rulesWorkload } from "./rules-workload.ts";
import { usersWorkload } from "./users-workload.ts";
import { watchWorkload } from "./watch-workload.ts";

/** What a workload may use. */
export interface Surroundings {
  readonly world: World;
  /** The workload's own stream. */
  readonly random: SeededRandom;
  /** Aborts when the run is to end: nothing new is begun, what is under way may fail. */
  readonly signal: AbortSignal;
  /** Virtual milliseconds since the start; the time that histories are written in. */
  nowMillis(): number;
  /** A new real client on a machine of its own. @param name - Unique in the workload */
  connect(name: string): ClientMachine;
  /** Draws a number of clients, of which the plan may want fewer. */
  count(min: number, max: number): readonly number[];
}

/**
 * Begins, and ends by itself soon after the signal aborts.
 *
 * @returns Judges what was recorded against what the store really did. It throws a `CheckFailure`.
 * @throws What a client must never see: a wrong answer, an error of an unknown kind.
 */
export type Workload = (surroundings: Surroundings) => Promise<(truth: Truth) => void>;

const workloads: Readonly<Record<WorkloadKind, Workload>> = {
  aggregator: aggregatorWorkload,
  app: appWorkload,
  backup: backupWorkload,
  kv: kvWorkload,
  election: electionWorkload,
  lease: leaseWorkload,
  maintenance: maintenanceWorkload,
  mutex: mutexWorkload,
  registry: registryWorkload,
  routers: routersWorkload,
  rules: rulesWorkload,
  users: usersWorkload,
  watch: watchWorkload,
};

/** The workloads of a run, begun. */
export interface RunningWorkloads {
  /** Names of those that have not ended. */
  readonly running: ReadonlySet<WorkloadKind>;
  /** Judges all. @throws CheckFailure */
  judge(): void;
}

/** Begins the workloads of a plan. What one throws ends the run. */
export function runWorkloads(world: World, signal: AbortSignal): RunningWorkloads {
  const { plan, scheduler, truth } = world;
  const running = new Set<WorkloadKind>(plan.workloads);
  const judges: ((truth: Truth) => void)[] = [];
  for (const kind of plan.workloads) {
    const random = world.random.split(`workload ${kind}`);
    const ended = workloads[kind]({
      ...{ world, random, signal },
      nowMillis: () => scheduler.nowMillis,
      connect: (name) => world.connect(`${kind} ${name}`),
      count: (min, max) => {
        const count = Math.min(random.between(min, max), plan.clientsMax);
        return Array.from({ length: count }, (_, place) => place);
      },
    });
    ended.then(
      (judge) => {
        running.delete(kind);
        judges.push(judge);
      },
      (error: unknown) => world.fail(error),
    );
  }
  return {
    running,
    judge: () => {
      for (const judge of judges) judge(truth);
    },
  };
}
