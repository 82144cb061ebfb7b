import { drawSeconds, type Trouble, wait } from "./trouble.ts";

/** The leader wakes up to requests that were sent after the others had elected another. */
export const pause: Trouble = (random, { clients, aggregators }) => {
  const agent = random.pick(clients);
  const aggregator = random.pick(aggregators);
  const seconds = 2 + drawSeconds(random);
  return {
    says: `the leader, ${aggregator} and the agent of ${agent} are suspended for ${seconds} s`,
    play: async (day) => {
      const hosts = [await day.find("the leader"), aggregator, agent];
      using _paused = day.impair(hosts, "paused");
      for (const host of hosts) day.programOf(host).signal("SIGSTOP");
      await wait(seconds);
      for (const host of hosts) day.programOf(host).signal("SIGCONT");
    },
  };
};
