import { setTimeout } from "node:timers/promises";
import type { SeededRandom } from "../../../support/sim/index.ts";
import type { Day } from "../day.ts";
import type { Hosts } from "../hosts.ts";

/** One occurrence of a trouble, with all its choices made. */
export interface Episode {
  /** The episode's line in the plan. */
  readonly says: string;
  /** Causes the trouble, ends it, and returns when it is over. What it throws fails the day. */
  play(day: Day): Promise<void>;
}

/** A kind of trouble. It makes its choices by the seed, before the day begins. */
export type Trouble = (random: SeededRandom, hosts: Hosts) => Episode;

/** A member for {@link Day.find}: half of the times whichever leads at that moment. */
export function drawMember(random: SeededRandom, { members }: Hosts): string {
  return random.chance(0.5) ? "the leader" : random.pick(members);
}

/**
 * Seconds near an election timeout, near a lease's TTL, or beyond that and the checkers' limits.
 */
export function drawSeconds(random: SeededRandom): number {
  return random.pick([random.between(1, 3), random.between(4, 11), random.between(16, 20)]);
}

export function wait(seconds: number): Promise<void> {
  return setTimeout(seconds * 1_000);
}

/** Stops the programs of some hosts, does something meanwhile, and waits until they are back. */
export async function restart(
  day: Day,
  hosts: readonly string[],
  signal: "SIGTERM" | "SIGKILL",
  meanwhile: () => unknown = () => undefined,
): Promise<void> {
  const down = day.impair(hosts, "down");
  await Promise.all(hosts.map((host) => day.programOf(host).stop(signal)));
  await meanwhile();
  for (const host of hosts) day.programOf(host).start();
  await Promise.all(hosts.map((host) => day.probe(host, "/livez")));
  // From here on, the time until they serve counts against them.
  down[Symbol.dispose]();
  await Promise.all(hosts.map((host) => day.probe(host, "/readyz")));
}
