/** Crashes, restarts and pauses (D5), and leaders that step down for no reason (D6). */
import type { CrashDamage, SeededRandom } from "../../support/sim/index.ts";
import { toTerm } from "@quorate/raft";
import { encodeFrame } from "../checkers/raft-frames.ts";
import type { Machine } from "../world/machine.ts";
import type { Blow, Strikes, Undo } from "./strike.ts";

export const processStrikes: Strikes<
  | ("crash" | "crash-at-effect" | "crash-all" | "restart" | "move" | "pause" | "pause-client")
  | ("step-down" | "clock-jump" | "slow" | "slow-all")
> = {
  crash: ({ machine, random, hit }) => {
    hit();
    return crash(machine, drawCrash(random));
  },
  "crash-at-effect": (blow) => crashAtEffect(blow),
  "crash-all": ({ world, random, hit }) => {
    hit();
    const how = drawCrash(random);
    const undos = world.present.map((machine) => crash(machine, how));
    return () => {
      for (const undo of undos) undo();
    };
  },
  restart: ({ world, machine, hit }) => {
    if (machine.running === undefined) return undefined;
    hit();
    machine.hold();
    machine.close().catch((error: unknown) => world.fail(error));
    return () => machine.release();
  },
  move: ({ world, machine, hit }) => {
    // One machine alone: two that have moved may know nobody who can tell one of the other.
    if (world.machines.some((other) => other !== machine && other.hasMoved)) return undefined;
    // M5 is about a member with data. An empty one waits to be dialled where it was added.
    if (!machine.hasKnownMembers) return undefined;
    hit();
    machine.hold();
    machine.crash("kill");
    machine.move();
    return () => machine.release();
  },
  pause: ({ machine: { process }, hit }) => {
    if (process === undefined || process.isPaused) return undefined;
    hit();
    process.pause();
    return () => process.goOn();
  },
  slow: (blow) => slowDown([blow.machine], blow),
  "slow-all": (blow) => slowDown(blow.world.present, blow),
  "pause-client": ({ world: { clientMachines }, random, hit }) => {
    const client = clientMachines[random.nextInt(Math.max(1, clientMachines.length))];
    if (client === undefined || client.timers.isPaused) return undefined;
    hit();
    client.timers.pause();
    return () => client.timers.goOn();
  },
  "step-down": ({ world, hit }) => {
    const leader = world.leader()?.running;
    const follower = leader?.status().leadership?.followers[0];
    if (leader === undefined || follower === undefined) return undefined;
    // Whoever answers from a later term deposes a leader; this one has answered nothing.
    const term = toTerm(leader.status().term + 1);
    const head = { from: follower.id, to: leader.memberId, term };
    const answer = encodeFrame({ ...head, kind: "heartbeat-response", readRound: 0 });
    hit();
    world.peers.forge(follower.id, leader.memberId, answer);
    return undefined;
  },
  "clock-jump": ({ machine, random, hit }) => {
    hit();
    machine.clock.jumpWall(random.between(-3_600_000, 3_600_000));
    return undefined;
  },
};

function slowDown(machines: readonly Machine[], { random, hit }: Blow): Undo {
  hit();
  const workMillis = random.pick([1, 5, 20, 100]);
  const processes = machines.flatMap(({ process }) => process ?? []);
  for (const process of processes) process.slowDown(workMillis);
  return () => {
    for (const process of processes) process.slowDown(undefined);
  };
}

/** How a process dies: by kill -9, or with the power and a part of what was not synced. */
interface Crash {
  readonly isPower: boolean;
  readonly damage: CrashDamage;
}

function drawCrash(random: SeededRandom): Crash {
  const damages = ["random", "random", "random", "drop-all", "drop-all", "keep-all"] as const;
  return { isPower: random.chance(0.9), damage: random.pick(damages) };
}

function crash(machine: Machine, { isPower, damage }: Crash): Undo {
  machine.hold();
  machine.crash(isPower ? "power" : "kill", damage);
  return () => machine.release();
}

/** Crashes at an operation on the disk, a frame that leaves for a peer, an answer for a client. */
function crashAtEffect({ world, machine, random, forMillis, hit }: Blow): Undo {
  const effect = random.pick(["file", "file", "frame", "answer"] as const);
  const countdown = random.nextInt(random.pick([5, 50, 300]));
  const how = drawCrash(random);
  let isOver = false;
  const die = (): void => {
    hit();
    const release = crash(machine, how);
    if (isOver) release();
    else world.scheduler.schedule(forMillis, release);
  };
  const disarm =
    effect === "file"
      ? machine.disk.arm({
          matches: () => machine.process !== undefined,
          countdown,
          strike: ({ sequence }) => {
            if (!how.isPower || sequence % 2 === 0) {
              die();
              return { kind: "error", errno: "EIO" };
            }
            // The operation takes place and then the power goes: the file system does that itself.
            machine.loseProcess("power");
            die();
            return { kind: "crash", when: "after", damage: how.damage };
          },
        })
      : machine.arm(effect, countdown, die);
  return () => {
    isOver = true;
    disarm();
  };
}
