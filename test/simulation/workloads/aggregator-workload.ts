/**
 * Replicas of the aggregator that fail and take over from each other. If they get the same samples, they
 * are judged by R6; if some are lost on the way, by R7 and R8.
 */
import {
  addInstances,
  type NewInstance,
  type Placement,
  PlacementError,
  PlacementStore,
  removeInstances,
  replaceInstances,
  shardSetPrefix,
  type SwitchOptions,
} from "@quorate/placement";
import { SimClock, type SeededRandom } from "@quorate/platform/sim";
import { ChangeUnknownError, m3Keys, RuleStore, RuleStoreError } from "@quorate/rule-store";
import { parseRules, planChanges, RuleChangeError } from "@quorate/rules";

import { layoutAt } from "../../../packages/placement/src/layout.ts";
import type { Sample } from "../../support/traffic/write-request.ts";
import { checkAggregator } from "../checkers/aggregator-checker.ts";
import { checkTotals } from "../checkers/aggregator-totals-checker.ts";
import { seriesOf } from "../history/aggregator-history.ts";
import type { ClientMachine } from "../world/client-machine.ts";
import { AggregatorReceiver } from "./aggregator-receiver.ts";
import { AggregatorReplica } from "./aggregator-replica.ts";
import { AggregatorSender, scrapedMetrics } from "./aggregator-sender.ts";
import { isTrouble, pause, servedMillis } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

const ruleKeys = m3Keys("aggregator");
const prefix = "aggregator/";
const namespace = "default";
const windowMillis = 2_000;
const ttlSeconds = 2;
/** The key, below a shard set's prefix, that exists once the shard set has sent something. */
const firstSentKey = `sent/${windowMillis}/r1`;
const ruleOptions = { keys: ruleKeys, propagationDelayMillis: 10_000 };
/** The time allowed after clients are served again: for a new leader, and to send what has piled up. */
const catchUpMillis = 30_000;

export const aggregatorWorkload: Workload = async (surroundings) => {
  const { world, random, connect, nowMillis } = surroundings;
  const operator = connect("operator");
  const latenessMillis = random.pick([1_000, 3_000]);
  const delayMillis = latenessMillis > 1_000 && random.chance(0.7) ? 1_500 : 0;
  const receivers = ["r1", "r2"]
    .slice(0, random.between(1, 2))
    .map((name) => new AggregatorReceiver(name, world, random.split(name), delayMillis > 0));
  const isLossy = random.split("losses").chance(0.4);
  const passesOriginals = !isLossy && random.split("originals").chance(0.3);
  const settlingMillis = random.pick([10_000, 300_000]);
  const replicas: AggregatorReplica[] = [];
  const options = {
    ...{ ruleKeys, prefix, ttlSeconds, receivers, replicas },
    aggregator: {
      ...{ latenessMillis, settlingMillis },
      ...{ maxSeries: 10_000, seriesTtlMillis: 3_600_000, passesOriginals },
    },
  };
  await makeRules(operator);
  const hasPlacement = random.chance(0.5) && !isLossy;
  const count = hasPlacement ? random.between(4, 5) : random.between(2, 3);
  for (let place = 1; place <= count; place += 1)
    replicas.push(new AggregatorReplica(`a${place}`, options, surroundings));
  for (const replica of replicas) replica.start();
  const clock = new SimClock(world.scheduler);
  const beganMillis = Math.floor(clock.wallMillis());
  const samples: Sample[] = [];
  const lost = isLossy ? new Set<Sample>() : undefined;
  const senders = ["p1", "p2"].map((name) => {
    return new AggregatorSender(name, { replicas, beganMillis, delayMillis, lost }, surroundings);
  });
  await Promise.all([
    ...senders.map((sender) => sender.run(samples)),
    changeRules(surroundings, operator),
    ...(hasPlacement ? [changePlacement(surroundings, operator, replicas, !passesOriginals)] : []),
    // One after the other, or two at a time.
    ...["first", "second"]
      .slice(0, random.between(1, 2))
      .map((name) => disturb(surroundings, replicas, receivers, random.split(name))),
  ]);
  const newestMillis = samples.reduce((newest, { atMillis }) => Math.max(newest, atMillis), 0);
  const lastEndMillis = (Math.floor(newestMillis / windowMillis) + 1) * windowMillis;
  const isMissing = (): boolean =>
    receivers.some(({ name, stored }) => {
      const isBehind = ({ shardSetKey }: AggregatorReplica): boolean => {
        const sent = world.truth.final.get(`${shardSetKey}sent/${windowMillis}/${name}`);
        return shardSetKey !== undefined && Number(sent?.value ?? 0) < lastEndMillis;
      };
      const isAbsent = (each: Sample): boolean => !stored.get(seriesOf(each))?.has(each.atMillis);
      const isStarting = replicas.some(({ isReady }) => !isReady);
      return isStarting || replicas.some(isBehind) || (passesOriginals && samples.some(isAbsent));
    });
  // A replica waits for a sender that is behind, and one whose last samples were lost never catches up.
  const end = nowMillis() + servedMillis(operator.client) + (isLossy ? 3 : 1) * catchUpMillis;
  while (isMissing() && nowMillis() < end) await pause(world.outsideTimers, 100);
  for (const replica of replicas) replica.kill();
  for (const sender of senders) sender.stop();
  return (truth) => {
    const keys = {
      rules: `${ruleKeys.ruleSetPrefix}${namespace}`,
      placement: `${prefix}placement`,
    };
    const timing = { windowMillis, settlingMillis, beganMillis };
    const history = { samples, passesOriginals, timing, lastEndMillis, keys };
    const shardSet = shardSetPrefix(prefix, 0);
    for (const receiver of receivers) {
      if (lost) checkTotals({ ...history, receiver, lost, shardSet }, truth, world.coverage);
      else checkAggregator({ ...history, receiver }, truth, world.coverage);
    }
  };
};

/**
 * Divides the replicas into shard sets, and has sets and single replicas go and come back.
 *
 * @param isSetLeaving - Whether whole sets go. The two that pass samples on could wait for each other
 *   for minutes if that changes twice in an outage.
 */
async function changePlacement(
  { signal, world, random: all }: Surroundings,
  { client, timers }: ClientMachine,
  replicas: readonly AggregatorReplica[],
  isSetLeaving: boolean,
): Promise<void> {
  const random = all.split("placement");
  const store = new PlacementStore(client, { prefix, windowMillis });
  const sentKey = `${shardSetPrefix(prefix, 0)}${firstSentKey}`;
  const toInstance = ({ name }: AggregatorReplica): NewInstance => {
    return { id: name, url: `http://${name}`, isolationGroup: name };
  };
  const change = (present: Placement, options: SwitchOptions): Placement => {
    const sets = random.shuffle([...layoutAt(present, Infinity).members.values()]);
    const others = replicas.filter(({ name }) => !sets.flat().includes(name)).map(toInstance);
    const [set = []] = sets;
    if (others.length >= 2) return addInstances(present, others.slice(0, 2), options);
    if (isSetLeaving && (others.length === 0 || random.chance(0.5)))
      return removeInstances(present, set, options);
    if (others.length === 0) return present;
    return replaceInstances(present, [random.pick(set)], others, options);
  };
  while (!signal.aborted) {
    await pause(timers, random.between(100, 8_000), signal);
    try {
      if ((await store.get()) !== undefined) await store.change(change);
      // Who has nothing yet finds nobody in a new set who has.
      else if (world.truth.final.has(sentKey) && replicas.every(({ isReady }) => isReady))
        await store.create(replicas.slice(0, 4).map(toInstance), { shards: 16 });
    } catch (error) {
      // A set that is still leaving comes back as a whole or not at all.
      if (!(error instanceof PlacementError) && !isTrouble(error)) throw error;
    }
  }
}

/** Rules that make sums of all pods of a service; that of one gauge may have another type. */
function rulesWith(type: "Sum" | "Max"): string {
  const rules = scrapedMetrics.map((name) => {
    const aggregation = [name === "cache_hit_ratio" ? type : "Sum"];
    const pipeline = [{ rollup: { newName: `${name}:all`, groupBy: ["service"], aggregation } }];
    const targets = [{ pipeline, storagePolicies: [`${windowMillis / 1_000}s:2d`] }];
    return { name, filter: `__name__:${name} service:*`, targets };
  });
  return JSON.stringify({ rollupRules: rules });
}

async function makeRules({ client, timers }: ClientMachine): Promise<void> {
  const store = new RuleStore(client, ruleOptions);
  const [document = {}] = parseRules(rulesWith("Sum"));
  for (;;) {
    try {
      const { namespaces } = await store.namespaces();
      if (namespaces.length === 0) await store.createNamespace(namespace, { author: "operator" });
      const edit = (present: Parameters<typeof planChanges>[0]) => planChanges(present, document);
      await store.change(namespace, edit, { author: "operator", cutoverNanos: 1n });
      return;
    } catch (error) {
      if (!isTrouble(error) && !(error instanceof RuleStoreError)) throw error;
      await pause(timers, 100);
    }
  }
}

/** Changes how one gauge is aggregated, now and then. */
async function changeRules(
  { signal, random: all }: Surroundings,
  { client, timers }: ClientMachine,
): Promise<void> {
  const random = all.split("rules");
  const store = new RuleStore(client, ruleOptions);
  if (random.chance(0.5)) return;
  while (!signal.aborted) {
    await pause(timers, random.between(1_000, 10_000), signal);
    const [document = {}] = parseRules(rulesWith(random.pick(["Sum", "Max"])));
    try {
      await store.change(namespace, (present) => planChanges(present, document), {
        author: "operator",
      });
    } catch (error) {
      // An earlier change is still on its way.
      const isRefused = error instanceof RuleChangeError || error instanceof RuleStoreError;
      if (!isRefused && !(error instanceof ChangeUnknownError) && !isTrouble(error)) throw error;
    }
  }
}

/** Has replicas and the receiver fail in all the ways that they must get over. */
async function disturb(
  { signal, world }: Surroundings,
  replicas: readonly AggregatorReplica[],
  receivers: readonly AggregatorReceiver[],
  random: SeededRandom,
): Promise<void> {
  const { outsideTimers, clients, addresses, coverage } = world;
  const longest = random.pick([500, 3_000, 3 * ttlSeconds * 1_000, 15_000]);
  const acts: readonly ((victim: AggregatorReplica) => Promise<void>)[] = [
    async (victim) => {
      victim.kill();
      await pause(outsideTimers, random.nextInt(longest), signal);
    },
    (victim) => victim.close(),
    async ({ machine }) => {
      machine?.timers.pause();
      await pause(outsideTimers, random.nextInt(longest), signal);
      machine?.timers.goOn();
    },
    async ({ machine }) => {
      if (machine === undefined) return;
      const cuts = addresses.map((each) => clients.cut(each, { clientName: machine.name }));
      // Sometimes for so long that rules or shards change, and take effect, without it.
      await pause(outsideTimers, random.chance(0.3) ? 20_000 : random.nextInt(longest), signal);
      for (const mend of cuts) mend();
    },
    async (victim) => {
      // Only another one that has everything can replace what is lost.
      const hasOther = replicas.some(
        (other) => other !== victim && other.isReady && other.shardSetKey === victim.shardSetKey,
      );
      const isSent = world.truth.final.has(`${victim.shardSetKey}${firstSentKey}`);
      if (!hasOther || !isSent) return;
      victim.wipe();
      victim.start();
      while (!victim.isReady && !signal.aborted) await pause(outsideTimers, 50, signal);
      coverage.sometimes("aggregator: a replica began with an empty disk", true);
    },
    async ({ name, machine }) => {
      const step = (millis: number): void => {
        world.trace(`${name} steps its clock by ${millis} ms`);
        machine?.jumpWall(millis);
      };
      const millis = random.pick([-1, 1]) * random.pick([3_000, 60_000, 3_600_000]);
      step(millis);
      await pause(outsideTimers, random.nextInt(longest), signal);
      if (random.chance(0.7)) step(-millis);
    },
    async (victim) => {
      victim.resign();
      await Promise.resolve();
    },
    async () => {
      const receiver = random.pick(receivers);
      receiver.isDown = true;
      await pause(outsideTimers, random.nextInt(longest), signal);
      receiver.isDown = false;
    },
  ];
  const gapMillis = random.pick([300, 1_000, 4_000]);
  while (!signal.aborted) {
    await pause(outsideTimers, random.nextInt(2 * gapMillis), signal);
    const victim = replicas.find(({ isLeading }) => isLeading && random.chance(0.5));
    const target = victim ?? random.pick(replicas);
    await random.pick(acts)(target);
    target.start();
  }
}
