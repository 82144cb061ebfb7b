/** A replica of a pair loses its disk just as the store makes it the only one in sync. */
import { StateChecker } from "../checkers/aggregator-state-checker.ts";
import { balancerOf } from "../workloads/aggregator-balancer.ts";
import { AggregatorOperator } from "../workloads/aggregator-operator.ts";
import { AggregatorReceiver } from "../workloads/aggregator-receiver.ts";
import { AggregatorReplica } from "../workloads/aggregator-replica.ts";
import { AggregatorRouter } from "../workloads/aggregator-router.ts";
import { runSenders } from "../workloads/aggregator-run.ts";
import { AggregatorSender } from "../workloads/aggregator-sender.ts";
import { Troubles } from "../workloads/aggregator-troubles.ts";
import { pause } from "../workloads/pacing.ts";
import type { Surroundings } from "../workloads/workload.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

interface Situation {
  /** The replica that leaves the in-sync set. The other one loses its disk. */
  readonly survivor: "leader" | "follower";
  /** @returns Ends the fault. */
  readonly cause: (survivor: AggregatorReplica, stage: Stage) => () => void;
}

const situations: Readonly<Record<string, Situation>> = {
  "a follower loses its disk as it deposes a leader that has lost the store": {
    survivor: "leader",
    cause: ({ machine }, { world }) => {
      const clientName = machine?.name ?? "";
      const cuts = world.addresses.map((each) => world.clients.cut(each, { clientName }));
      return () => cuts.forEach((mend) => mend());
    },
  },
  "a leader loses its disk as it drops a follower that restarts": {
    survivor: "follower",
    cause: (survivor) => {
      survivor.kill();
      return () => survivor.start();
    },
  },
};

export const replicaSchedules: readonly Schedule[] = Object.entries(situations).map(
  ([name, situation]) => ({
    name,
    rows: ["R6", "R7", "R8"],
    plan: { members: 1, workloads: [], probeMillis: 0 },
    script: (stage) => play(stage, situation),
  }),
);

async function play(stage: Stage, situation: Situation): Promise<void> {
  const { world, random } = stage;
  const ended = new AbortController();
  const surroundings: Surroundings = {
    ...{ world, random, signal: ended.signal, count: () => [] },
    ...{ nowMillis: () => world.scheduler.nowMillis, connect: (name) => world.connect(name) },
  };
  const replicas: AggregatorReplica[] = [];
  const options = {
    ...{ replicas, states: new StateChecker(world), troubles: new Troubles(world) },
    receivers: [new AggregatorReceiver("r1", world, random.split("r1"))],
    aggregator: {
      ...{ latenessMillis: 9_000, closesEarly: true, settlingMillis: 10_000 },
      ...{ maxSeries: 10_000, seriesTtlMillis: 3_600_000, passesOriginals: true },
    },
  };
  replicas.push(...["a1", "a2"].map((name) => new AggregatorReplica(name, options, surroundings)));
  const router = new AggregatorRouter("x1", replicas, surroundings);
  const operator = new AggregatorOperator(surroundings, world.connect("operator"), {
    leadMillis: 12_000,
    hasBudget: false,
  });
  await operator.makeRules();
  await operator.place(replicas, 2);
  for (const each of [...replicas, router]) each.start();
  const senderOptions = {
    ...{ targets: [balancerOf([router], random.split("balancer"))], services: { shop: 1 } },
    ...{ metadataMillis: 2_000, timeoutMillis: 30_000, greetingSeries: 40, queueCount: 1 },
  };
  const judge = await runSenders(surroundings, {
    ...options,
    ...operator.fixed,
    ...{ senders: [new AggregatorSender("p1", senderOptions, surroundings)], routers: [router] },
    events: [loseDisk(stage, situation, options).finally(() => ended.abort())],
    ...{ waitMillis: 100_000, mayBeSlow: false },
  });
  judge(world.truth);
}

async function loseDisk(
  stage: Stage,
  situation: Situation,
  { replicas, troubles }: { replicas: readonly AggregatorReplica[]; troubles: Troubles },
): Promise<void> {
  const { outsideTimers, truth } = stage.world;
  await pause(outsideTimers, 20_000);
  const survivor = replicas.find((each) => each.isLeading === (situation.survivor === "leader"));
  const victim = replicas.find((each) => each !== survivor);
  if (survivor === undefined || victim === undefined) throw new Error("the pair has no leader");
  const key = `${victim.shardSetKey}in-sync`;
  const isAlone = (): boolean => /"members":\["[^"]*"\]/.test(truth.final.get(key)?.value ?? "");
  stage.expect(!isAlone(), "R6: the pair is not in sync");
  const end = troubles.begin();
  const mend = situation.cause(survivor, stage);
  while (!isAlone()) await pause(outsideTimers, 0.2);
  victim.wipe();
  victim.start();
  // The empty replica is the first to be able to begin a term.
  await pause(outsideTimers, 10_000);
  mend();
  await pause(outsideTimers, 10_000);
  end();
}
