import { rmSync } from "node:fs";
import type { Day } from "../day.ts";
import { drawMember, type Episode, restart, type Trouble, wait } from "./trouble.ts";

export const lostDisk: Trouble = (random, hosts) => {
  return loseDisk(drawMember(random, hosts), random.between(1, 8));
};

/** A member starts again with the same flags and an empty disk. Nobody gives a command. */
export function loseDisk(who: string, seconds: number): Episode {
  return {
    says: `${who} loses its disk, and starts with an empty one ${seconds} s later`,
    play: async (day) => {
      const host = await day.find(who);
      const formerId = await voterIdOf(day, host);
      using _replaced = day.impair([host], "down");
      await restart(day, [host], "SIGKILL", () => {
        rmSync(`${day.diskOf(host).path}/data`, { recursive: true });
        return wait(seconds);
      });
      await day.until(`${host} to vote under a new id`, async () => {
        if ((await voterIdOf(day, host)) === formerId) throw new Error("it has its former id");
      });
      day.journal.note(host, "votes again", { voters: day.hosts.members.length });
    },
  };
}

/** @throws Error unless each host is one voter, and there are no other members */
async function voterIdOf(day: Day, host: string): Promise<bigint | undefined> {
  await using client = day.connect();
  const { members } = await client.cluster.memberList({ linearizable: true });
  const names = members.map(({ name, isLearner }) => (isLearner ? `${name} (learner)` : name));
  if (names.sort().join() !== day.hosts.members.join()) {
    throw new Error(`The members are ${names.join(", ")}`);
  }
  return members.find(({ name }) => name === host)?.id;
}
