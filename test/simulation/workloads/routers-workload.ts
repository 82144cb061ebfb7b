/**
 * Senders with one URL, in front of routers and shard sets. While faults come one at a time, every result and
 * every pass-through sample must be right (R6), and each shard set keeps only its share (R9). When they overlap,
 * a backlog can die with its router, and totals are judged by R7 and R8.
 */
import { shardSetPrefix } from "@quorate/placement";
import { type SeededRandom, SimClock } from "@quorate/platform/sim";

import type { Sample } from "../../support/traffic/write-request.ts";
import { checkAggregator } from "../checkers/aggregator-checker.ts";
import { checkShares } from "../checkers/aggregator-shares-checker.ts";
import { checkTotals } from "../checkers/aggregator-totals-checker.ts";
import { AggregatorOperator } from "./aggregator-operator.ts";
import { AggregatorReceiver } from "./aggregator-receiver.ts";
import { AggregatorReplica } from "./aggregator-replica.ts";
import { AggregatorRouter } from "./aggregator-router.ts";
import { AggregatorSender, type SenderTarget } from "./aggregator-sender.ts";
import { prefix, storedKeys, windowMillis } from "./aggregator-settings.ts";
import { type Act, disturb } from "./aggregator-troubles.ts";
import { awaitResults, catchUpMillis } from "./aggregator-workload.ts";
import { pause, servedMillis } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** A router waits 5 s for a silent replica, and holds up its sender meanwhile. */
const latenessMillis = 9_000;
/** A router may miss a change for 7.5 s. After that the next owner needs three samples of each series. */
const leadMillis = 12_000;
/** The longest that windows wait for senders that have fallen silent, as these do at the end of a run. */
const silenceMillis = 20 * latenessMillis;
/** No first value of a counter counts: a shard set that was added has not settled when the others have. */
const settlingMillis = 300_000;

/** The replicas that run, those of them in the first placement, and the services of each sender. */
const layouts = {
  pairs: { count: 6, placed: 4, setSize: 2, services: 2 },
  spare: { count: 5, placed: 4, setSize: 2, services: 2 },
  wide: { count: 33, placed: 32, setSize: 1, services: 6 },
  unplaced: { count: 2, placed: 0, setSize: 2, services: 1 },
};

export const routersWorkload: Workload = async (surroundings) => {
  const { world, random, connect } = surroundings;
  const machine = connect("operator");
  const operator = new AggregatorOperator(surroundings, machine, leadMillis);
  const layout = random.chance(0.06)
    ? layouts.wide
    : random.pick([layouts.unplaced, layouts.pairs, layouts.pairs, layouts.spare, layouts.spare]);
  const isLossy = layout === layouts.unplaced;
  const passesOriginals = !isLossy && random.chance(0.5);
  const receiver = new AggregatorReceiver("r1", world, random.split("r1"), false);
  const replicas: AggregatorReplica[] = [];
  const aggregator = { latenessMillis, settlingMillis, passesOriginals, maxSeries: 10_000 };
  const options = {
    replicas,
    receivers: [receiver],
    aggregator: { ...aggregator, seriesTtlMillis: 3_600_000 },
  };
  for (let place = 1; place <= layout.count; place += 1)
    replicas.push(new AggregatorReplica(`a${place}`, options, surroundings));
  const routers = ["x1", "x2"].map((name) => new AggregatorRouter(name, replicas, surroundings));
  await operator.makeRules();
  if (isLossy) await operator.register(replicas);
  else await operator.place(replicas.slice(0, layout.placed), layout.setSize);
  for (const each of [...replicas, ...routers]) each.start();

  const beganMillis = Math.floor(new SimClock(world.scheduler).wallMillis());
  const samples: Sample[] = [];
  const senders = ["p1", "p2"].map((name) =>
    senderOf(name, { layout, routers, beganMillis }, surroundings),
  );
  const hasRecovered = (): boolean =>
    isLossy ||
    (replicas.every(({ isReady }) => isReady) &&
      routers.every(({ isReady, routes }) => isReady && routes.every(({ problem }) => !problem)));
  await Promise.all([
    ...senders.map((sender) => sender.run(samples)),
    operator.changeRules((own) => ({
      type: own.pick(["Sum", "Max"]),
      suffix: isLossy ? "all" : own.pick(["all", "any"]),
    })),
    ...(!isLossy && random.chance(0.7)
      ? [operator.changePlacement(replicas, !passesOriginals)]
      : []),
    ...(isLossy ? ["first", "second"] : ["first"]).map((name) => {
      const own = random.split(name);
      const moreActs = (longest: number) => routerActsOf(surroundings, routers, own, longest);
      return disturb(surroundings, { ...options, moreActs, hasRecovered }, own);
    }),
  ]);
  const waitMillis = servedMillis(machine.client) + silenceMillis + catchUpMillis;
  const lastEndMillis = await awaitResults(surroundings, options, samples, waitMillis);
  const kept = new Map(replicas.map(({ name, seriesCount }) => [name, seriesCount]));
  for (const each of [...replicas, ...routers]) each.kill();
  for (const sender of senders) sender.stop();
  return (truth) => {
    const timing = { windowMillis, settlingMillis, beganMillis };
    const history = { samples, passesOriginals, timing, lastEndMillis, keys: storedKeys, receiver };
    if (isLossy)
      return checkTotals(
        { ...history, lost: new Set(samples), shardSet: shardSetPrefix(prefix, 0) },
        truth,
        world.coverage,
      );
    // The senders stop without staleness markers, so a later cut-over ends their series.
    checkAggregator({ ...history, receiver: receiver.until(lastEndMillis) }, truth, world.coverage);
    checkShares({ ...history, kept }, truth, world.coverage);
    world.coverage.sometimes("routers: 32 shard sets", layout === layouts.wide);
  };
};

function senderOf(
  name: string,
  {
    layout,
    routers,
    beganMillis,
  }: { layout: typeof layouts.pairs; routers: readonly AggregatorRouter[]; beganMillis: number },
  surroundings: Surroundings,
): AggregatorSender {
  const services = Array.from({ length: layout.services }, (_, at) => [`shop-${at}`, 1] as const);
  // A new owner knows nothing of a series that has vanished without a marker before.
  const scraper = {
    services: Object.fromEntries(services),
    scrapeMillis: [500, 1_000],
    vanishingShare: 0,
    relabelMillis: Infinity,
  };
  // Series of errors pause for long, and a new owner knows nothing of their time before.
  const keeps = ({ labels }: Sample): boolean => labels["code"] !== "500";
  const targets = [balancerOf(routers, surroundings.random.split(`balancer ${name}`))];
  const timing = { beganMillis, delayMillis: 0, metadataMillis: 2_000, timeoutMillis: 30_000 };
  return new AggregatorSender(
    name,
    { ...timing, greetingSeries: 20 * layout.count, targets, scraper, keeps, lost: undefined },
    surroundings,
  );
}

/** A load balancer. It keeps a sender at one router until a request fails there, or takes turns. */
function balancerOf(routers: readonly AggregatorRouter[], random: SeededRandom): SenderTarget {
  const switchChance = random.pick([0, 0.1, 1]);
  let turn = random.nextInt(routers.length);
  return {
    name: "balancer",
    take: (input, answer) => {
      if (random.chance(switchChance)) turn += 1;
      const ready = routers.filter(({ isReady }) => isReady);
      const router = ready[turn % ready.length];
      if (router === undefined) return answer(false);
      router.take(input, (isTaken) => {
        if (!isTaken) turn += 1;
        answer(isTaken);
      });
    },
  };
}

function routerActsOf(
  { signal, world }: Surroundings,
  routers: readonly AggregatorRouter[],
  random: SeededRandom,
  longest: number,
): readonly Act[] {
  const { outsideTimers, clients, addresses } = world;
  const wait = (millis = random.nextInt(longest)) => pause(outsideTimers, millis, signal);
  const some = () => (random.chance(0.4) ? routers : [random.pick(routers)]);
  const partition: Act = async (replica) => {
    const entry = { replica, cut: random.pick(["parts", "receipts", "both", "both"] as const) };
    const cutOff = some();
    world.trace(`${cutOff.map(({ name }) => name).join()} lose ${replica.name}: ${entry.cut}`);
    for (const { cuts } of cutOff) cuts.add(entry);
    await wait(random.chance(0.5) ? random.between(5_000, 20_000) : undefined);
    for (const { cuts } of cutOff) cuts.delete(entry);
    world.trace(`the routers reach ${replica.name} again`);
  };
  const crash: Act = async () => {
    const killed = some();
    for (const router of killed) router.kill();
    await wait();
    for (const router of killed) router.start();
  };
  const standStill: Act = async () => {
    const router = random.pick(routers);
    const { machine } = router;
    world.trace(`${router.name} stands still`);
    machine?.timers.pause();
    router.breakOff();
    await wait();
    machine?.timers.goOn();
  };
  const loseStore: Act = async () => {
    const { machine } = random.pick(routers);
    if (machine === undefined) return;
    world.trace(`${machine.name} loses the store`);
    const cuts = addresses.map((each) => clients.cut(each, { clientName: machine.name }));
    await wait(random.chance(0.3) ? 20_000 : undefined);
    for (const mend of cuts) mend();
  };
  return [partition, partition, partition, crash, crash, standStill, loseStore];
}
