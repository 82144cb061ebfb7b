/** Plays a plan: a safety phase with faults, then a healed phase that must converge (D9). */
import { SimCrashedError } from "../support/sim/index.ts";
import { CheckFailure } from "./checkers/check-failure.ts";
import { createCheckers } from "./checkers/create-checkers.ts";
import { Coverage, type CoverageJson } from "./coverage.ts";
import { DamagedCluster } from "./damaged-cluster.ts";
import type { Disasters } from "./disasters/draw-disasters.ts";
import { runDisasters } from "./disasters/run-disasters.ts";
import { Site } from "./disasters/site.ts";
import { Injector } from "./faults/injector.ts";
import { isWhole } from "./faults/join-faults.ts";
import { fleetWorldAfter, playFleet } from "./fleets/play-fleet.ts";
import { heal, serveAtDistance, whyNotConverged } from "./healing.ts";
import type { Plan } from "./plan/plan.ts";
import { restoreAndChange, worldAfter } from "./restored-cluster.ts";
import { Stage } from "./schedules/stage.ts";
import { isSpaceOut, keepSpace } from "./workloads/space-operator.ts";
import { runWorkloads } from "./workloads/workload.ts";
import { withGuardedGlobals } from "./world/globals-guard.ts";
import { describeError } from "./world/machine.ts";
import { World, type WorldOptions } from "./world/world.ts";

/** How a plan ended. */
export interface RunResult {
  /** What broke; undefined when every promise held. */
  readonly failure: RunFailure | undefined;
  readonly virtualMillis: number;
  readonly coverage: CoverageJson;
  /** A hash of everything that happened, in order: equal when two runs were the same (D2). */
  readonly traceHash: string;
}

/** What broke in a run. */
export interface RunFailure {
  /** The broken promise, or what kind of failure it is; two runs that fail alike have the same. */
  readonly kind: string;
  readonly message: string;
  readonly stack: string;
  /** The end of the story. */
  readonly lines: readonly string[];
}

/** What a run can be given beside its plan. */
export interface RunOptions extends WorldOptions {
  /**
   * Plays beside the faults of the plan; the safety phase ends with it. @default its time passes
   */
  readonly script?: ((stage: Stage) => Promise<void>) | undefined;
  /** How long the script may take. @default five minutes */
  readonly withinMillis?: number | undefined;
}

/** Time to converge after everything is healed and clients have ended (D9). */
const convergeMillis = 30_000;
/** Time in which members with `--join` get all their voters back. */
const rejoinMillis = 90_000;
/** Longest time in which clients end: they wait for leases to expire and for watchers. */
const clientsMillis = 120_000;
/** The last windows of aggregators also wait for senders that may have backed off. */
const metricsMillis = 180_000;
/** How long clients go on after the healing before they are asked to end. */
const calmMillis = 3_000;
/** Longest time of a script. */
const scriptMillis = 300_000;
/** The same for the clusters that follow a run, whose election timeouts may be long. */
const sequelMillis = 1_200_000;

/** Plays a plan to its end or its first broken promise. Never throws for what it finds. */
export async function runPlan(plan: Plan, options: RunOptions = {}): Promise<RunResult> {
  if (plan.disasters !== undefined) return runAtSite(plan, plan.disasters, options);
  const coverage = new Coverage();
  const first = new World(plan, coverage, createCheckers(plan, coverage), options);
  const worlds = [first];
  let world = first;
  const onRejection = (error: unknown): void => {
    if (!isOfTheDead(error)) world.fail(new Error("unhandled rejection", { cause: error }));
  };
  process.on("unhandledRejection", onRejection);
  try {
    await withGuardedGlobals(async () => {
      await play(first, options);
      const { backup } = first;
      if (backup !== undefined && !world.hasFailed()) {
        worlds.push((world = worldAfter(first, options)));
        await follow(world, restoreAndChange(world, backup), sequelMillis);
      }
      if (plan.isDamagePlayed === true && !world.hasFailed()) {
        const damaged = new DamagedCluster(first, options);
        worlds.push((world = damaged.world));
        await follow(world, damaged.play(), sequelMillis);
      }
      if (plan.fleet !== undefined && !world.hasFailed()) {
        worlds.push((world = fleetWorldAfter(first, plan.fleet, options)));
        await follow(world, playFleet(world, plan.fleet), sequelMillis);
      }
    });
  } catch (error) {
    world.fail(error);
  } finally {
    process.off("unhandledRejection", onRejection);
  }
  return {
    failure: world.hasFailed() ? toFailure(world) : undefined,
    virtualMillis: worlds.reduce((sum, { scheduler }) => sum + scheduler.nowMillis, 0),
    coverage: coverage.toJson(),
    traceHash: worlds.map(({ traceHash, scheduler }) => traceHash.digest(scheduler)).join(""),
  };
}

/** Disasters make several clusters, so they have a world of their own. */
async function runAtSite(
  plan: Plan,
  disasters: Disasters,
  options: RunOptions,
): Promise<RunResult> {
  const site = new Site(plan, disasters, new Coverage(), options);
  const onRejection = (error: unknown): void => {
    if (!isOfTheDead(error)) site.fail(new Error("unhandled rejection", { cause: error }));
  };
  process.on("unhandledRejection", onRejection);
  await withGuardedGlobals(() => runDisasters(site)).catch((error: unknown) => site.fail(error));
  process.off("unhandledRejection", onRejection);
  return {
    failure: site.failure === undefined ? undefined : toFailure(site),
    virtualMillis: site.nowMillis,
    coverage: site.coverage.toJson(),
    traceHash: site.traceHash.digest(site.scheduler),
  };
}

async function play(world: World, { script, withinMillis }: RunOptions): Promise<void> {
  const { plan } = world;
  for (const machine of world.machines) machine.start();
  const ending = new AbortController();
  const workloads = runWorkloads(world, ending.signal);
  world.probeReads();
  world.watchMinorities();
  const injector = new Injector(world, plan.faults);
  const isSpaceKept = plan.machine.quotaBytes > 0;
  if (isSpaceKept) keepSpace(world).catch((error: unknown) => world.fail(error));
  if (script === undefined) await world.advance(plan.faultyMillis);
  else await follow(world, act(new Stage(world), script), withinMillis);
  if (world.hasFailed()) return;

  world.trace("heals");
  injector.stop();
  const core = heal(world);
  if (world.joins !== undefined) {
    await waitFor(world, "M8", rejoinMillis, () =>
      isWhole(world) ? "" : "a member does not vote",
    );
    world.coverage.checked("M8");
  }
  await serveAtDistance(world, core);
  await world.advance(calmMillis);
  ending.abort();
  const hasMetrics = plan.workloads.some((name) => name === "routers" || name === "aggregator");
  const endingMillis = hasMetrics ? metricsMillis : clientsMillis;
  await waitFor(world, "V1", endingMillis, () => {
    return workloads.running.size === 0 ? "" : `${[...workloads.running].join(", ")} still running`;
  });
  await waitFor(world, "V1", convergeMillis, () => whyNotConverged(world, core));
  await waitFor(world, "B5", convergeMillis, () => {
    return isSpaceKept && isSpaceOut(world) ? "no space, whatever an operator does" : "";
  });
  if (!world.hasFailed()) workloads.judge();
}

async function act(stage: Stage, script: (stage: Stage) => Promise<void>): Promise<void> {
  // Calls of scripts need not expect that nobody leads yet.
  await stage.settled();
  await script(stage);
}

/** Lets time pass until a script has ended; one that does not end is broken. */
async function follow(
  world: World,
  script: Promise<void>,
  withinMillis = scriptMillis,
): Promise<void> {
  let isOver = false;
  script.then(
    () => (isOver = true),
    (error: unknown) => world.fail(error),
  );
  await waitFor(world, "script", withinMillis, () => (isOver ? "" : "it still waits"));
}

/** @param why - What is missing; empty when nothing is. */
async function waitFor(
  world: World,
  promise: string,
  withinMillis: number,
  why: () => string,
): Promise<void> {
  const { scheduler } = world;
  const end = scheduler.nowMillis + withinMillis;
  await world.advanceUntil(() => scheduler.nowMillis > end || why() === "");
  if (world.hasFailed() || why() === "") return;
  throw new CheckFailure(promise, `not within ${withinMillis} ms: ${why()}`);
}

/** Promises of a process that has died may fail as they like: nobody waits for them. */
function isOfTheDead(error: unknown): boolean {
  if (error instanceof SimCrashedError) return true;
  return error instanceof Error && error.cause !== undefined && isOfTheDead(error.cause);
}

function toFailure({ failure, story }: Pick<World, "failure" | "story">): RunFailure {
  const message = describeError(failure);
  // A message without its numbers, so that two failures of one cause compare equal.
  const plain = message.replaceAll(/[0-9a-f]*[0-9][0-9a-f]*/g, "N").slice(0, 100);
  const kind = failure instanceof CheckFailure ? failure.promise : plain;
  const stack = stackOf(failure);
  return { kind, message: story.named(message), stack, lines: story.lines };
}

function stackOf(error: unknown): string {
  if (!(error instanceof Error)) return "";
  const own = error.stack ?? error.message;
  return error.cause === undefined ? own : `${own}\ncaused by ${stackOf(error.cause)}`;
}
