/** Restarts one program at a time and waits for it, as deploy/manual/store.md says. */
import { restart, type Trouble } from "./trouble.ts";

export const upgrade: Trouble = (random, { members, clients, aggregators }) => {
  const order = [...random.shuffle([...members]), ...clients, ...aggregators];
  return {
    says: `${order.join(" ")} are upgraded in turn`,
    play: async (day) => {
      await day.credentials.upgrade();
      for (const host of order) await restart(day, [host], "SIGTERM", () => day.upgrade(host));
    },
  };
};

export const rollingRestart: Trouble = (random, { members }) => {
  const order = random.shuffle([...members]);
  return {
    says: `${order.join(" ")} are restarted in turn`,
    play: async (day) => {
      for (const host of order) await restart(day, [host], "SIGTERM");
    },
  };
};
