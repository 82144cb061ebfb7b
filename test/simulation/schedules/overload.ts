/** Makes members slow under a fleet, and judges what is promised then. */
import type { Machine } from "../world/machine.ts";
import type { Agent, Fleet } from "./fleet.ts";
import type { Stage } from "./stage.ts";

/** Begins a trouble of some members, and returns what ends it. */
type Trouble = (machines: readonly Machine[]) => () => void;

/** Each callback of the members takes so long. */
export const slow =
  (workMillis: number): Trouble =>
  (machines) => {
    for (const { process } of machines) process?.slowDown(workMillis);
    return () => machines.forEach(({ process }) => process?.slowDown(undefined));
  };

export const paused: Trouble = (machines) => {
  for (const { process } of machines) process?.pause();
  return () => machines.forEach(({ process }) => process?.goOn());
};

/**
 * Plays a trouble in which no lease of the living may expire (L8), and agents may add little load
 * (H9).
 */
export async function overload(
  stage: Stage,
  fleet: Fleet,
  millis: number,
  begin: () => () => void,
): Promise<void> {
  const atRest = await rateOf(stage, fleet, 20_000);
  await fleet.steadily(async () => {
    const end = begin();
    const meanwhile = await rateOf(stage, fleet, millis);
    end();
    stage.expect(
      meanwhile <= 1.5 * atRest,
      `H9: agents send ${(meanwhile / atRest).toFixed(2)} times as much as at rest`,
    );
    const sinceMillis = stage.nowMillis;
    const isCurrent = ({ node }: Agent): boolean =>
      node.catalog.ageMillis < stage.nowMillis - sinceMillis;
    await stage.until("current agents", () => [...fleet.agents].every(isCurrent), 10_000, "H9");
    await stage.wait(10_000);
  }, "L8");
  stage.world.coverage.checked("H9");
}

/** The messages and connections that members get from the agents in a millisecond. */
async function rateOf(stage: Stage, { agents }: Fleet, millis: number): Promise<number> {
  const { sent } = stage.world.clients;
  const count = (): number =>
    [...agents].reduce((sum, { machine }) => sum + (sent.get(machine.name) ?? 0), 0);
  const before = count();
  await stage.wait(millis);
  return (count() - before) / millis;
}
