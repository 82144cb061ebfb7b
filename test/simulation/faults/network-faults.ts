/** Partitions, bad links and broken connections, of members and of their clients (D4). */
import type { MemberId } from "@quorate/raft";
import { drawLinkFaults } from "../world/link-faults.ts";
import type { Machine } from "../world/machine.ts";
import { allPaths, between, type Path } from "../world/peer-network.ts";
import type { World } from "../world/world.ts";
import type { Blow, Strikes, Undo } from "./strike.ts";

export const networkStrikes: Strikes<
  | ("isolate" | "split" | "one-way" | "flap" | "clog" | "reset" | "half-open" | "bad-links")
  | ("cut-clients" | "reset-clients" | "half-open-clients")
> = {
  isolate: ({ world, machine, hit }) => {
    hit();
    return world.peers.cut(linksOf(world, machine));
  },
  split: ({ world, machine, random, hit }) => {
    const bridge = random.chance(0.5) ? machine : undefined;
    const divided = random.shuffle(world.present.filter((one) => one !== bridge));
    const ids = divided.map(({ memberId }) => memberId);
    const size = random.between(1, Math.max(1, ids.length - 1));
    hit();
    return world.peers.cut(between(ids.slice(0, size), ids.slice(size)));
  },
  "one-way": ({ world, machine, random, hit }) => {
    const paths = oneWay(world, machine, random.chance(0.5) ? "to" : "from");
    hit();
    return world.peers.cut(random.chance(0.5) ? paths : paths.slice(0, 1));
  },
  flap: (blow) => flap(blow),
  clog: ({ world, machine, hit }) => {
    hit();
    return world.peers.clog(linksOf(world, machine));
  },
  reset: ({ world, machine, hit }) => {
    for (const { from, to } of linksOf(world, machine)) if (world.peers.reset(from, to)) hit();
    return undefined;
  },
  "half-open": ({ world, machine, random, hit }) => {
    const both = linksOf(world, machine);
    const paths = random.pick([both, oneWay(world, machine, "to"), oneWay(world, machine, "from")]);
    for (const { from, to } of paths) if (world.peers.halfOpen(from, to)) hit();
    return undefined;
  },
  "bad-links": ({ world, machine, random, hit }) => {
    const faults = drawLinkFaults(random);
    const only = random.pick([undefined, undefined, "to", "from"] as const);
    hit();
    return world.peers.worsen(faults, (path) => {
      return only === undefined || path[only] === machine.memberId;
    });
  },
  "cut-clients": ({ world, machine, hit }) => {
    hit();
    return world.clients.cut(machine.address);
  },
  "reset-clients": ({ world, machine, hit }) => {
    if (world.clients.reset(machine.address)) hit();
    return undefined;
  },
  "half-open-clients": ({ world, machine, hit }) => {
    if (world.clients.silence(machine.address)) hit();
    return undefined;
  },
};

/** All links of a machine to others, in both directions. */
export function linksOf({ machines }: World, { memberId }: Machine): readonly Path[] {
  const others = machines.map((machine) => machine.memberId).filter((one) => one !== memberId);
  return between([memberId], others);
}

function oneWay({ present }: World, { memberId }: Machine, way: "to" | "from"): readonly Path[] {
  const ids: readonly MemberId[] = present.map((machine) => machine.memberId);
  return allPaths(ids).filter((path) => path[way] === memberId);
}

function flap({ world, machine, random, hit }: Blow): Undo {
  const periodMillis = random.pick([100, 400, 1_500]);
  const paths = linksOf(world, machine);
  let mend: Undo | undefined;
  let isOver = false;
  const turn = (): void => {
    if (isOver) return;
    mend?.();
    mend = mend === undefined ? world.peers.cut(paths) : undefined;
    world.scheduler.schedule(periodMillis, turn);
  };
  hit();
  turn();
  return () => {
    isOver = true;
    mend?.();
  };
}
