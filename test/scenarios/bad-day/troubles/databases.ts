/** The troubles that decide whether Patroni keeps or loses a primary. */
import type { Day } from "../day.ts";
import { between } from "../network.ts";
import { findRole, retrySeconds } from "../witnesses/patroni.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/**
 * Patroni's time for retries runs on until a request succeeds, so troubles in quick succession
 * would add up.
 */
export function withRest(trouble: Trouble): Trouble {
  return (random, hosts) => {
    const { says, play } = trouble(random, hosts);
    return { says, play: (day) => play(day).then(() => wait(12)) };
  };
}

/** Long enough for agents to fail requests. */
export const silentStore: Trouble = (random, { members }) => {
  const seconds = random.between(14, 18);
  return {
    says: `all members are suspended for ${seconds} s`,
    play: (day) => suspend(day, members, seconds),
  };
};

export const startingAgents: Trouble = (random, { members, clients }) => {
  const seconds = random.between(8, 12);
  return {
    says: `all agents are restarted, while the members are suspended for ${seconds} s`,
    play: async (day) => {
      await Promise.all([suspend(day, members, seconds), restart(day, clients, "SIGKILL")]);
    },
  };
};

export const lostPrimary: Trouble = (_random, { all, clients }) => ({
  says: "the primaries' host reaches no other, until standbys have taken over",
  play: async (day) => {
    const apis = ["consul", "etcd3"] as const;
    await Promise.all(apis.map((api) => findRole(day, api, "sync")));
    const lost = await findRole(day, "consul", "primary");
    const others = clients.filter((host) => host !== lost);
    using _host = day.impair([lost], "cut off");
    using _cut = day.network.shape(between([lost], all), { loss: 1 });
    await wait(2 * retrySeconds);
    await Promise.all(apis.map((api) => findRole(day, api, "primary", others)));
    // An old primary that has missed its demotion must show beside the new one.
    await wait(5);
  },
});

async function suspend(day: Day, hosts: readonly string[], seconds: number): Promise<void> {
  using _paused = day.impair(hosts, "paused");
  for (const host of hosts) day.programOf(host).signal("SIGSTOP");
  await wait(seconds);
  for (const host of hosts) day.programOf(host).signal("SIGCONT");
}
