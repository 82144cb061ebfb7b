/**
 * What runs with and without routers have in common: the senders and their faults, the end, and the
 * verdict.
 */
import { type SeededRandom, SimClock } from "../../support/sim/index.ts";

import { checkProgress, checkResults } from "../checkers/aggregator-checker.ts";
import { checkDelays } from "../checkers/aggregator-delay-checker.ts";
import { inputSeriesOf } from "../checkers/aggregator-inputs.ts";
import { checkOriginals } from "../checkers/aggregator-originals-checker.ts";
import { checkShares } from "../checkers/aggregator-shares-checker.ts";
import { check, CheckFailure } from "../checkers/check-failure.ts";
import { Coverage } from "../coverage.ts";
import { isCompanion } from "../history/aggregator-history.ts";
import { changesOf, resultsOf } from "../history/aggregator-terms.ts";
import type { Truth } from "../history/truth.ts";
import { pauseAfter } from "./aggregator-backoff.ts";
import { Isolation } from "./aggregator-isolation.ts";
import type { FixedChoices } from "./aggregator-operator.ts";
import type { ReplicaOptions } from "./aggregator-replica.ts";
import type { AggregatorRouter } from "./aggregator-router.ts";
import type { AggregatorSender } from "./aggregator-sender.ts";
import { budgetShare, explodingJob, rollingJob, windowMillis } from "./aggregator-settings.ts";
import type { Troubles } from "./aggregator-troubles.ts";
import { pause } from "./pacing.ts";
import type { Surroundings } from "./workload.ts";

/** A run whose replicas and routers have started. */
export interface AggregatorRun extends ReplicaOptions, FixedChoices {
  readonly senders: readonly AggregatorSender[];
  readonly routers: readonly AggregatorRouter[];
  readonly troubles: Troubles;
  /** Whether the lateness leaves room for senders that are slow. */
  readonly mayBeSlow: boolean;
  /** The faults and the operator's changes, which go on until the run is to end. */
  readonly events: readonly Promise<void>[];
  /** The time allowed for the last results after that. */
  readonly waitMillis: number;
}

/** The part of a run that is judged. */
interface Span {
  readonly beganMillis: number;
  readonly lastEndMillis: number;
  readonly epochMillis: number;
  readonly unpreparedMillis: ReadonlySet<number>;
}

/**
 * The time allowed after clients are served again: for a new leader, and to send what has piled up.
 */
export const catchUpMillis = 30_000;

/**
 * Runs the senders, which go on until the receivers have everything or the time is up.
 * @returns The judge
 */
export async function runSenders(
  surroundings: Surroundings,
  run: AggregatorRun,
): Promise<(truth: Truth) => void> {
  const { world, random } = surroundings;
  const { senders, replicas, routers, hasBudget, aggregator } = run;
  const clock = new SimClock(world.scheduler);
  const beganMillis = Math.floor(clock.wallMillis());
  const isolation = new Isolation(world, replicas, routers);
  for (const [place, sender] of senders.entries())
    sender.run(beganMillis, hasBudget && place === 0).catch((error: unknown) => world.fail(error));
  const stopLooking = lookForTroubles(surroundings, run);
  await Promise.all([
    ...run.events,
    disturbSenders(surroundings, senders, random.split("senders")),
    slowSendersDown(surroundings, run, random.split("slowness")),
  ]);

  const lastEndMillis = (Math.floor(clock.wallMillis() / windowMillis) + 2) * windowMillis;
  const epochMillis = clock.wallMillis() - world.scheduler.nowMillis;
  const span = {
    beganMillis,
    epochMillis,
    unpreparedMillis: isolation.unpreparedMillis,
    get lastEndMillis() {
      const millis = epochMillis + isolation.sinceMillis;
      return Math.min(lastEndMillis, Math.floor(millis / windowMillis) * windowMillis);
    },
  };
  const keptNow = () => new Map(replicas.map(({ name, seriesCount }) => [name, seriesCount]));
  const holds = (): boolean => {
    try {
      judge(run, span, keptNow(), world.truth, new Coverage());
      return true;
    } catch (error) {
      if (!(error instanceof CheckFailure)) throw error;
      world.trace(`the results are not yet right: ${error.message}`);
      return false;
    }
  };
  const endMillis = clock.wallMillis() + run.waitMillis;
  await pause(world.outsideTimers, 2 * windowMillis + aggregator.latenessMillis);
  for (let millis = 1_000; clock.wallMillis() < endMillis; millis *= 1.5) {
    await pause(world.outsideTimers, Math.min(millis, endMillis - clock.wallMillis() + 1));
    if (replicas.every(({ isReady }) => isReady) && holds()) break;
  }
  const kept = keptNow();
  isolation.stop();
  stopLooking();
  world.coverage.sometimes("aggregator: a change was missed", span.lastEndMillis < lastEndMillis);
  for (const each of [...replicas, ...routers]) each.kill();
  for (const sender of senders) sender.stop();
  return (truth) => judge(run, span, kept, truth, world.coverage);
}

/** In half of the runs, senders stall now and then, and some lose what they have not delivered. */
async function disturbSenders(
  { signal, world }: Surroundings,
  senders: readonly AggregatorSender[],
  random: SeededRandom,
): Promise<void> {
  if (random.chance(0.5)) return;
  for (;;) {
    await pause(world.outsideTimers, random.between(5_000, 40_000), signal);
    if (signal.aborted) return;
    const sender = random.pick(senders);
    const millis = random.nextInt(random.pick([3_000, 15_000]));
    sender.stall(millis);
    await pause(world.outsideTimers, millis);
    if (random.chance(0.4)) sender.dropQueues();
  }
}

/**
 * In some runs, senders fall behind once. If all do, no sample is late. One that does alone is like
 * one that stalls.
 */
async function slowSendersDown(
  { signal, world }: Surroundings,
  { senders, troubles, mayBeSlow, aggregator }: AggregatorRun,
  random: SeededRandom,
): Promise<void> {
  if (!mayBeSlow || random.chance(0.7)) return;
  await pause(world.outsideTimers, random.between(3_000, 15_000), signal);
  if (signal.aborted) return;
  const fromMillis = new SimClock(world.scheduler).wallMillis();
  const slowness = {
    ...{ fromMillis, untilMillis: fromMillis + random.between(15_000, 60_000) },
    ...{ speed: random.pick([0.25, 0.5]), trailMillis: aggregator.latenessMillis / 3 },
  };
  const end = troubles.begin();
  const slow = random.chance(0.8) ? senders : [random.pick(senders)];
  const untilMillis = Math.max(...slow.map((sender) => sender.slowDown(slowness)));
  if (slow !== senders) slow[0]?.stalls.push({ fromMillis, untilMillis });
  await pause(world.outsideTimers, untilMillis - fromMillis);
  end();
  world.coverage.sometimes("aggregator: all senders fell behind", slow === senders);
}

/** Notes the faults of the whole plan, and the start. @returns Stops that. */
function lookForTroubles({ world }: Surroundings, { troubles }: AggregatorRun): () => void {
  let end: (() => void) | undefined = troubles.begin();
  const look = (): void => {
    const isStoreDown = world.present.some(({ running }) => running === undefined);
    if (world.activeFaults > 0 || isStoreDown) end ??= troubles.begin();
    else end = void end?.();
    timer = world.outsideTimers.setTimer(100, look);
  };
  let timer = world.outsideTimers.setTimer(100, look);
  return () => timer.cancel();
}

/** @throws CheckFailure with the promise that is broken. */
function judge(
  { senders, receivers, routers, aggregator, hasBudget, keptTotals, troubles }: AggregatorRun,
  { unpreparedMillis, ...span }: Span,
  kept: ReadonlyMap<string, number>,
  truth: Truth,
  coverage: Coverage,
): void {
  const { latenessMillis, passesOriginals } = aggregator;
  const timing = { ...span, windowMillis, latenessMillis };
  const oldestMillis = Math.min(...senders.map((sender) => sender.oldestMillis));
  check(
    oldestMillis >= span.lastEndMillis,
    "R6",
    () => `a sample of ${oldestMillis} is never acknowledged`,
  );
  const inputs = inputSeriesOf(senders, timing);
  const changes = changesOf(truth, span.epochMillis, keptTotals);
  const services = new Set(
    [...inputs.values()].flatMap(([first]) => first?.labels["service"] ?? []),
  );
  const results = resultsOf(changes, [...services], timing, routers.length > 0);
  const instances = changes.placements.flatMap(({ value }) => value.instances);
  const shardSets = new Set(instances.map(({ shardSet }) => shardSet)).size;
  const cutoversMillis = instances.flatMap(({ shards }) =>
    shards.map((each) => each.cutoverMillis),
  );
  const budget = hasBudget
    ? {
        job: explodingJob,
        rollingJob,
        share: budgetShare,
        shardSets,
        cutoversMillis,
        unpreparedMillis,
      }
    : undefined;
  const holdUps = [
    ...senders.flatMap(({ stalls, failures }) => [...stalls, ...failures]),
    ...cutoversMillis.map((millis) => ({ fromMillis: millis, untilMillis: millis })),
  ];
  const slow = senders.filter(({ program }) => program !== "prometheus");
  const pauseMillis = Math.max(0, ...slow.map(({ program }) => pauseAfter(program, Infinity, 1)));
  for (const receiver of receivers) {
    checkDelays(receiver, [...troubles.all, ...holdUps], { ...timing, pauseMillis }, coverage);
    checkResults({ inputs, results, receiver, timing }, coverage);
    checkOriginals({ inputs, receiver, timing, passesOriginals, budget }, coverage);
    checkProgress(truth, receiver, windowMillis);
  }
  if (routers.length > 0 && shardSets > 0) checkShares(inputs, kept, changes, coverage);
  const hasMoved = cutoversMillis.some((millis) => millis > 0);
  const points = [...inputs.values()].flat();
  const arrived = receivers.flatMap(({ arrivals }) => arrivals.flatMap(({ samples }) => samples));
  coverage.sometimes(
    "aggregator: a companion was written",
    arrived.some((sample) => sample.value === "stale" && isCompanion(sample)),
  );
  coverage.sometimes(
    "aggregator: a companion found no room",
    receivers.some(({ refusals }) => refusals.length > 0),
  );
  coverage.sometimes("aggregator: shards moved", hasMoved);
  coverage.sometimes(
    "aggregator: a new owner could not find the former one",
    unpreparedMillis.size > 0,
  );
  coverage.sometimes("aggregator: rules changed", changes.rules.length > 2);
  coverage.sometimes(
    "aggregator: a sample was late",
    points.some((each) => each.isLate && each.ackedMillis < Infinity),
  );
  coverage.sometimes("routers: 32 shard sets", shardSets >= 32);
}
