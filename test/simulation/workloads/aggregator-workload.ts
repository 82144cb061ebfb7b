/**
 * Replicas of the aggregator that fail and take over from each other. If they get the same samples, they
 * are judged by R6; if some are lost on the way, by R7 and R8.
 */
import { shardSetPrefix } from "@quorate/placement";
import { SimClock } from "@quorate/platform/sim";

import type { Sample } from "../../support/traffic/write-request.ts";
import { checkAggregator } from "../checkers/aggregator-checker.ts";
import { checkTotals } from "../checkers/aggregator-totals-checker.ts";
import { seriesOf } from "../history/aggregator-history.ts";
import { AggregatorOperator } from "./aggregator-operator.ts";
import { AggregatorReceiver } from "./aggregator-receiver.ts";
import { AggregatorReplica, type ReplicaOptions } from "./aggregator-replica.ts";
import { AggregatorSender } from "./aggregator-sender.ts";
import { prefix, storedKeys, windowMillis } from "./aggregator-settings.ts";
import { disturb } from "./aggregator-troubles.ts";
import { pause, servedMillis } from "./pacing.ts";
import type { Surroundings, Workload } from "./workload.ts";

/** The time allowed after clients are served again: for a new leader, and to send what has piled up. */
export const catchUpMillis = 30_000;

export const aggregatorWorkload: Workload = async (surroundings) => {
  const { world, random, connect } = surroundings;
  const machine = connect("operator");
  const operator = new AggregatorOperator(surroundings, machine, 10_000);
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
    ...{ receivers, replicas },
    aggregator: {
      ...{ latenessMillis, settlingMillis },
      ...{ maxSeries: 10_000, seriesTtlMillis: 3_600_000, passesOriginals },
    },
  };
  await operator.makeRules();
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
    return new AggregatorSender(
      name,
      { targets: replicas, beganMillis, delayMillis, lost },
      surroundings,
    );
  });
  await Promise.all([
    ...senders.map((sender) => sender.run(samples)),
    operator.changeRules((own) => ({ type: own.pick(["Sum", "Max"]), suffix: "all" })),
    ...(hasPlacement ? [operator.changePlacement(replicas, !passesOriginals)] : []),
    // One after the other, or two at a time.
    ...["first", "second"]
      .slice(0, random.between(1, 2))
      .map((name) => disturb(surroundings, options, random.split(name))),
  ]);
  // A replica waits for a sender that is behind, and one whose last samples were lost never catches up.
  const waitMillis = servedMillis(machine.client) + (isLossy ? 3 : 1) * catchUpMillis;
  const lastEndMillis = await awaitResults(surroundings, options, samples, waitMillis);
  for (const replica of replicas) replica.kill();
  for (const sender of senders) sender.stop();
  return (truth) => {
    const timing = { windowMillis, settlingMillis, beganMillis };
    const history = { samples, passesOriginals, timing, lastEndMillis, keys: storedKeys };
    const shardSet = shardSetPrefix(prefix, 0);
    for (const receiver of receivers) {
      if (lost) checkTotals({ ...history, receiver, lost, shardSet }, truth, world.coverage);
      else checkAggregator({ ...history, receiver }, truth, world.coverage);
    }
  };
};

/**
 * Waits until the receivers have all that follows from the samples, or the time is up.
 *
 * @returns The end of the last window that must have been sent.
 */
export async function awaitResults(
  { world, nowMillis }: Surroundings,
  { replicas, receivers, aggregator: { passesOriginals } }: ReplicaOptions,
  samples: readonly Sample[],
  waitMillis: number,
): Promise<number> {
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
  const end = nowMillis() + waitMillis;
  while (isMissing() && nowMillis() < end) await pause(world.outsideTimers, 100);
  return lastEndMillis;
}
