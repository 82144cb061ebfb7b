/**
 * Nothing dies, and no link fails: members only get too little processor time, or too much work.
 */
import { throttle, usedMillis } from "../../../support/throttle.ts";
import type { Day } from "../day.ts";
import { operator } from "../hosts.ts";
import { runClient, script } from "../witnesses/witness.ts";
import { type Trouble, wait } from "./trouble.ts";

/** Longer than the minute within which harm must be reported. */
const seconds = 75;
const measuredSeconds = 5;

export const overloadTroubles: Readonly<Record<string, Trouble>> = {
  quiet: () => ({
    says: "nothing happens for 150 s, and nothing may be reported",
    play: async ({ journal }) => {
      journal.note(operator, "calm", { millis: 150_000 });
      await wait(150);
    },
  }),
  "greedy-client": (random, { clients }) => {
    const host = random.pick(clients);
    return {
      says: `a client on ${host} keeps 20,000 large reads open for ${seconds} s, which excuses nothing`,
      play: async (day) => {
        const greedy = { name: "greedy", host, user: "guest" } as const;
        const program = runClient(day, greedy, script("greedy-main.ts"));
        day.journal.note(operator, "lasts", { code: "greedy-client", mentions: "guest" });
        await wait(seconds);
        await program.stop("SIGKILL");
      },
    };
  },
  "slow-member": (random, { members }) => {
    const host = random.pick(members);
    return {
      says: `${host} gets a tenth of its processor time for ${seconds} s`,
      play: (day) => slowDown(day, [host]),
    };
  },
  "slow-members": (_random, { members }) => ({
    says: `all members get a tenth of their processor time for ${seconds} s`,
    play: (day) => slowDown(day, members),
  }),
};

async function slowDown(day: Day, hosts: readonly string[]): Promise<void> {
  const pids = hosts.map((host) => day.programOf(host).pid ?? NaN);
  const before = pids.map(usedMillis);
  await wait(measuredSeconds);
  using _slow = day.impair(hosts, "slow");
  const throttles = pids.map((pid, at) => {
    const cores = (usedMillis(pid) - (before[at] ?? 0)) / (measuredSeconds * 1_000);
    return throttle(pid, cores / 10);
  });
  day.journal.note(operator, "lasts", { code: "member-saturated", mentions: "" });
  await wait(seconds);
  for (const each of throttles) each[Symbol.dispose]();
}
