import { between } from "../network.ts";
import { drawSeconds, restart, type Trouble, wait } from "./trouble.ts";

/** The second leader dies with its machine, so its connections stay half open. */
export const kill: Trouble = (random, { all }) => {
  const first = random.between(0, 3);
  const second = drawSeconds(random);
  return {
    says: `the leader is killed for ${first} s, then the next one's machine is off for ${second} s`,
    play: async (day) => {
      await restart(day, [await day.find("the leader")], "SIGKILL", () => wait(first));
      const next = [await day.find("the leader")];
      const off = day.network.shape(between(next, all), { loss: 1 });
      await restart(day, next, "SIGKILL", () => wait(second).then(off[Symbol.dispose]));
    },
  };
};

export const killClients: Trouble = (random, { clients, aggregators }) => {
  const agent = random.pick(clients);
  const aggregator = random.pick(aggregators);
  const seconds = random.between(0, 6);
  return {
    says: `${aggregator} and the agent of ${agent} are killed for ${seconds} s`,
    play: (day) => restart(day, [agent, aggregator], "SIGKILL", () => wait(seconds)),
  };
};

/** First for less than the TTL of the witnesses' leases, then perhaps for longer. */
export const outage: Trouble = (random, { members }) => {
  const majority = random.shuffle([...members]).slice(0, (members.length + 1) / 2);
  const first = random.between(0, 2);
  const second = 3 + drawSeconds(random);
  return {
    says: `all members are killed for ${first} s, then ${majority.join(" ")} for ${second} s`,
    play: async (day) => {
      await restart(day, members, "SIGKILL", () => wait(first));
      await wait(8);
      await restart(day, majority, "SIGKILL", () => wait(second));
    },
  };
};
