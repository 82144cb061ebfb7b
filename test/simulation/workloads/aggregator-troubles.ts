/** Has replicas and receivers fail in all the ways that they must get over. */
import { type SeededRandom, SimClock } from "../../support/sim/index.ts";

import type { Stall } from "../history/aggregator-history.ts";
import type { World } from "../world/world.ts";
import type { AggregatorReceiver } from "./aggregator-receiver.ts";
import type { AggregatorReplica } from "./aggregator-replica.ts";
import { ttlSeconds } from "./aggregator-settings.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** Causes a fault, and returns when it is over. The victim may be left stopped. */
export type Act = (victim: AggregatorReplica) => Promise<void>;

/** The times of all faults, by the wall clock. */
export class Troubles {
  readonly all: Stall[] = [];
  readonly #clock: SimClock;

  constructor({ scheduler }: World) {
    this.#clock = new SimClock(scheduler);
  }

  /** @returns Ends the trouble. */
  begin(): () => void {
    const trouble = { fromMillis: this.#clock.wallMillis(), untilMillis: Infinity };
    this.all.push(trouble);
    return () => void (trouble.untilMillis = this.#clock.wallMillis());
  }
}

export interface Victims {
  readonly troubles: Troubles;
  readonly replicas: readonly AggregatorReplica[];
  readonly receivers: readonly AggregatorReceiver[];
  /** Further faults, each of which lasts at most `longestMillis`. @default none */
  readonly moreActs?: (longestMillis: number) => readonly Act[];
}

/** Causes one fault after the other, until the run is to end. */
export async function disturb(
  surroundings: Surroundings,
  victims: Victims,
  random: SeededRandom,
): Promise<void> {
  const { signal, world } = surroundings;
  const { replicas, moreActs } = victims;
  const longest = random.pick([500, 3_000, 3 * ttlSeconds * 1_000, 15_000]);
  const acts = [...actsOf(surroundings, victims, random, longest), ...(moreActs?.(longest) ?? [])];
  const usualMillis = random.pick([300, 1_000, 4_000]);
  // Only between rare faults can results be held to their usual delay.
  const gapMillis = surroundings.random.split("calm").chance(0.15) ? 40_000 : usualMillis;
  while (!signal.aborted) {
    await pause(world.outsideTimers, random.nextInt(2 * gapMillis), signal);
    const victim = replicas.find(({ isLeading }) => isLeading && random.chance(0.5));
    const target = victim ?? random.pick(replicas);
    const end = victims.troubles.begin();
    await random.pick(acts)(target);
    target.start();
    end();
  }
}

function actsOf(
  { signal, world }: Surroundings,
  { replicas, receivers }: Victims,
  random: SeededRandom,
  longest: number,
): readonly Act[] {
  const { outsideTimers, clients, addresses, coverage } = world;
  return [
    async (victim) => {
      victim.kill();
      await pause(outsideTimers, random.nextInt(longest), signal);
    },
    (victim) => victim.close(),
    async ({ machine }) => {
      machine?.timers.pause();
      await pause(outsideTimers, random.nextInt(longest), signal);
      machine?.timers.goOn();
    },
    async ({ machine }) => {
      if (machine === undefined) return;
      const cuts = addresses.map((each) => clients.cut(each, { clientName: machine.name }));
      // Sometimes for so long that rules or shards change, and take effect, without it.
      await pause(outsideTimers, random.chance(0.3) ? 20_000 : random.nextInt(longest), signal);
      for (const mend of cuts) mend();
    },
    async (victim) => {
      // Only another one that has everything can replace what is lost.
      const hasOther = replicas.some(
        (other) =>
          other !== victim &&
          other.isReady &&
          other.isInSync &&
          other.shardSetKey === victim.shardSetKey,
      );
      if (!hasOther || !victim.hasSetSent) return;
      victim.wipe();
      victim.start();
      while (!victim.isReady && !signal.aborted) await pause(outsideTimers, 50, signal);
      coverage.sometimes("aggregator: a replica began with an empty disk", true);
    },
    async ({ name, machine }) => {
      const step = (millis: number): void => {
        world.trace(`${name} steps its clock by ${millis} ms`);
        machine?.jumpWall(millis);
      };
      const millis = random.pick([-1, 1]) * random.pick([3_000, 60_000, 3_600_000]);
      step(millis);
      await pause(outsideTimers, random.nextInt(longest), signal);
      if (random.chance(0.7)) step(-millis);
    },
    async (victim) => {
      victim.resign();
      await Promise.resolve();
    },
    async () => {
      const receiver = random.pick(receivers);
      receiver.isDown = true;
      await pause(outsideTimers, random.nextInt(longest), signal);
      receiver.isDown = false;
    },
  ];
}
