import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";
import { check } from "./check-failure.ts";

const duties = ["join", "serve a read", "renew a lease"] as const;

/** Members that are far apart all join their cluster, serve reads and renew leases (V5). */
export class DistanceChecker {
  readonly #world: World;
  readonly #endMillis: number;
  /** What each machine has not done yet. */
  readonly #due: ReadonlyMap<Machine, Set<(typeof duties)[number]>>;

  /** The time counts from now. @param core - Machines that are connected and well. */
  constructor(world: World, core: readonly Machine[]) {
    this.#world = world;
    // Votes are split more often when they travel long, so there is time for many elections.
    this.#endMillis = world.scheduler.nowMillis + 20_000 + 20 * world.electionMillis;
    this.#due = new Map(core.map((machine) => [machine, new Set(duties)]));
  }

  /** @returns Whether it must be looked at again. @throws CheckFailure when it is too late */
  look(): boolean {
    const { scheduler, coverage, plan } = this.#world;
    const open = [...this.#due].filter(([{ isRetired }, due]) => !isRetired && due.size > 0);
    for (const [{ name, running }, due] of open) {
      check(scheduler.nowMillis <= this.#endMillis, "V5", () => {
        return `${name} does not ${[...due].join(" or ")} with round trips of ${plan.roundTripMillis} ms`;
      });
      if (running?.member?.hasJoined === true) due.delete("join");
      running?.probeRead(() => due.delete("serve a read"));
      running?.probeRenewal(() => due.delete("renew a lease"));
    }
    if (open.length === 0) coverage.checked("V5");
    return open.length > 0;
  }
}
