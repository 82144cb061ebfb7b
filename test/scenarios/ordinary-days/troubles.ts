/**
 * The mild troubles of an ordinary day. Each lasts until the play ends, except for a rolling
 * restart.
 */
import type { SeededRandom } from "../../support/sim/index.ts";
import { operator } from "../bad-day/hosts.ts";
import { now } from "../bad-day/journal.ts";
import { between } from "../bad-day/network.ts";
import { wait } from "../bad-day/troubles/trouble.ts";
import type { Cluster, Handicap } from "./cluster.ts";
import { type Members, roles } from "./plan.ts";

export interface Trouble {
  readonly says: string;
  /** Begins the trouble. The play goes on at least until this resolves. */
  begin(cluster: Cluster): unknown;
}

function drawVictims(random: SeededRandom): Members {
  return random.pick(["the leader", "follower 1", "follower 2", "all members"]);
}

function handicap(victims: Members, what: string, given: Handicap): Trouble {
  return { says: `${what}, for ${victims}`, begin: (cluster) => cluster.handicap(victims, given) };
}

export const troubles: Readonly<Record<string, (random: SeededRandom) => Trouble>> = {
  "slow-disk": (random) => {
    const syncMillis = random.between(50, 1_000);
    return handicap(drawVictims(random), `a sync takes ${syncMillis} ms`, { syncMillis });
  },
  "processor-limit": (random) => {
    const cores = random.between(10, 50) / 100;
    return handicap(drawVictims(random), `a limit of ${cores} of a core`, { cores });
  },
  "tenth-of-a-core": () => handicap("all members", "a limit of 0.1 of a core", { cores: 0.1 }),
  stalls: (random) => {
    const stallMillis = random.between(300, 2_000);
    const runMillis = random.between(100, 600);
    const victims = drawVictims(random);
    // Whether members run at the same time decides how much a cluster gets done.
    const firsts = roles
      .filter((role) => victims === "all members" || victims === role)
      .map((role) => ({ role, millis: random.between(0, stallMillis + runMillis) }));
    const whom = firsts.map(({ role, millis }) => `${role} after ${millis} ms`).join(", ");
    return {
      says: `stalls of ${stallMillis} ms with ${runMillis} ms between them, for ${whom}`,
      begin: (cluster) => {
        const begin = now();
        for (const { role, millis } of firsts)
          cluster.handicap(role, { stallMillis, runMillis, firstStallAt: begin + millis });
      },
    };
  },
  "lossy-link": (random) => {
    const victims = drawVictims(random);
    const percent = random.between(1, 15);
    return {
      says: `links lose ${percent} % of the packets, for ${victims}`,
      begin: (cluster) => {
        const { network, hosts } = cluster.day;
        const links = between(cluster.hostsOf(victims), hosts.all);
        network.shape(links, { loss: percent / 100, delayMillis: 1 });
      },
    };
  },
  "bad-credentials": (random) => {
    const fault = random.pick(["handshakes that fail", "handshakes that hang", "a wrong password"]);
    const perSecond = random.between(1, fault === "a wrong password" ? 4 : 20);
    const client = { name: "misconfigured", host: "x1", knows: drawVictims(random) };
    return {
      says: `a client tries ${client.knows} ${perSecond} times a second with ${fault}`,
      begin: (cluster) => cluster.runClient("misconfigured", client, { fault, perSecond }),
    };
  },
  backup: (random) => {
    const pauseMillis = 1_000 * random.between(2, 15);
    const client = { name: "backup", host: operator, knows: drawVictims(random) };
    return {
      says: `a backup from ${client.knows} every ${pauseMillis / 1_000} s`,
      begin: (cluster) => cluster.runClient("back-up", client, { pauseMillis }, "root"),
    };
  },
  "rolling-restart": (random) => {
    const order = random.shuffle<Members>(["the leader", "follower 1", "follower 2"]);
    const pauseSeconds = random.between(0, 8);
    return {
      says: `${order.join(", ")} restart in turn, each ${pauseSeconds} s after the last is ready`,
      begin: async (cluster) => {
        await wait(5);
        for (const host of order.flatMap((role) => cluster.hostsOf(role))) {
          await cluster.restart(host);
          await wait(pauseSeconds);
        }
      },
    };
  },
};

/**
 * What a seed draws from. The troubles of a member's machine have the widest ranges, and so more
 * turns.
 */
export const usualTroubles = [
  ...["slow-disk", "slow-disk", "slow-disk", "stalls", "stalls", "stalls"],
  ...["processor-limit", "processor-limit", "rolling-restart", "rolling-restart"],
  ...["lossy-link", "bad-credentials", "backup"],
];
