/** A new cluster serves a fleet of real agents through random troubles. */
import { SeededRandom } from "../../support/sim/index.ts";
import { plainPlan } from "../plan/plan.ts";
import { Fleet } from "../schedules/fleet.ts";
import { Stage } from "../schedules/stage.ts";
import { World, type WorldOptions } from "../world/world.ts";
import type { FleetPlan } from "./draw-fleet.ts";
import { rounds } from "./rounds.ts";

/**
 * Machines with the disks and stores of a world that has ended. Discovery promises its times in
 * seconds, so elections, limits and links are the usual ones.
 */
export function fleetWorldAfter(
  { plan, coverage }: World,
  { members, rounds: own }: FleetPlan,
  options: WorldOptions,
): World {
  const { snapshotCount, catchupEntries } = plan.timing;
  // Idle ticks are most of the cost, but they are also most of the work of a slow member.
  const ticks = own.some(({ kind }) => kind === "overload")
    ? {}
    : { tickMillis: 200, electionTicks: 5 };
  const timing = { ...plainPlan.timing, ...ticks, snapshotCount, catchupEntries };
  const machine = { ...plan.machine, quotaBytes: 0, driftMax: 0, workMillis: 0 };
  return new World(
    { ...plainPlan, seed: plan.seed, members, timing, machine },
    coverage,
    [],
    options,
  );
}

/**
 * Plays the rounds. Each begins and ends with a well cluster, and with a catalog that tells the
 * truth.
 */
export async function playFleet(world: World, plan: FleetPlan): Promise<void> {
  const stage = new Stage(world);
  for (const machine of world.machines) machine.start();
  await stage.settled();
  const fleet = new Fleet(stage, plan.isPartial);
  await Promise.all(plan.disks.map((hasDisk, place) => fleet.addHost(`h${place}`, hasDisk)));
  await fleet.expectTruth("H1");
  for (const { kind, seed } of plan.rounds) {
    world.trace(`the fleet's round "${kind}" begins`);
    await rounds[kind]({ stage, fleet, random: new SeededRandom(BigInt(seed)) });
  }
}
