import { type Trouble, wait } from "./trouble.ts";

/** Wall clocks step, and step back. They stay within the validity of the certificates. */
export const clocks: Trouble = (random, { all }) => {
  const offsets = random
    .shuffle([...all])
    .slice(0, 4)
    .map((host) => ({ host, ahead: random.pick([-1, 1]) * random.pick([5, 90, 3_600, 43_200]) }));
  const seconds = random.between(5, 12);
  const list = offsets.map(({ host, ahead }) => `${host} by ${ahead} s`).join(", ");
  return {
    says: `for ${seconds} s the clocks are wrong, on ${list}`,
    play: async (day) => {
      for (const { host, ahead } of offsets) day.setClock(host, ahead);
      await wait(seconds);
      for (const { host } of offsets) day.setClock(host, 0);
    },
  };
};
