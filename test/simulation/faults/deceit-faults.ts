/**
 * Disks that forget or change what was durable (B6, B7, B16, D3): a directory from an old copy, a
 * disk that said yes and had nothing written, a bit that flips. No log can make up for that by
 * itself. What is promised holds as long as one member at a time is struck, and while those to whom
 * it has made its promises are there to remember them; so these faults wait for a calm moment, and
 * keep others away until they are over.
 */
import { CheckFailure } from "../checkers/check-failure.ts";
import type { FaultKind } from "../plan/fault.ts";
import type { Machine } from "../world/machine.ts";
import { dataDirectory } from "../world/member-process.ts";
import type { World } from "../world/world.ts";
import { flipLogBit, flipRowBit } from "./damage.ts";
import { replaceMember } from "./membership-faults.ts";
import type { Blow } from "./strike.ts";

/** Longest time between what is forgotten and the forgetting. */
const memoryMillis = 2_000;

type Deceit = "stale-copy" | "lying-sync" | "lost-write" | "read-flip" | "bit-flip";

const strikes: Readonly<Record<Deceit, (blow: Blow) => Promise<void>>> = {
  "stale-copy": async ({ world, machine, random, hit }) => {
    const image = machine.files.image();
    await remember(world, machine, random.between(50, memoryMillis), random.chance(0.5));
    await forget(world, machine, () => {
      hit();
      machine.crash("kill");
      machine.files.restore(image);
    });
  },
  "lying-sync": async ({ world, machine, random, hit }) => {
    hit();
    machine.disk.isLying = true;
    await remember(world, machine, memoryMillis, random.chance(0.5));
    machine.disk.isLying = false;
    await forget(world, machine, () => machine.crash("power", "drop-all"));
  },
  "lost-write": async ({ world, machine, random, hit }) => {
    const position = random.nextInt(world.plan.machine.segmentBytes);
    const isElsewhere = random.chance(0.5);
    const disarm = machine.disk.arm({
      matches: ({ kind }) => kind === "write",
      countdown: random.nextInt(12),
      strike: ({ path }) => {
        hit();
        // It may find out by itself, before it is made to start anew.
        suspect(world, machine);
        world.trace(`${machine.name} loses a write of ${path}`);
        return isElsewhere ? { kind: "misdirected-write", position } : { kind: "lost-write" };
      },
    });
    await remember(world, machine, memoryMillis, false);
    disarm();
    await forget(world, machine, () => machine.crash("kill"));
  },
  "read-flip": async ({ world, machine, random, hit }) => {
    let disarm = (): void => undefined;
    await forget(world, machine, () => {
      machine.crash("kill");
      disarm = machine.disk.arm({
        matches: ({ kind }) => kind === "read",
        countdown: random.nextInt(3),
        strike: ({ path }) => {
          hit();
          world.trace(`${machine.name} reads a wrong bit of ${path}`);
          return { kind: "bit-flip", bit: random.nextInt(2 ** 20) };
        },
      });
    });
    disarm();
  },
  "bit-flip": (blow) => flipBit(blow),
};

/** Whether a fault must wait for a calm moment. */
export function isDeceit(kind: FaultKind): kind is Deceit {
  return Object.hasOwn(strikes, kind);
}

/**
 * Waits until nothing else is wrong and one member less does no harm, and strikes one that votes.
 *
 * @param isOver - Whether faults are over.
 */
export async function strikeInCalm(kind: Deceit, blow: Blow, isOver: () => boolean): Promise<void> {
  const { world, machine } = blow;
  const isReady = (): boolean =>
    world.isCalm() &&
    world.present.every((one) => one.isSettled()) &&
    machine.running?.member?.isLearner === false;
  await world.until(() => isOver() || isReady(), 5_000 + 3 * world.electionMillis);
  if (!isOver() && isReady()) await strikes[kind](blow);
}

/** Time in which a member makes promises; an election has it vote, or be led by somebody else. */
async function remember(
  world: World,
  machine: Machine,
  millis: number,
  isElected: boolean,
): Promise<void> {
  await world.wait(millis / 2);
  const leader = world.leader();
  const heir = world.present.find((one) => one !== machine && one !== leader);
  if (isElected && heir !== undefined) {
    leader?.running?.member?.transferLeadership(heir.memberId);
  }
  await world.wait(millis / 2);
}

/** Has a member forget, and sees that it is not believed (B16). */
async function forget(world: World, machine: Machine, strike: () => void): Promise<void> {
  const before = machine.running?.status();
  if (before === undefined) {
    if (machine.isRefused) await replaceMember(world, machine);
    return;
  }
  world.trace(`${machine.name} forgets`);
  machine.hold();
  strike();
  suspect(world, machine);
  machine.release();
  const isDecided = (): boolean => machine.isRefused || machine.isSettled();
  await world.until(isDecided, 5_000 + 3 * world.electionMillis);
  await world.wait(3 * world.electionMillis);
  const after = machine.running?.status();
  world.coverage.sometimes("a member that had forgotten was refused (B16)", after === undefined);
  if (after === undefined) {
    await replaceMember(world, machine);
    return;
  }
  machine.isDoubtful = false;
  // What it acknowledged must be there again, from others, or it must have been refused.
  const { persistedIndex } = before.log;
  if (after.log.lastIndex >= persistedIndex || after.term !== before.term) return;
  const goesOn = `goes on with a log to ${after.log.lastIndex}`;
  const what = `${machine.name} ${goesOn}, it had acknowledged ${persistedIndex} in the same term`;
  throw new CheckFailure("B16", what);
}

/**
 * Marks a machine whose disk is not to be trusted: it may refuse to serve, and may not know what it
 * promised.
 */
export function suspect(world: World, machine: Machine): void {
  machine.isDoubtful = true;
  world.truth.forgetful.add(machine.memberId);
}

/** A bit of the log or of a row flips where checksums must tell: the member has to refuse. */
async function flipBit({ world, machine, random, hit }: Blow): Promise<void> {
  // A removed member never starts again, so it would not read its files.
  if (machine.isRetired) return;
  const file = random.pick(["log", "store"] as const);
  machine.hold();
  machine.crash("kill");
  const flip = file === "log" ? flipLogBit : flipRowBit;
  const flipped = flip(machine.files, `${dataDirectory}/member`, random);
  const received = receivedIndexes(machine);
  machine.isDoubtful = flipped !== undefined;
  machine.release();
  if (flipped === undefined) return;
  hit();
  world.trace(`a bit of ${flipped} flips on ${machine.name}`);
  await world.until(() => machine.isRefused || machine.running !== undefined, 10_000);
  const startIndex = machine.running?.status().log.compactedIndex ?? -1;
  if (file === "store" && received.includes(startIndex)) {
    // The start has put a received snapshot in place of the damaged file, as etcd's does.
    machine.isDoubtful = false;
    return;
  }
  const isSeen = machine.refusal?.includes(file === "log" ? "Wal" : "StoreCorrupt") === true;
  if (!isSeen) {
    const instead = machine.refusal ?? "goes on";
    const what = `${machine.name} does not see ${flipped}: ${instead}`;
    throw new CheckFailure(file === "log" ? "B6" : "B7", what);
  }
  world.coverage.sometimes(`damage of the ${file} was seen`, true);
  await replaceMember(world, machine);
}

/** The indexes of the snapshots that a member has received, and not installed yet. */
function receivedIndexes({ files }: Machine): readonly number[] {
  return files.names(`${dataDirectory}/member/snap`).flatMap((name) => {
    const index = /-([\da-f]+)\.snap\.db$/.exec(name)?.[1];
    return index === undefined ? [] : [Number.parseInt(index, 16)];
  });
}
