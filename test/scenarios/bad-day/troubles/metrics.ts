/** Troubles on the way of a sample: at the targets, the sender, the replicas and the rules. */
import { podCount } from "../../../support/alerts/fleet.ts";
import type { Day } from "../day.ts";
import { aggregatorUrlOf, operator, scraper, spareAggregator } from "../hosts.ts";
import { between, resetAll } from "../network.ts";
import { judge, shopSender } from "../witnesses/alerts.ts";
import { defaultSeconds, extraSeconds, holdUp } from "../witnesses/freshness.ts";
import { restart, type Trouble, wait } from "./trouble.ts";

/** Time for the next leader to send a few windows before another trouble begins. */
const leadSeconds = 20;

const killedLeader: Trouble = (random) => {
  const seconds = random.between(5, 25);
  return {
    says: `the leading aggregator is killed for ${seconds} s`,
    play: async (day) => {
      const leader = await leaderOf(day);
      failOver(day);
      await restart(day, [leader], "SIGKILL", () => wait(seconds));
      await wait(leadSeconds);
    },
  };
};

/** The leader wakes up with requests under way, after the other replica has taken over. */
const pausedLeader: Trouble = (random) => {
  const seconds = random.between(15, 35);
  return {
    says: `the leading aggregator is suspended for ${seconds} s`,
    play: async (day) => {
      const program = day.programOf(await leaderOf(day));
      failOver(day);
      program.signal("SIGSTOP");
      await wait(seconds);
      program.signal("SIGCONT");
      noteReturn(day);
      await wait(leadSeconds);
    },
  };
};

const isolatedLeader: Trouble = (random, { all }) => {
  const seconds = random.between(15, 35);
  return {
    says: `the leading aggregator is cut off from all other hosts for ${seconds} s`,
    play: async (day) => {
      const leader = await leaderOf(day);
      failOver(day);
      {
        using _cut = day.network.shape(between([leader], [...all, operator]), { loss: 1 });
        await wait(seconds);
      }
      noteReturn(day);
      await day.probe(leader, "/readyz");
      await wait(leadSeconds);
    },
  };
};

const resigningLeader: Trouble = () => ({
  says: "the leading aggregator resigns",
  play: async (day) => {
    await day.until("a replica that is fit to lead", () => resign(day));
    await wait(leadSeconds);
  },
});

/** The steps of "A pair of replicas" in deploy/manual/aggregator.md. */
const addedReplica: Trouble = (random, { aggregators }) => {
  const unfed = random.between(20, 45);
  const fed = random.between(5, 25);
  return {
    says: `${spareAggregator} starts, gets samples ${unfed} s later, and leads after ${fed} s more`,
    play: async (day) => {
      await day.addAggregator(spareAggregator);
      await wait(unfed);
      await judge().sendTo([...aggregators, spareAggregator].map(aggregatorUrlOf));
      await wait(fed);
      await day.until(`${spareAggregator} to lead`, async () => {
        if ((await leaderOf(day)) !== spareAggregator) await resign(day, "--force");
        if ((await leaderOf(day)) !== spareAggregator) throw new Error("another replica leads");
      });
      await wait(leadSeconds);
    },
  };
};

function unreachable(isAll: boolean): Trouble {
  return (random) => {
    const count = random.between(2, podCount - 2);
    const seconds = random.between(30, 50);
    return {
      says: `${isAll ? "all" : count} of ${podCount} targets cannot be scraped for ${seconds} s`,
      play: async (day) => {
        // Silent inputs give no result.
        if (isAll) holdUp(day, seconds + shopSender.scrapeSeconds, { only: "result" });
        using _away = judge().hidePods(isAll ? podCount : count);
        await wait(seconds);
      },
    };
  };
}

const delayedToOne: Trouble = (random) => {
  const seconds = random.between(30, 50);
  return {
    says: `the sender does not reach the leading aggregator for ${seconds} s`,
    play: async (day) => delay(day, [await leaderOf(day)], seconds),
  };
};

/** Alerts and live rates are excused: no aggregator can know what has not reached it. */
const delayedToAll: Trouble = (random, { aggregators }) => {
  const seconds = random.between(30, 60);
  return {
    says: `the sender reaches no aggregator for ${seconds} s`,
    play: async (day) => {
      holdUp(day, seconds + defaultSeconds.retry);
      using _away = judge().withoutSamples();
      await delay(day, [...aggregators, spareAggregator], seconds);
    },
  };
};

export const changedRules: Trouble = (random) => {
  const seconds = random.between(30, 50);
  return {
    says: `a rule is removed, and that is rolled back after ${seconds} s`,
    play: async () => {
      await judge().changeRules();
      await wait(seconds);
      await judge().rollBack();
    },
  };
};

/**
 * The troubles in which some replica gets all samples on time, so that recorded rates must be
 * right.
 */
export const troublesWithSamples: Readonly<Record<string, Trouble>> = {
  "killed-leader": killedLeader,
  "resigning-leader": resigningLeader,
  "added-replica": addedReplica,
  "changed-rules": changedRules,
  "delayed-to-one": delayedToOne,
};

export const troublesWithoutSamples: Readonly<Record<string, Trouble>> = {
  "some-unreachable": unreachable(false),
  "all-unreachable": unreachable(true),
  "delayed-to-all": delayedToAll,
};

export const troublesOfLeader: Readonly<Record<string, Trouble>> = {
  "killed-leader": killedLeader,
  "paused-leader": pausedLeader,
  "isolated-leader": isolatedLeader,
  "resigning-leader": resigningLeader,
};

/** Says that a leader is about to be lost. */
export function failOver(day: Day): void {
  holdUp(day, extraSeconds.failover);
}

/** Says that a replica is back. Only a sender that writes to each replica has a backlog for it. */
function noteReturn(day: Day): void {
  if (day.hosts.balanced.length === 0) holdUp(day, extraSeconds.backlog, { only: "result" });
}

async function delay(day: Day, replicas: readonly string[], seconds: number): Promise<void> {
  {
    using _cut = day.network.shape(between([scraper], replicas), { loss: 1 });
    await wait(seconds);
  }
  // TCP's back-off would prolong the trouble by an unknown time. Prometheus retries within five
  // seconds.
  await day.execute(scraper, [...resetAll, "dport", "7206"]);
  await wait(5);
}

async function resign(day: Day, ...flags: string[]): Promise<void> {
  const url = aggregatorUrlOf(await leaderOf(day));
  const atMillis = Date.now();
  await day.quoratectl(["aggregator", "resign", `--url=${url}`, ...flags]);
  holdUp(day, extraSeconds.resign, { atMillis });
}

/** The leader of the shard set that `replica` is in. */
export function leaderOf(day: Day, replica = day.hosts.aggregators[0] ?? ""): Promise<string> {
  const files = day.credentials.flagsOf("root").flatMap((flag) => flag.split("="));
  return day.until("a leading aggregator", async () => {
    const url = `${aggregatorUrlOf(replica)}/status`;
    const status = await day.execute(operator, ["curl", "--silent", "--fail", url, ...files]);
    const { leader } = JSON.parse(status) as { leader: { id: string } | null };
    if (leader === null) throw new Error("none leads");
    return leader.id;
  });
}
