/**
 * Senders with one URL, in front of routers and shard sets. Their faults overlap, while rules
 * change and shards move.
 */
import type { SeededRandom } from "../../support/sim/index.ts";

import { StateChecker } from "../checkers/aggregator-state-checker.ts";
import { balancerOf } from "./aggregator-balancer.ts";
import { AggregatorOperator } from "./aggregator-operator.ts";
import { AggregatorReceiver, drawCompanions } from "./aggregator-receiver.ts";
import { AggregatorReplica } from "./aggregator-replica.ts";
import { AggregatorRouter } from "./aggregator-router.ts";
import { catchUpMillis, runSenders } from "./aggregator-run.ts";
import { AggregatorSender } from "./aggregator-sender.ts";
import { type Act, disturb, Troubles } from "./aggregator-troubles.ts";
import { pause, servedMillis } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** A router waits 5 s for a silent replica, and holds up its sender meanwhile. */
const latenessMillis = 9_000;
/**
 * A router may miss a change for 7.5 s. After that the next owner needs a sample of each series.
 */
const leadMillis = 12_000;

/** The replicas that run, those of them in the first placement, and the services of each sender. */
const layouts = {
  pairs: { count: 6, placed: 4, setSize: 2, services: 2 },
  spare: { count: 5, placed: 4, setSize: 2, services: 2 },
  growing: { count: 4, placed: 2, setSize: 2, services: 2 },
  wide: { count: 33, placed: 32, setSize: 1, services: 6 },
  unplaced: { count: 2, placed: 0, setSize: 2, services: 1 },
};

export const routersWorkload: Workload = async (surroundings) => {
  const { world, random, connect } = surroundings;
  const machine = connect("operator");
  const { pairs, spare, growing, wide, unplaced } = layouts;
  const layout = random.chance(0.02) ? wide : random.pick([unplaced, growing, pairs, pairs, spare]);
  const passesOriginals = random.chance(0.5);
  const hasBudget = passesOriginals && random.chance(0.5);
  const operator = new AggregatorOperator(surroundings, machine, { leadMillis, hasBudget });
  const replicas: AggregatorReplica[] = [];
  const companions = drawCompanions(random.split("companions"), 1);
  const options = {
    ...{ replicas, states: new StateChecker(world), troubles: new Troubles(world) },
    receivers: [new AggregatorReceiver("r1", world, random.split("r1"), companions)],
    aggregator: {
      ...{ latenessMillis, settlingMillis: random.pick([10_000, 10_000, 300_000]) },
      ...{ maxSeries: 10_000, seriesTtlMillis: 3_600_000, passesOriginals },
      closesEarly: random.split("early").chance(0.5),
    },
  };
  for (let place = 1; place <= layout.count; place += 1)
    replicas.push(new AggregatorReplica(`a${place}`, options, surroundings));
  const routers = ["x1", "x2"].map((name) => new AggregatorRouter(name, replicas, surroundings));
  await operator.makeRules();
  await operator.register(replicas);
  if (layout !== unplaced) await operator.place(replicas.slice(0, layout.placed), layout.setSize);
  for (const each of [...replicas, ...routers]) each.start();

  const services = Object.fromEntries(
    Array.from({ length: layout.services }, (_, at) => [`shop-${at}`, 1]),
  );
  const senders = ["p1", "p2"].map((name) => {
    const targets = [balancerOf(routers, random.split(`balancer ${name}`))];
    const timing = { metadataMillis: 2_000, timeoutMillis: 30_000 };
    const own = { ...timing, targets, services, greetingSeries: 20 * layout.count };
    const queueCount = random.split(`queues ${name}`).pick([1, 2]);
    return new AggregatorSender(name, { ...own, queueCount }, surroundings);
  });
  const events = [
    operator.changeRules((own) => ({
      type: own.pick(["Sum", "Max"]),
      suffix: own.pick(["all", "any"]),
    })),
    ...(layout !== unplaced && random.chance(0.7) ? [operator.changePlacement(replicas)] : []),
    // One after the other, or two at a time.
    ...["first", "second"].slice(0, random.pick([1, 2, 2])).map((name) => {
      const own = random.split(name);
      const moreActs = (longest: number) => routerActsOf(surroundings, routers, own, longest);
      return disturb(surroundings, { ...options, moreActs }, own);
    }),
  ];
  // After refusals, windows wait for up to 70 s for senders that back off.
  const waitMillis = servedMillis(machine.client) + 70_000 + catchUpMillis;
  return await runSenders(surroundings, {
    ...options,
    ...operator.fixed,
    ...{ senders, routers, events, waitMillis, mayBeSlow: true },
  });
};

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
