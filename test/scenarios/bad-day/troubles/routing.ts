/**
 * Troubles behind one URL: at the routers, between them and the shard sets, and in the placement.
 */
import { PlacementStore } from "@quorate/placement";
import { checkMillis } from "../balancer.ts";
import type { Day } from "../day.ts";
import { instanceOf, operator, spareShardSet } from "../hosts.ts";
import { between } from "../network.ts";
import { judge } from "../witnesses/alerts.ts";
import { defaultSeconds, holdUp } from "../witnesses/freshness.ts";
import { failOver, leaderOf } from "./metrics.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/** Time for the new owner of a shard to send a few windows. */
const ownedSeconds = 35;

/** The second router dies with its machine, so its connections stay half open. */
export const killedRouters: Trouble = (random, { routers, all }) => {
  const [first = "", second = ""] = random.shuffle([...routers]);
  const killed = random.between(5, 25);
  const off = random.between(10, 30);
  return {
    says: `${first} is killed for ${killed} s, then the machine of ${second} is off for ${off} s`,
    play: async (day) => {
      holdUp(day, defaultSeconds.retry);
      await restart(day, [first], "SIGKILL", () => wait(killed));
      await wait(5);
      holdUp(day, (2 * checkMillis) / 1_000 + defaultSeconds.retry);
      const cut = day.network.shape(between([second], [...all, operator]), { loss: 1 });
      await restart(day, [second], "SIGKILL", () => wait(off).then(cut[Symbol.dispose]));
    },
  };
};

/** The leader still reaches the store, so its lease does not end. */
export const cutOffLeader: Trouble = (random, { aggregators, routers }) => {
  const replica = random.pick(aggregators.slice(2));
  const seconds = random.between(30, 50);
  const senders = random.chance(0.5) ? routers : [random.pick(routers)];
  return {
    says: `the leader of ${replica}'s shard set is cut off from ${senders.join(" and ")} for ${seconds} s`,
    play: async (day) => {
      const leader = await leaderOf(day, replica);
      failOver(day);
      using _cut = day.network.shape(between([leader], senders), { loss: 1 });
      await wait(seconds);
    },
  };
};

export const addedShardSet: Trouble = () => ({
  says: `${spareShardSet.join(" and ")} start, and get a share of the shards`,
  play: async (day) => {
    await Promise.all(spareShardSet.map((host) => day.addAggregator(host)));
    await moveShards(day, ["add", ...spareShardSet.map(instanceOf)]);
  },
});

export const removedShardSet: Trouble = (_, { aggregators }) => ({
  says: `${aggregators.slice(0, 2).join(" and ")} give away all their shards`,
  play: (day) => moveShards(day, ["remove", ...aggregators.slice(0, 2)]),
});

/** Lets a trouble begin at some time between a change of the placement and its cut-over. */
export function whileShardsMove(trouble: Trouble): Trouble {
  return (random, hosts) => {
    const seconds = random.between(0, 130);
    const episode = trouble(random, hosts);
    return {
      says: `after ${seconds} s, ${episode.says}`,
      play: (day) => wait(seconds).then(() => episode.play(day)),
    };
  };
}

async function moveShards(day: Day, words: readonly string[]): Promise<void> {
  await day.quoratectl(["aggregator", "placement", ...words]);
  await using client = day.connect();
  const { instances = [] } = (await new PlacementStore(client).get())?.placement ?? {};
  const times = instances.flatMap(({ shards }) => shards.map((each) => each.cutoverMillis));
  await wait((Math.max(...times) - Date.now()) / 1_000);
  judge().moveShards(Math.max(...times));
  // The new owner puts them in order.
  holdUp(day, defaultSeconds.lateness, { only: "pass-through sample" });
  day.journal.announce(operator, "the shards change owners");
  await wait(ownedSeconds);
}
