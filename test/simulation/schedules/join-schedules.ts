import { awaitWhole } from "../faults/join-faults.ts";
import type { JoinNetwork } from "../world/join-network.ts";
import type { Machine } from "../world/machine.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

/** The traps of members that join by themselves. */
export const joinSchedules: readonly Schedule[] = [
  {
    name: "the first two of five lose their disks while the others are silent",
    rows: ["M7", "M8"],
    plan: { members: 5, joinListed: 5, workloads: [] },
    script: async (stage) => {
      const { joins, machines } = await whole(stage);
      const others = machines.slice(2);
      for (const machine of others) stage.powerOff(machine);
      for (const machine of machines.slice(0, 2)) joins.loseDisk(machine);
      await stage.wait(60_000);
      stage.up(...others);
      await awaitWhole(stage.world);
      await stage.ledger.check();
    },
  },
  {
    name: "three of five are empty, and cannot outvote those with the data",
    rows: ["M7"],
    plan: { members: 5, joinListed: 5, workloads: [] },
    script: async (stage) => {
      const { joins, machines } = await whole(stage);
      // The disks of the three are only unmounted, and come back at the end.
      const unmounted = machines.slice(0, 3);
      for (const machine of unmounted) stage.kill(machine);
      const empty = unmounted.map(({ place, name }) => joins.add(place, name));
      await stage.wait(90_000);
      stage.expect(
        empty.every(({ running }) => !running),
        "M7: an empty member got in without a quorum",
      );
      for (const machine of empty) machine.retire();
      stage.up(...unmounted);
      await awaitWhole(stage.world);
      await stage.ledger.check();
    },
  },
  {
    name: "the only member that --join names loses its disk, after the cluster has grown",
    rows: ["M7", "M8"],
    plan: { members: 3, joinListed: 1, workloads: [] },
    script: async (stage) => {
      const { joins, machines } = await whole(stage);
      const [first, second] = machines;
      if (first === undefined || second === undefined) return;
      stage.kill(second);
      joins.loseDisk(first);
      await stage.wait(30_000);
      stage.up(second);
      await awaitWhole(stage.world);
      await stage.ledger.check();
    },
  },
  {
    name: "a host with a member's name replaces it only once that member has long been gone",
    rows: ["M9"],
    plan: { joinListed: 3, workloads: [] },
    script: async (stage) => {
      const { joins } = await whole(stage);
      const { away } = await stage.cast();
      const namesake = joins.add(stage.world.reservePlace() ?? 0, away.name);
      const expectKept = (): void => {
        const isKept = !away.isRetired && namesake.running === undefined;
        stage.expect(isKept, "M9: a name alone has evicted a member");
      };
      await stage.wait(90_000);
      expectKept();
      stage.kill(away);
      await stage.wait(30_000);
      stage.up(away);
      await stage.wait(40_000);
      expectKept();
      away.retire();
      await awaitWhole(stage.world, 90_000);
    },
  },
];

/** Waits until all vote, and writes what must be found again. */
async function whole(
  stage: Stage,
): Promise<{ readonly joins: JoinNetwork; readonly machines: readonly Machine[] }> {
  const { world } = stage;
  if (world.joins === undefined) throw new Error("Cannot play: the plan has no --join");
  await awaitWhole(world);
  await stage.ledger.writeMany(stage.anyone, 10);
  return { joins: world.joins, machines: world.present };
}
