import { SeededRandom } from "../../support/sim/index.ts";
import type { Fault, FaultKind } from "../plan/fault.ts";
import type { World } from "../world/world.ts";
import { isDeceit, strikeInCalm } from "./deceit-faults.ts";
import { diskStrikes } from "./disk-faults.ts";
import { membershipStrikes } from "./membership-faults.ts";
import { networkStrikes } from "./network-faults.ts";
import { processStrikes } from "./process-faults.ts";
import type { Blow, Strike, Undo } from "./strike.ts";

const strikes: Readonly<Partial<Record<FaultKind, Strike>>> = {
  ...processStrikes,
  ...networkStrikes,
  ...diskStrikes,
  ...membershipStrikes,
};

/** Carries the faults of a plan out at their times, and undoes them when theirs is over. */
export class Injector {
  readonly #world: World;
  readonly #active = new Set<Undo>();
  /** Whether a fault keeps others away. */
  #isKeptCalm = false;
  #isOver = false;

  /** The times of the plan count from now. */
  constructor(world: World, faults: readonly Fault[]) {
    this.#world = world;
    for (const fault of faults) {
      world.scheduler.schedule(fault.atMillis, () => this.#strike(fault));
    }
  }

  /** Undoes everything, and nothing more happens. */
  stop(): void {
    this.#isOver = true;
    this.#mendAll();
  }

  #strike(fault: Fault): void {
    const world = this.#world;
    const blow = this.#blowOf(fault);
    if (this.#isOver || this.#isKeptCalm || blow === undefined) return;
    if (isDeceit(fault.kind)) {
      // Whatever lasts ends early: what it would hide is what is looked for now.
      this.#mendAll();
      this.#isKeptCalm = true;
      const struck = strikeInCalm(fault.kind, blow, () => this.#isOver);
      world.operate(
        struck.finally(() => {
          this.#isKeptCalm = false;
        }),
      );
      return;
    }
    const undo = strikes[fault.kind]?.(blow);
    if (undo === undefined) return;
    const finish = (): void => {
      if (!this.#active.delete(finish)) return;
      world.activeFaults = this.#active.size;
      world.trace(`mends ${fault.kind} of ${fault.atMillis}`);
      undo();
    };
    this.#active.add(finish);
    world.activeFaults = this.#active.size;
    world.scheduler.schedule(fault.forMillis, finish);
  }

  #blowOf({ kind, atMillis, forMillis, target, seed }: Fault): Blow | undefined {
    const world = this.#world;
    const { present } = world;
    const leader = target === "leader" ? world.leader() : undefined;
    const place = target === "leader" ? 0 : target;
    const machine = leader ?? present[place % Math.max(1, present.length)];
    if (machine === undefined) return undefined;
    let isHit = false;
    const hit = (): void => {
      if (isHit) return;
      isHit = true;
      world.trace(`fault ${kind} of ${atMillis} strikes, aimed at ${machine.name}`);
      world.coverage.fault(kind);
    };
    return { world, machine, random: new SeededRandom(BigInt(seed)), forMillis, hit };
  }

  #mendAll(): void {
    for (const undo of [...this.#active]) undo();
  }
}
