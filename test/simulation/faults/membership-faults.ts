/** What operators do while everything else goes wrong: hand over, add, remove, replace (B15). */
import type { Client } from "@quorate/client";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";
import { canLoseDisk, isWhole } from "./join-faults.ts";
import { linksOf } from "./network-faults.ts";
import type { Strikes } from "./strike.ts";

export const membershipStrikes: Strikes<"transfer" | "add-member" | "remove-member" | "wipe"> = {
  transfer: ({ world, machine, hit }) => {
    const leader = world.leader();
    const heir = machine === leader ? world.present.find((one) => one !== leader) : machine;
    if (leader === undefined || heir === undefined) return undefined;
    const result = leader.running?.member?.transferLeadership(heir.memberId);
    if (result?.kind === "accepted") hit();
    return undefined;
  },
  "add-member": ({ world, random, hit }) => {
    const isPromoted = random.chance(0.7);
    hit();
    const join = async (): Promise<void> => {
      const machine = await addMember(world);
      if (isPromoted && machine !== undefined) await promoteMember(world, machine);
    };
    world.operate(join());
    return undefined;
  },
  "remove-member": ({ world, machine, random, hit }) => {
    if (!canShrink(world)) return undefined;
    hit();
    world.isShrinking = true;
    // It does not hear of it before the healing.
    if (random.chance(0.5)) world.peers.cut(linksOf(world, machine));
    world.operate(removeMember(world, machine));
    return undefined;
  },
  wipe: ({ world, machine, hit }) => {
    if (!(world.joins ? canLoseDisk(world, machine) : canShrink(world))) return undefined;
    hit();
    world.operate(replaceMember(world, machine));
    return undefined;
  },
};

/** One member less at a time, and never below two: a majority must not be gone for good. */
function canShrink(world: World): boolean {
  return !world.isShrinking && world.voterCount() > 2;
}

/** A machine is lost: its member goes, and a new one takes its place. */
export async function replaceMember(world: World, lost: Machine): Promise<void> {
  if (world.joins !== undefined) {
    world.joins.loseDisk(lost);
    await world.until(() => isWhole(world), 30_000);
    return;
  }
  lost.retire();
  world.isShrinking = true;
  if (!(await removeMember(world, lost))) return;
  const machine = await addMember(world);
  if (machine !== undefined) await promoteMember(world, machine);
}

/** Removes a member, whose process ends when it hears of it (M3). @returns Whether it is gone */
export async function removeMember(world: World, machine: Machine): Promise<boolean> {
  const { memberId: id } = machine;
  const isGone = await persist(world, {
    ask: ({ cluster }) => cluster.memberRemove({ id }),
    isDone: (members) => members.every((member) => member.id !== id),
  });
  if (!isGone) return false;
  world.coverage.sometimes("a removed member ran on", machine.running?.isAlive === true);
  machine.isRetired = true;
  world.isShrinking = false;
  return true;
}

/** Adds a learner on a new machine and starts it; undefined when there is no room for one. */
export async function addMember(world: World): Promise<Machine | undefined> {
  const place = world.reservePlace();
  if (place === undefined) return undefined;
  const peerUrl = world.peerUrlOf(place);
  let memberId: bigint | undefined;
  await persist(world, {
    ask: ({ cluster }) => cluster.memberAdd({ peerUrls: [peerUrl], isLearner: true }),
    isDone: (members) => {
      memberId = members.find(({ peerUrls }) => peerUrls.includes(peerUrl))?.id;
      return memberId !== undefined;
    },
  });
  if (memberId === undefined) return undefined;
  const machine = world.addMachine({ memberId, isFirst: false, place });
  machine.start();
  return machine;
}

/** Makes a learner a voter. */
export async function promoteMember(world: World, { memberId: id }: Machine): Promise<void> {
  const isPromoted = await persist(world, {
    ask: ({ cluster }) => cluster.memberPromote({ id }),
    isDone: (members) => members.some((member) => member.id === id && !member.isLearner),
  });
  world.coverage.sometimes("a learner was promoted", isPromoted);
}

type Members = readonly {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}[];

/** How often an operator tries, and how long it waits in between. */
const attemptsMax = 60;
const retryMillis = 500;

/** Asks until the list of members says that it is done; false when it never does. */
async function persist(
  world: World,
  wish: {
    readonly ask: (client: Client) => Promise<unknown>;
    readonly isDone: (members: Members) => boolean;
  },
): Promise<boolean> {
  const { client } = world.operator();
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    try {
      const { members } = await client.cluster.memberList({ linearizable: true });
      if (wish.isDone(members)) return true;
      await wish.ask(client);
    } catch {
      // Refused, or nobody knows: the next list says which.
      await world.wait(retryMillis);
    }
  }
  return false;
}
