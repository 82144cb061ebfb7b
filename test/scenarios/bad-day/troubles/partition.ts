/** Links on which every packet vanishes. */
import { between, oneWay, resetAll } from "../network.ts";
import { drawMember, drawSeconds, type Trouble, wait } from "./trouble.ts";

/** The largest minority loses the other members. Clients still reach both sides. */
export const partition: Trouble = (random, { members }) => {
  const order = random.shuffle([...members]);
  const size = (members.length - 1) / 2;
  const seconds = random.between(16, 20);
  return {
    says: `a minority of ${size}, with the leader, loses the other members for ${seconds} s`,
    play: async (day) => {
      const all = [...new Set([await day.find("the leader"), ...order])];
      using _minority = day.impair(all.slice(0, size), "in a minority");
      using _cut = day.network.shape(between(all.slice(0, size), all.slice(size)), { loss: 1 });
      await wait(seconds);
    },
  };
};

export const oneWayPartition: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const seconds = drawSeconds(random);
  const isDeaf = random.chance(0.5);
  const group = random.pick(["members", "clients"] as const);
  return {
    says: `for ${seconds} s nothing gets ${isDeaf ? `from the ${group} to ${who}` : `from ${who} to the ${group}`}`,
    play: async (day) => {
      const member = [await day.find(who)];
      const links = isDeaf ? oneWay(hosts[group], member) : oneWay(member, hosts[group]);
      using _member = day.impair(member, "cut off");
      using _cut = day.network.shape(links, { loss: 1 });
      await wait(seconds);
    },
  };
};

/** Short enough for every holder to keep its lease, if it tries again in time. */
export const blackout: Trouble = (random, { members, clients }) => {
  const seconds = random.between(2, 4);
  return {
    says: `${clients.join(" ")} lose their connections, and reach no member for ${seconds} s`,
    play: async (day) => {
      using _clients = day.impair(clients, "cut off");
      using _cut = day.network.shape(between(clients, members), { loss: 1 });
      await Promise.all(clients.map((host) => day.execute(host, [...resetAll, "dport", "2379"])));
      await wait(seconds);
    },
  };
};

/** A host with an agent and witnesses, and one with an aggregator, reach no other. */
export const cutOffHost: Trouble = (random, { all, clients, aggregators }) => {
  const hosts = [random.pick(clients), random.pick(aggregators)];
  const seconds = drawSeconds(random);
  return {
    says: `${hosts.join(" and ")} reach no other host for ${seconds} s`,
    play: async (day) => {
      using _hosts = day.impair(hosts, "cut off");
      using _cut = day.network.shape(between(hosts, all), { loss: 1 });
      await wait(seconds);
    },
  };
};
