/** Links that work badly. */
import { between, resetAll } from "../network.ts";
import { drawMember, type Trouble, wait } from "./trouble.ts";

export const slowLink: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const seconds = random.between(8, 14);
  const kilobits = random.pick([256, 1_000]);
  return {
    says: `each link of ${who} carries ${kilobits} kbit/s for ${seconds} s`,
    play: async (day) => {
      const links = between([await day.find(who)], hosts.all);
      using _slow = day.network.shape(links, { bitsPerSecond: kilobits * 1_000 });
      await wait(seconds);
    },
  };
};

export const lossyLink: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const seconds = random.between(6, 12);
  const percent = random.between(2, 25);
  return {
    says: `the links of ${who} lose ${percent} % of the packets for ${seconds} s`,
    play: async (day) => {
      const member = [await day.find(who)];
      using _member = day.impair(member, "bad link");
      using _lossy = day.network.shape(between(member, hosts.all), { loss: percent / 100 });
      await wait(seconds);
    },
  };
};

export const resets: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const count = random.between(3, 20);
  return {
    says: `all connections of ${who} are reset ${count} times`,
    play: async (day) => {
      const member = await day.find(who);
      using _member = day.impair([member], "bad link");
      for (let turn = 0; turn < count; turn += 1) {
        await day.execute(member, resetAll);
        await wait(0.15);
      }
    },
  };
};
