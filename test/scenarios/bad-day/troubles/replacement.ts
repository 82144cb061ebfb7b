/** Troubles after which a member has to come back under a new id, with the flags that it had. */
import { rmSync, writeFileSync } from "node:fs";
import type { Day } from "../day.ts";
import { drawMember, type Episode, restart, type Trouble, wait } from "./trouble.ts";

export const lostDisk: Trouble = (random, hosts) => {
  return loseDisk(drawMember(random, hosts), random.between(1, 8));
};

/** Nobody gives a command. */
export function loseDisk(who: string, seconds: number): Episode {
  return {
    says: `${who} loses its disk, and starts with an empty one ${seconds} s later`,
    play: (day) => {
      return expectSuccessor(day, who, async (host) => {
        await restart(day, [host], "SIGKILL", () => {
          rmSync(`${day.diskOf(host).path}/data`, { recursive: true });
          return wait(seconds);
        });
      });
    },
  };
}

export const damage: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const noise = random.nextBytes(65_536);
  return {
    says: `${who} is killed, and finds the start of its database overwritten`,
    play: (day) => {
      return expectSuccessor(day, who, async (host) => {
        const database = `${day.diskOf(host).path}/data/member/snap/db`;
        await restart(day, [host], "SIGKILL", () => writeFileSync(database, noise, { flag: "r+" }));
      });
    },
  };
};

export const replace: Trouble = (random, hosts) => {
  const who = drawMember(random, hosts);
  const seconds = random.between(0, 4);
  return {
    says: `the operator replaces ${who}, and ${seconds} s later the leader is killed`,
    play: (day) => {
      return expectSuccessor(day, who, async (host) => {
        await day.quoratectl(["member", "replace", host, "--wait=0s", "--yes"]);
        await wait(seconds);
        await restart(day, [await day.find("the leader")], "SIGKILL");
      });
    },
  };
};

async function expectSuccessor(
  day: Day,
  who: string,
  cause: (host: string) => Promise<void>,
): Promise<void> {
  const host = await day.find(who);
  const formerId = await day.until("all members to vote", () => voterIdOf(day, host));
  using _replaced = day.impair([host], "down");
  await cause(host);
  await day.until(`${host} to vote under a new id`, async () => {
    if ((await voterIdOf(day, host)) === formerId) throw new Error("it has its former id");
  });
  await day.probe(host, "/readyz");
  day.journal.announce(
    host,
    `${host} has a new id, and there are ${day.hosts.members.length} voters`,
  );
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
