/**
 * Replicas of the aggregator that fail and take over from each other, and senders that write to
 * them directly.
 */
import { StateChecker } from "../checkers/aggregator-state-checker.ts";
import { type Backend, balancerOf } from "./aggregator-balancer.ts";
import { AggregatorOperator } from "./aggregator-operator.ts";
import { AggregatorReceiver, drawCompanions } from "./aggregator-receiver.ts";
import { AggregatorReplica } from "./aggregator-replica.ts";
import { catchUpMillis, runSenders } from "./aggregator-run.ts";
import { AggregatorSender } from "./aggregator-sender.ts";
import type { Respond } from "./aggregator-supervisor.ts";
import { disturb, Troubles } from "./aggregator-troubles.ts";
import { servedMillis } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

const healthCheckMillis = 1_000;
/** By default, HAProxy checks a server every two seconds, and takes it out after three failures. */
const readyCheckMillis = 2_000;
const readyFailures = 3;

export const aggregatorWorkload: Workload = async (surroundings) => {
  const { world, random, connect } = surroundings;
  const machine = connect("operator");
  const latenessMillis = random.pick([1_000, 3_000]);
  const delayMillis = latenessMillis > 1_000 && random.chance(0.7) ? 1_500 : 0;
  const names = ["r1", "r2"].slice(0, random.between(1, 2));
  const behaviour = {
    ...drawCompanions(random.split("companions"), names.length),
    allowsDisorder: delayMillis > 0,
  };
  const receivers = names.map(
    (name) => new AggregatorReceiver(name, world, random.split(name), behaviour),
  );
  const isLossy = random.split("losses").chance(0.4);
  const passesOriginals = random.split("originals").chance(0.3);
  const settlingMillis = random.pick([10_000, 300_000]);
  const hasPlacement = random.chance(0.5) && !isLossy;
  const hasBudget = passesOriginals && !hasPlacement && random.chance(0.5);
  const operator = new AggregatorOperator(surroundings, machine, { leadMillis: 10_000, hasBudget });
  const replicas: AggregatorReplica[] = [];
  const options = {
    ...{ receivers, replicas, states: new StateChecker(world) },
    troubles: new Troubles(world),
    aggregator: {
      ...{ latenessMillis, settlingMillis, closesEarly: random.split("early").chance(0.5) },
      ...{ maxSeries: 10_000, seriesTtlMillis: 3_600_000, passesOriginals },
    },
  };
  await operator.makeRules();
  const count = hasPlacement ? random.between(4, 5) : random.between(2, 3);
  for (let place = 1; place <= count; place += 1)
    replicas.push(new AggregatorReplica(`a${place}`, options, surroundings));
  for (const replica of replicas) replica.start();
  // Queues that trail each other need room in the lateness, as does a sender that reorders or loses
  // samples.
  const mayBeSlow = latenessMillis > 1_000 && delayMillis === 0 && !isLossy;
  const queueCount = mayBeSlow ? random.split("queues").pick([1, 2]) : 1;
  const senders = ["p1", "p2"].map((name) => {
    const services = { cart: 2, [`mail-${name}`]: 1 };
    // Any replica takes a request. One that hangs holds it for a moment, for which the lateness
    // must leave room.
    if (!hasPlacement && latenessMillis > 1_000 && random.split(`url ${name}`).chance(0.6)) {
      const backends = replicas.map((replica) => backendOf(replica, surroundings));
      const targets = [balancerOf(backends, random.split(`balancer ${name}`))];
      return new AggregatorSender(name, { targets, services, queueCount }, surroundings);
    }
    const own = { targets: replicas, services, delayMillis, isLossy, needsAll: hasPlacement };
    return new AggregatorSender(name, { ...own, queueCount }, surroundings);
  });
  const events = [
    operator.changeRules((own) => ({ type: own.pick(["Sum", "Max"]), suffix: "all" })),
    ...(hasPlacement ? [operator.changePlacement(replicas)] : []),
    // One after the other, or two at a time.
    ...["first", "second"]
      .slice(0, random.between(1, 2))
      .map((name) => disturb(surroundings, options, random.split(name))),
  ];
  // A replica waits for a sender that is behind, and one whose samples are lost seems to be.
  // After a long interruption, windows also wait for up to 70 s for senders that back off.
  const waitMillis = servedMillis(machine.client) + 70_000 + (isLossy ? 2 : 1) * catchUpMillis;
  const run = { ...options, ...operator.fixed, senders, routers: [], events, waitMillis };
  return await runSenders(surroundings, { ...run, mayBeSlow });
};

/**
 * A replica behind a load balancer, which fails the requests of one that does not pass its health
 * check.
 */
function backendOf(replica: AggregatorReplica, { world }: Surroundings): Backend {
  const isHealthy = (): boolean => replica.machine?.timers.isPaused === false;
  let failures = readyFailures;
  const isReady = (): boolean => replica.life?.program.isReady === true;
  const probe = (): void => {
    failures = isReady() ? 0 : failures + 1;
    world.outsideTimers.setTimer(readyCheckMillis, probe);
  };
  probe();
  return {
    name: replica.name,
    get isReady() {
      return isHealthy() && (isReady() || failures < readyFailures);
    },
    take: (input, respond) => {
      let isOpen = true;
      const finish: Respond = (...outcome) => {
        if (isOpen) respond(...outcome);
        isOpen = false;
      };
      const check = (): void => {
        if (!isHealthy()) finish(false, true);
        if (isOpen) world.outsideTimers.setTimer(healthCheckMillis, check);
      };
      world.outsideTimers.setTimer(healthCheckMillis, check);
      replica.take(input, finish);
    },
  };
}
