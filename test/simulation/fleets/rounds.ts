/**
 * The rounds of a fleet. Each overlaps the troubles that one promise covers, and judges that
 * promise.
 */
import { Injector } from "../faults/injector.ts";
import { drawFaults, type FaultKind } from "../plan/fault.ts";
import { overload, paused, slow } from "../schedules/overload.ts";
import type { RoundKind } from "./draw-fleet.ts";
import { type Scene, troubleHosts } from "./host-troubles.ts";

const changes = ["registers", "deregisters"] as const;
/** The ways in which the store is away or changes its leader. */
const outages = ["crash", "crash-all", "restart", "isolate", "transfer", "step-down"] as const;
const others = [
  "pause",
  "slow",
  "slow-all",
  "split",
  "one-way",
  "clock-jump",
  "cut-clients",
  "reset-clients",
] as const;

export const rounds: Readonly<Record<RoundKind, (scene: Scene) => Promise<void>>> = {
  restarts: (scene) =>
    scene.fleet.steadily(() =>
      troubleHosts(scene, ["restarts quickly", "restarts quickly", ...changes]),
    ),
  outages: (scene) =>
    scene.fleet.steadily(async () => {
      await Promise.all([troubleStore(scene, outages), troubleHosts(scene, changes)]);
      await scene.fleet.expectTruth("H6");
    }),
  overload: async ({ stage, fleet, random }) => {
    const all = random.shuffle([...stage.world.present]);
    const machines = random.chance(0.5) ? all : all.slice(0, random.between(1, all.length));
    const workMillis = random.pick([20, 50, 150, 300, 1_000, Infinity]);
    const millis = random.pick([60_000, random.between(1_000, 30_000)]);
    const begin = (): (() => void) => {
      const names = machines.map(({ name }) => name).join();
      stage.world.trace(`${names} take ${workMillis} ms a step for ${millis} ms`);
      return (workMillis === Infinity ? paused : slow(workMillis))(machines);
    };
    // In less than a minute, a few agents send too little to have a rate.
    if (millis === 60_000) await overload(stage, fleet, millis, begin);
    else await fleet.steadily(() => stage.wait(millis).then(begin()), "L8");
  },
  storm: async (scene) => {
    const { fleet, random } = scene;
    await Promise.all([
      troubleStore(
        scene,
        [...outages, ...others].filter(() => random.chance(0.3)),
      ),
      troubleHosts(scene, [
        ...changes,
        "loses power",
        "is paused",
        "is cut off",
        "loses services",
        "dies",
      ]),
    ]);
    await fleet.expectTruthAtLast("H1", "H2");
    await fleet.expectReaped();
  },
  restore: async (scene) => {
    const { stage, fleet, random } = scene;
    const { world } = stage;
    await stage.settled();
    const images = random.chance(0.7)
      ? world.machines.map(({ files }) => files.image())
      : undefined;
    await troubleHosts(scene, changes);
    await fleet.expectTruth("H1");
    // The young store must not have come as far before everybody is connected to it.
    await Promise.all(
      Array.from({ length: 60 }, () =>
        stage.insist("a write", () => stage.anyone.put("filler", "")),
      ),
    );
    await stage.wait(3_000);
    world.trace(`the store is ${images === undefined ? "wiped" : "restored"}`);
    world.replaceStore(images);
    await stage.wait(random.between(0, 5_000));
    for (const machine of world.machines) machine.start();
    await troubleHosts(scene, changes);
    await stage.leader();
    await fleet.expectTruthAtLast("H5");
  },
};

/** Plays overlapping faults of the members, and waits until they serve again. */
async function troubleStore({ stage, random }: Scene, kinds: readonly FaultKind[]): Promise<void> {
  const { world } = stage;
  const faultyMillis = random.between(5_000, 25_000);
  const frame = { members: world.plan.members, faultyMillis, gapMillis: 3_000, kinds };
  const injector = new Injector(world, drawFaults(random, frame));
  await stage.wait(faultyMillis);
  injector.stop();
  await stage.insist("a write", () => stage.anyone.put("healed", ""));
  await stage.settled();
}
