/** What goes wrong with disks that do not lie (D3, B3 to B5, B11). */
import type { SimFault, SimOperation } from "../../support/sim/index.ts";
import { CheckFailure } from "../checkers/check-failure.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";
import type { Blow, Strikes, Undo } from "./strike.ts";

export const diskStrikes: Strikes<"slow-disk" | "disk-error" | "full-disk" | "early-flush"> = {
  "slow-disk": ({ machine, random, hit }) => {
    // Of what is slow as a whole a process asks for more.
    const isEverything = random.chance(0.3);
    const maxMillis = random.pick(isEverything ? [5, 50, 500] : [50, 500, 3_000, 10_000]);
    hit();
    return machine.disk.slow({ maxMillis, isEverything });
  },
  "disk-error": (blow) => failOperation(blow),
  "full-disk": ({ world, machine, hit }) => {
    hit();
    const restore = machine.disk.excuse({ errno: "ENOSPC", isLasting: true });
    const empty = machine.disk.fill();
    return () => {
      empty();
      world.scheduler.schedule(endMillis, restore);
    };
  },
  "early-flush": ({ machine: { running }, hit }) => {
    if (running?.isAlive !== true) return undefined;
    hit();
    // Who depends on the store is told of its failure by itself.
    running.state.store.backend.flush().catch(() => undefined);
    return undefined;
  },
};

/** A process may take so long to end of what has failed: it closes its files first. */
const endMillis = 1_000;

/** Operations that can fail, and how many may pass before. */
const operations: readonly (readonly [kind: SimOperation["kind"], passedMax: number])[] = [
  ["datasync", 200],
  ["datasync", 3],
  ["sync-directory", 3],
  ["rename", 3],
  ["remove", 3],
  ["write", 200],
  ["write", 30],
  ["truncate", 2],
  ["open", 5],
  ["read", 10],
  ["list", 4],
  ["stat", 4],
];

function failOperation({ world, machine, random, hit }: Blow): Undo {
  const [wanted, passedMax] = random.pick(operations);
  const errno = wanted === "write" ? random.pick(["EIO", "ENOSPC"] as const) : "EIO";
  let restore: Undo = () => undefined;
  const disarm = machine.disk.arm({
    matches: ({ kind }) => kind === wanted,
    countdown: random.nextInt(passedMax),
    strike: (operation): SimFault => {
      const { kind, path, bytes } = operation;
      restore = machine.disk.excuse({ errno, path });
      hit();
      world.trace(`${machine.name} ${kind} of ${path} fails`);
      world.coverage.sometimes(`disk: ${kind} failed`, true);
      if (kind === "datasync" && path.includes("/wal/")) expectEnd(world, machine, path);
      return kind === "write"
        ? { kind: "short-write", bytes: bytes >> 1, errno }
        : { kind: "error", errno };
    },
  });
  // Processes read and look when they start.
  const isOfStart = ["open", "read", "list", "stat"].includes(wanted);
  if (isOfStart && machine.process !== undefined && !machine.isHeld) {
    machine.crash("kill");
    machine.start();
  }
  return () => {
    disarm();
    world.scheduler.schedule(endMillis, restore);
  };
}

/** A process that takes part ends of a sync of its log that failed once (B3). */
function expectEnd(world: World, machine: Machine, path: string): void {
  const process = machine.running;
  if (process === undefined || process.isClosing) return;
  world.scheduler.schedule(endMillis, () => {
    if (machine.process === process) {
      const what = `${machine.name} goes on after a sync of ${path} has failed`;
      world.fail(new CheckFailure("B3", what));
    }
    world.coverage.checked("B3");
  });
}
