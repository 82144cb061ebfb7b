/** What happens on a day. The seed decides everything but the moment of each packet. */
import { SeededRandom } from "../../support/sim/index.ts";
import {
  type Hosts,
  hostsOf,
  metricHosts,
  pairHosts,
  routedHosts,
  routedPairHosts,
  storage,
} from "./hosts.ts";
import { between } from "./network.ts";
import { lostPrimary, silentStore, startingAgents, withRest } from "./troubles/databases.ts";
import {
  deletedPrefix,
  lostBackups,
  lostFolder,
  lostMajority,
  lostVolumes,
  oldImages,
  restoreByHand,
  wipe,
} from "./troubles/disasters.ts";
import { distance } from "./troubles/distance.ts";
import { explosion, incidentInExplosion } from "./troubles/explosion.ts";
import { harmless, troubles } from "./troubles/index.ts";
import { lastingTroubles } from "./troubles/lasting.ts";
import {
  changedRules,
  troublesOfLeader,
  troublesWithoutSamples,
  troublesWithSamples,
} from "./troubles/metrics.ts";
import { backlog, lostStore, rollouts } from "./troubles/others.ts";
import { loseDisk } from "./troubles/replacement.ts";
import {
  addedShardSet,
  cutOffLeader,
  killedRouters,
  removedShardSet,
  whileShardsMove,
} from "./troubles/routing.ts";
import type { Episode } from "./troubles/trouble.ts";
import { alerts, shopSender } from "./witnesses/alerts.ts";
import { doctor } from "./witnesses/doctor.ts";
import { explosion as contained } from "./witnesses/explosion.ts";
import { freshness } from "./witnesses/freshness.ts";
import { incident } from "./witnesses/incident.ts";
import { witnesses as usualWitnesses } from "./witnesses/index.ts";
import { overloadTroubles } from "./troubles/overload.ts";
import { passThrough } from "./witnesses/pass-through.ts";
import { patroni } from "./witnesses/patroni.ts";
import { reports } from "./witnesses/reports.ts";
import { rights } from "./witnesses/rights.ts";
import type { Sender } from "./witnesses/sender.ts";
import { busySender, totals } from "./witnesses/totals.ts";
import type { Witness } from "./witnesses/witness.ts";

export interface PlanOptions {
  readonly seed: string;
  readonly scenario: string;
  /** Names of troubles. */
  readonly only: readonly string[] | undefined;
}

/** Troubles that begin together, by name. The next step follows a few seconds after their end. */
export type Step = Readonly<Record<string, Episode>>;

interface Scenario {
  readonly hosts: Hosts;
  /** The commit that runs until the upgrade. @default this checkout */
  readonly beginsWithRelease?: string | undefined;
  /** A state of the network that lasts from before the first start to the end. */
  readonly setting?: ReturnType<typeof distance>;
  /** Whether the platform is set up for disasters; see `DayOptions`. */
  readonly facesDisasters?: boolean;
  readonly steps: readonly Step[];
  /** @default those of `witnesses/index.ts` */
  readonly witnesses?: Readonly<Record<string, Witness>>;
}

export interface Plan extends Scenario {
  /** The command that repeats it. */
  readonly command: string;
}

export const scenarios: Readonly<Record<string, (random: SeededRandom) => Scenario>> = {
  /**
   * The upgrade, then every other trouble once in any order, most with a harmless one beside it.
   */
  everything: (random) => {
    const hosts = hostsOf(random.pick([3, 5]));
    const drawAll = (table: typeof troubles): Step[] => {
      return Object.entries(table).map(([name, draw]) => ({
        [name]: draw(random.split(name), hosts),
      }));
    };
    const [upgrade = {}, ...others] = drawAll(troubles);
    const companions = Object.entries(harmless).flatMap(([name, draw]) => {
      return [1, 2, 3].map(() => ({ [name]: draw(random, hosts) }));
    });
    const steps = random.shuffle(others).map((step, at) => ({ ...step, ...companions[at] }));
    const witnesses = { ...usualWitnesses, reports };
    return {
      hosts,
      beginsWithRelease: "d54901d7",
      steps: [upgrade, ...random.shuffle(steps)],
      witnesses,
    };
  },
  /** Five members 300 ms apart lose a disk twice, and get back to five voters by themselves. */
  "far-apart": (random) => {
    const hosts = hostsOf(5);
    const losers = random.shuffle(["the leader", random.pick(hosts.members)]);
    const steps = losers.map((who) => ({ "lost-disk": loseDisk(who, random.between(1, 15)) }));
    return { hosts, setting: distance(300, 10), steps };
  },
  /** Each trouble lasts until the doctor names it. */
  lasting: (random) => {
    const hosts = hostsOf(3);
    const steps = random.shuffle(Object.entries(lastingTroubles)).map(([name, draw]) => {
      return { [name]: draw(random.split(name), hosts) };
    });
    return { hosts, steps, witnesses: { doctor } };
  },
  /**
   * After a calm, a client is greedy and members are slow. Quorate's own reports are judged too.
   */
  overload: (random) => {
    const hosts = hostsOf(3);
    const tables = Object.entries(overloadTroubles).map(([name, draw]) => ({ [name]: draw }));
    const witnesses = { ...usualWitnesses, reports };
    return { hosts, steps: drawSteps(tables, random, hosts), witnesses };
  },
  /**
   * The majority, keys, data, backups and the folder of `init` are lost in turn, by accident or on
   * purpose.
   */
  disasters: (random) => {
    const hosts = hostsOf(3);
    const tables = [
      { "lost-majority": lostMajority },
      { "restore-by-hand": restoreByHand },
      { "deleted-prefix": deletedPrefix },
      { "old-images": oldImages },
      { "lost-volumes": lostVolumes },
      { "lost-backups": lostBackups },
      { wipe },
      { "lost-folder": lostFolder },
    ];
    const witnesses = { ...usualWitnesses, rights };
    return { hosts, facesDisasters: true, steps: drawSteps(tables, random, hosts), witnesses };
  },
  /**
   * Two clusters of Patroni meet troubles that must cost no primary, and then lose their primaries'
   * host.
   */
  patroni: (random) => {
    const hosts = hostsOf(3);
    const ordinary = ["rolling-restart", "partition", "blackout", "pause", "kill", "outage"];
    const short = [
      ...Object.entries(troubles).filter(([name]) => ordinary.includes(name)),
      ...Object.entries({ "silent-store": silentStore, "starting-agents": startingAgents }),
    ];
    const tables = random.shuffle(short).map(([name, draw]) => ({ [name]: withRest(draw) }));
    const steps = drawSteps([...tables, { "lost-primary": lostPrimary }], random, hosts);
    return {
      hosts,
      steps,
      witnesses: { "patroni-consul": patroni("consul"), "patroni-etcd": patroni("etcd3") },
    };
  },
  /** Each trouble of metrics once, while two Prometheus servers evaluate the same alerts. */
  metrics: (random) => {
    const hosts = metricHosts();
    // Missing samples excuse recorded rates for a while. Mixed in, they would leave no rate to
    // judge.
    const steps = [troublesWithSamples, troublesWithoutSamples].flatMap((table) => {
      return random.shuffle(Object.entries(table)).map(([name, draw]) => {
        return { [name]: draw(random.split(name), hosts) };
      });
    });
    return { hosts, steps, witnesses: { alerts, ...deliveriesOf(shopSender) } };
  },
  /**
   * The leader of a pair is lost in four ways, while Prometheus writes 50,000 series to a load
   * balancer.
   */
  "one-url": (random) => leadersLost(random, pairHosts({ isBalanced: true })),
  /** The same, while Prometheus writes to both replicas. */
  "two-urls": (random) => leadersLost(random, pairHosts({ isBalanced: false })),
  /** The same alerts behind one URL, while routers fail, shards move and a label explodes. */
  routers: (random) => {
    const hosts = routedHosts();
    const tables: readonly (typeof troubles)[] = [
      { "added-shard-set": addedShardSet, "killed-routers": whileShardsMove(killedRouters) },
      {
        "removed-shard-set": removedShardSet,
        "cut-off-leader": whileShardsMove(cutOffLeader),
        "changed-rules": whileShardsMove(changedRules),
      },
      { explosion },
    ];
    const witnesses = { alerts, ...deliveriesOf(shopSender), explosion: contained };
    return { hosts, steps: drawSteps(tables, random, hosts), witnesses };
  },
  /** The same alerts, while only the store, another sender and other jobs are in trouble. */
  fresh: (random) => {
    const hosts = routedPairHosts();
    const tables = [
      { "lost-store": lostStore, backlog, rollouts },
      { incident: incidentInExplosion },
    ];
    const witnesses = { alerts, ...deliveriesOf(shopSender), explosion: contained, incident };
    return { hosts, steps: drawSteps(tables, random, hosts), witnesses };
  },
};

function drawSteps(
  tables: readonly (typeof troubles)[],
  random: SeededRandom,
  hosts: Hosts,
): Step[] {
  return tables.map((table) => {
    return Object.fromEntries(
      Object.entries(table).map(([name, draw]) => [name, draw(random.split(name), hosts)]),
    );
  });
}

function leadersLost(random: SeededRandom, hosts: Hosts): Scenario {
  return {
    hosts,
    setting: {
      says: "a round trip from an aggregator to the receiver takes 20 ms",
      apply: ({ network }) =>
        network.shape(between(hosts.aggregators, [storage]), { delayMillis: 10 }),
    },
    steps: Object.entries(troublesOfLeader).map(([name, draw]) => {
      return { [name]: draw(random.split(name), hosts) };
    }),
    witnesses: { totals, ...deliveriesOf(busySender) },
  };
}

function deliveriesOf(sender: Sender): Record<string, Witness> {
  return { "pass-through": passThrough(sender), freshness: freshness(sender) };
}

/** @throws Error for an unknown scenario or trouble, or a seed that is no number */
export function drawPlan({ seed, scenario, only }: PlanOptions): Plan {
  if (!/^\d+$/.test(seed)) throw new Error(`Cannot use the seed "${seed}": expected a number`);
  const drawn = scenarios[scenario]?.(new SeededRandom(BigInt(seed)));
  if (drawn === undefined) {
    throw new Error(`Cannot play "${scenario}": expected ${Object.keys(scenarios).join(" or ")}`);
  }
  const command = `npm run scenario -- bad-day --scenario ${scenario} --seed ${seed}`;
  if (only === undefined) return { ...drawn, command };
  const names = new Set(drawn.steps.flatMap((step) => Object.keys(step)));
  for (const name of only) {
    if (!names.has(name)) throw new Error(`Cannot play "${name}": expected ${[...names].join()}`);
  }
  return {
    ...drawn,
    beginsWithRelease: only.includes("upgrade") ? drawn.beginsWithRelease : undefined,
    steps: drawn.steps.filter((step) => only.some((name) => name in step)),
    command: `${command} --only ${only.join()}`,
  };
}

export function describePlan({ command, hosts, beginsWithRelease, setting, steps }: Plan): string {
  const release = beginsWithRelease === undefined ? "" : `, all of ${beginsWithRelease} at first`;
  return [
    `${command}\n`,
    `Members on ${hosts.members.join(" ")}, aggregators on ${hosts.aggregators.join(" ")}` +
      `${hosts.routers.length === 0 ? "" : `, routers on ${hosts.routers.join(" ")}`}` +
      `${hosts.clients.length === 0 ? "" : `, agents and witnesses on ${hosts.clients.join(" ")}`}${release}.`,
    ...(setting === undefined ? [] : [`All day, ${setting.says}.`]),
    ...steps.flatMap((step, index) => {
      return Object.entries(step).map(([name, { says }], at) => {
        return `${(at === 0 ? `${index + 1}.` : "+").padStart(4)} ${name}: ${says}`;
      });
    }),
    "",
  ].join("\n");
}
