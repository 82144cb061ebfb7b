/**
 * A situation for each reason for which a window waits. Senders write a gauge each, the first two
 * through a router of their own, and every sum must have all. Times are in seconds; windows have 2,
 * and the lateness is 3.
 */
import { SimClock } from "../../support/sim/index.ts";

import { encodeSamples } from "../../support/traffic/write-request.ts";
import { StateChecker } from "../checkers/aggregator-state-checker.ts";
import { AggregatorOperator } from "../workloads/aggregator-operator.ts";
import { AggregatorReceiver } from "../workloads/aggregator-receiver.ts";
import { AggregatorReplica } from "../workloads/aggregator-replica.ts";
import { AggregatorRouter } from "../workloads/aggregator-router.ts";
import { windowMillis } from "../workloads/aggregator-settings.ts";
import { breakOff } from "../workloads/aggregator-supervisor.ts";
import { pause } from "../workloads/pacing.ts";
import type { Surroundings } from "../workloads/workload.ts";
import type { Schedule } from "./schedule.ts";
import type { Stage } from "./stage.ts";

interface Sender {
  /** The timestamp up to which it tries to deliver at some time. @default that time */
  readonly reach?: (now: number) => number;
  /** The time of its first scrape. @default 0 */
  readonly since?: number;
  /** The time of the scrape that ends its series. @default never */
  readonly markerAt?: number;
  /** Puts its series into a second output. */
  readonly service?: "mail";
  readonly sender?: "vmagent" | "collector";
}

interface Cast {
  readonly replica: AggregatorReplica;
  readonly routers: readonly [AggregatorRouter, AggregatorRouter];
}

interface Situation {
  readonly senders?: readonly Sender[];
  readonly events?: readonly (readonly [at: number, act: (cast: Cast) => unknown])[];
  readonly closesEarly?: boolean;
  /** The end of the last window that is judged. */
  readonly until: number;
}

/** A sender that pauses, and then catches up at some multiple of real time. */
const pauses = (from: number, until: number, speed = Infinity): Sender => ({
  reach: (now) =>
    now < from ? now : now <= until ? -1 : Math.min(now, from + speed * (now - until)),
});
const falling = (now: number): number => (now < 60 ? now / 2 : Math.max(30, now - 40));
const both = (sender: Sender) => [sender, sender] as const;
const routersDown = (from: number, until: number): NonNullable<Situation["events"]> => [
  [from, ({ routers }) => routers.forEach((router) => router.kill())],
  [until, ({ routers }) => routers.forEach((router) => router.start())],
];
const newShardSet: NonNullable<Situation["events"]> = [
  [0, ({ replica }) => replica.wipe()],
  [1, ({ replica }) => replica.start()],
];
const killRouter = ({ routers }: Cast) => routers[1].kill();
const loseReceipts = ({ routers, replica }: Cast) =>
  routers[1].cuts.add({ replica, cut: "receipts" });
const mend = ({ routers }: Cast) => routers[1].cuts.clear();
/** The second router loses its connection with the next request, and refuses that. */
const refusal = (at: number): NonNullable<Situation["events"]> => [
  [at + 0.2, ({ routers, replica }) => routers[1].cuts.add({ replica, cut: "parts" })],
  [at + 0.45, ({ replica: { life } }) => life && breakOff(life)],
  [at + 0.7, mend],
];

const situations: Readonly<Record<string, Situation>> = {
  "samples that need most of the lateness": {
    senders: [{}, { reach: (now) => now - 2.5 }],
    until: 8,
  },
  "a request that a router holds": {
    events: [
      [5.1, loseReceipts],
      [9.9, mend],
    ],
    until: 10,
  },
  "a Prometheus that is moved from a dead router": {
    senders: [{}, pauses(5, 13)],
    events: [[5, killRouter]],
    until: 10,
  },
  "a vmagent that has backed off while it was moved": {
    senders: [{}, { ...pauses(5, 21), sender: "vmagent" }],
    events: [[5, killRouter]],
    until: 10,
  },
  "a collector that backs off after a refusal": {
    senders: [{}, { ...pauses(5.5, 13), sender: "collector" }],
    events: refusal(5),
    until: 10,
  },
  "a sender of an unknown kind that has backed off in an outage": {
    senders: [{}, pauses(5, 35)],
    events: routersDown(5, 21),
    until: 10,
  },
  "a new series whose sender has not yet retried after an outage": {
    senders: [{}, { ...pauses(5, 21), since: 5 }],
    events: routersDown(5, 16),
    closesEarly: true,
    until: 10,
  },
  "a backlog that takes longer than the outage": {
    senders: [{}, pauses(5, 16, 1.5)],
    events: routersDown(5, 16),
    until: 36,
  },
  "senders whose clocks are all behind": {
    senders: [{ reach: (now) => now - 6 }, { reach: (now) => now - 6, since: 37, service: "mail" }],
    until: 40,
  },
  // An output whose last series has ended does not wait by itself.
  "the successor of a series, while all clocks are behind": {
    senders: [
      { reach: (now) => now - 6 },
      { reach: (now) => now - 6, markerAt: 36.25, service: "mail" },
      { reach: (now) => now - 8, since: 37, service: "mail" },
    ],
    until: 40,
  },
  "senders that all fall behind, and then pause": {
    senders: [{ reach: falling }, { reach: falling, since: 31, service: "mail" }],
    until: 32,
  },
  "senders that are all silent": { senders: both(pauses(65, 75, 4)), until: 70 },
  "a new series that needs as long as other samples": {
    senders: [
      { reach: (now) => Math.floor(now / 2 - 0.15) * 2 + 0.3 },
      { ...pauses(15, 17.8), since: 15 },
    ],
    closesEarly: true,
    until: 18,
  },
  "a new series while no sender has got past the window": {
    senders: [pauses(16, 18.5), { ...pauses(15, 18.3), since: 15 }],
    closesEarly: true,
    until: 18,
  },
  "a new series behind a request that a stopping router held": {
    senders: [{}, { ...pauses(14.5, 21), since: 14 }],
    events: [...refusal(14), [16, ({ routers }) => routers[1].life?.program.close()]],
    closesEarly: true,
    until: 18,
  },
  "the first samples of a new shard set": {
    senders: both(pauses(1, 12)),
    events: newShardSet,
    until: 10,
  },
  "the first samples of a new shard set, which come out of order": {
    senders: [{ ...pauses(4, 12, 2), since: 4 }, pauses(1, 12.6)],
    events: newShardSet,
    until: 10,
  },
};

export const closingSchedules: readonly Schedule[] = Object.entries(situations).map(
  ([name, situation]) => ({
    name: `windows wait for ${name}`,
    rows: ["R6"],
    plan: { members: 1, workloads: [], probeMillis: 0 },
    script: (stage) => play(stage, situation),
  }),
);

async function play(stage: Stage, situation: Situation): Promise<void> {
  const { senders = both({}), events = [], until } = situation;
  const { outsideTimers, scheduler } = stage.world;
  const { receiver, ...cast } = await start(stage, situation);
  const clock = new SimClock(scheduler);
  const zeroMillis = Math.ceil(clock.wallMillis() / windowMillis + 1) * windowMillis;
  const now = (): number => (clock.wallMillis() - zeroMillis) / 1_000;
  const resultAt = (end: number, service: string) =>
    Number(
      receiver.stored.get(`cache_hit_ratio:all ${service}`)?.get(zeroMillis + 1_000 * end) ?? 0,
    );
  const sumAt = (end: number): number => resultAt(end, "cart") + resultAt(end, "mail");
  for (const [at, act] of events)
    outsideTimers.setTimer(1_000 * (at - now()), () => void act(cast));
  await Promise.all(
    senders.map(async ({ reach = (time) => time, since = 0, ...rest }, place) => {
      const { markerAt = Infinity, sender, service = "cart" } = rest;
      const labels = { __name__: "cache_hit_ratio", job: "pods", pod: `p${place}`, service };
      // A gauge is scraped twice a second, and its value is the time.
      for (let next = since + 0.25; sumAt(until + 2) === 0 && now() < until + 60;) {
        await pause(outsideTimers, 100);
        const samples = [];
        for (let at = next; at <= Math.min(reach(now()), markerAt); at += 0.5) {
          const value = at === markerAt ? ("stale" as const) : at;
          samples.push({ labels, value, atMillis: zeroMillis + 1_000 * at });
        }
        const router = [cast.routers[place], ...cast.routers].find((each) => each?.isReady);
        if (router === undefined || samples.length === 0) continue;
        const input = {
          format: "prometheus-1",
          source: labels.pod,
          sender,
          bytes: encodeSamples(samples),
        } as const;
        if (await new Promise((respond) => router.take(input, respond))) next += samples.length / 2;
      }
    }),
  );
  for (const each of [cast.replica, ...cast.routers]) each.kill();
  for (let end = 4; end <= until; end += 2) {
    const live = senders.filter(({ since = 0, markerAt = end }) => since < end && end <= markerAt);
    const sum = live.length * (end - 0.25);
    stage.expect(sumAt(end) === sum, `R6: the sum at ${end} s is ${sumAt(end)}, expected ${sum}`);
  }
}

async function start({ world, random }: Stage, { closesEarly = false }: Situation) {
  const surroundings: Surroundings = {
    ...{ world, random, signal: new AbortController().signal, count: () => [] },
    ...{ nowMillis: () => world.scheduler.nowMillis, connect: (name) => world.connect(name) },
  };
  const receiver = new AggregatorReceiver("r1", world, random.split("r1"));
  const aggregator = {
    ...{ latenessMillis: 3_000, closesEarly, settlingMillis: 10_000 },
    ...{ maxSeries: 100, seriesTtlMillis: 3_600_000, passesOriginals: false },
  };
  const options = {
    aggregator,
    receivers: [receiver],
    replicas: [],
    states: new StateChecker(world),
  };
  const replica = new AggregatorReplica("a1", options, surroundings);
  const routerOf = (name: string) => new AggregatorRouter(name, [replica], surroundings);
  const routers = [routerOf("x1"), routerOf("x2")] as const;
  const operator = new AggregatorOperator(surroundings, world.connect("operator"), {
    leadMillis: 12_000,
    hasBudget: false,
  });
  await operator.makeRules();
  await operator.place([replica], 1);
  for (const each of [replica, ...routers]) each.start();
  return { receiver, replica, routers };
}
