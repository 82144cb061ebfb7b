/** What happens to one host of a fleet. Each trouble is over when its promise resolves. */
import type { SeededRandom } from "../../support/sim/index.ts";
import { type Agent, type Fleet, removalMillis, ttlMillis } from "../schedules/fleet.ts";
import type { Stage } from "../schedules/stage.ts";

/** What a round acts with. */
export interface Scene {
  readonly stage: Stage;
  readonly fleet: Fleet;
  readonly random: SeededRandom;
}

const troubles = {
  /**
   * The manual allows 3 s after a crash. After 4 s, a service may have lost all heartbeats of a
   * TTL.
   */
  "restarts quickly": async ({ stage, fleet, random }, agent) => {
    const how = random.pick(["close", "kill"] as const);
    await fleet.stop(agent, how);
    await stage.wait(random.between(0, how === "kill" ? 2_500 : 3_700));
    await fleet.startAgent(agent.node.name);
    await stage.wait(3_000);
  },
  /** Only a data directory promises that registrations outlast this. */
  "loses power": async ({ stage, fleet, random }, agent) => {
    await fleet.stop(agent, "kill");
    await stage.wait(drawMillis(random));
    await fleet.startAgent(agent.node.name);
  },
  "is paused": async ({ stage, random }, { machine }) => {
    machine.timers.pause();
    await stage.wait(drawMillis(random));
    machine.timers.goOn();
  },
  "is cut off": async ({ stage, fleet, random }, agent) => {
    const { catalog, name } = agent.node;
    const reconnect = fleet.cutOff(agent);
    const millis = drawMillis(random);
    await stage.wait(millis);
    const age = catalog.ageMillis;
    stage.expect(age >= millis, `H4: ${name} gives an age of ${age} after ${millis} ms`);
    stage.world.coverage.checked("H4");
    reconnect();
  },
  registers: async ({ fleet }, agent) => void (await fleet.addServices(agent)),
  deregisters: ({ fleet, random }, agent) =>
    fleet.deregister(
      agent,
      fleet.livingOn(agent).filter(() => random.chance(0.4)),
    ),
  "loses services": ({ fleet, random }, agent) => {
    for (const service of fleet.livingOn(agent))
      if (service.kind !== "none" && random.chance(0.5)) service.state = "dead";
  },
  dies: ({ fleet }, agent) => fleet.killHost(agent),
} satisfies Record<string, (scene: Scene, agent: Agent) => Promise<void> | void>;

/** The name of a trouble. */
export type HostTrouble = keyof typeof troubles;

/** Gives each host up to three troubles in turn, all hosts at once. One host never dies. */
export async function troubleHosts(scene: Scene, kinds: readonly HostTrouble[]): Promise<void> {
  const { stage, fleet } = scene;
  const nodes = [...fleet.agents].map(({ node }) => node);
  const survivor = scene.random.pick(nodes).name;
  const own = scene.random.split(`${scene.random.nextInt(2 ** 30)}`);
  const lives = nodes.map(async ({ name, isOwner }) => {
    const random = own.split(name);
    const possible = kinds.filter(
      (kind) => (kind !== "dies" || name !== survivor) && (kind !== "loses power" || isOwner),
    );
    for (let left = random.between(0, 3); left > 0; left -= 1) {
      await stage.wait(random.nextInt(random.pick([10, 4_000])));
      const agent = [...fleet.agents].find(({ node }) => node.name === name);
      if (agent === undefined) return;
      const kind = random.pick(possible);
      stage.world.trace(`${name} (${agent.machine.name}) ${kind}`);
      await troubles[kind]({ ...scene, random }, agent);
    }
  });
  await Promise.all(lives);
}

/** A time around those that matter: a probe, a TTL, and the removal of a dead node. */
function drawMillis(random: SeededRandom): number {
  return (
    random.pick([0, ttlMillis - 3_000, ttlMillis + removalMillis - 2_000]) +
    random.between(1, 6_000)
  );
}
