/**
 * Judges replicas of the aggregator: each window is at the receiver once, with the value that
 * follows from the samples and the rules (R6). `aggregator-model.ts` says which that is.
 */
import { decodeRuleSet, type RuleSet } from "@quorate/rules";

import { decodePlacement } from "../../../packages/placement/src/stored-form.ts";
import { metricTypes } from "../../support/traffic/pod.ts";
import type { Sample } from "../../support/traffic/write-request.ts";
import type { Coverage } from "../coverage.ts";
import {
  type AggregatorTiming,
  type ReceiverHistory,
  type SentWindow,
  seriesOf,
} from "../history/aggregator-history.ts";
import type { Truth } from "../history/truth.ts";
import { fromLatin1 } from "../workloads/pacing.ts";
import { AggregatorModel, type Expected, type ModelRule } from "./aggregator-model.ts";
import { check } from "./check-failure.ts";

/** What the replicas were given, and what one receiver got. */
export interface AggregatorHistory {
  /** The input samples; those of one series are in the order of time. */
  readonly samples: readonly Sample[];
  /** Whether the receiver gets the samples, too. */
  readonly passesOriginals: boolean;
  readonly receiver: ReceiverHistory;
  readonly timing: AggregatorTiming;
  /** The end of the last window that must have been sent. */
  readonly lastEndMillis: number;
  readonly keys: { readonly rules: string; readonly placement: string };
}

/** What the model says of one window of a result. */
interface ModelWindow {
  readonly expected: Expected;
  readonly isTotal: boolean;
  /** Whether it is the first one of its rule, in which the results of the rule before end. */
  readonly isCutover: boolean;
}

type Stored = ReadonlyMap<number, Sample["value"]>;

/** @throws CheckFailure with the promise that is broken. */
export function checkAggregator(
  history: AggregatorHistory,
  truth: Truth,
  coverage: Coverage,
): void {
  const { samples, passesOriginals, receiver, timing, keys } = history;
  // Whoever sends a sample, however often, sends the same value, and in time.
  for (const sample of receiver.sent) {
    // A leader that cannot ask a shard's former owner sends a total's 0, which the one before may have left out.
    const isStart = sample.value === 0 && sample.atMillis % timing.windowMillis === 1;
    if (isStart && !("job" in sample.labels)) continue;
    checkStored(sample, receiver, `${sample.sender} sends`);
  }
  const originals = passesOriginals ? samples : [];
  for (const sample of originals) checkStored(sample, receiver, "a sender gave");

  const model = new AggregatorModel(samples, timing);
  const rules = rulesOf(decodeRuleSet(fromLatin1(truth.final.get(keys.rules)?.value ?? "")));
  const services = new Set(samples.flatMap(({ labels }) => labels["service"] ?? []));
  let judged = originals.length;
  for (const versions of rules.values()) {
    const names = new Set(versions.map(({ name }) => name));
    for (const [name, service] of [...names].flatMap((each) =>
      [...services].map((own) => [each, own] as const),
    )) {
      judged += checkResult(`${name} ${service}`, history, coverage, (endMillis) => {
        const startMillis = endMillis - timing.windowMillis;
        const [before, rule] = [startMillis - 1, startMillis].map((atMillis) => {
          const version = versions.findLast(({ cutoverMillis }) => cutoverMillis <= atMillis);
          return version?.name === name ? version : undefined;
        });
        const isCutover = rule?.is !== before?.is;
        const expected = rule ? model.expected(rule, service, endMillis, isCutover) : "ended";
        return { expected, isTotal: rule?.is === "Total", isCutover };
      });
    }
  }
  const all = [...receiver.stored.values()].reduce((sum, { size }) => sum + size, 0);
  check(all === judged, "R6", () => `the receiver has ${all} samples, expected ${judged}`);

  coverage.checked("R6", judged);
  const isChanged = [...rules.values()].some(({ length }) => length > 1);
  coverage.sometimes("aggregator: rules changed", isChanged);
  coverage.sometimes("aggregator: shards moved", haveMoved(truth, keys.placement));
  const hasEnded = receiver.sent.some(({ labels, value }) => value === "stale" && !labels["job"]);
  coverage.sometimes("aggregator: a result ended", hasEnded);
  const shardSets = new Set(receiver.windows.map(({ shardSet }) => shardSet));
  for (const shardSet of shardSets) {
    const windows = receiver.windows.filter((window) => window.shardSet === shardSet);
    checkProgress(truth, `${shardSet}sent/${timing.windowMillis}/${receiver.name}`, windows);
  }
}

function checkStored(sample: Sample, { stored }: ReceiverHistory, origin: string): void {
  const { atMillis, value } = sample;
  const found = stored.get(seriesOf(sample))?.get(atMillis);
  check(Object.is(found, value), "R6", () => {
    return `${origin} ${value} for "${seriesOf(sample)}" at ${atMillis}, the receiver has ${found ?? "nothing"}`;
  });
}

/**
 * Reads one result window by window, as PromQL would. The window of the first sample has none.
 *
 * @returns How many of its samples were judged.
 */
function checkResult(
  series: string,
  { receiver, timing: { windowMillis, beganMillis }, lastEndMillis }: AggregatorHistory,
  coverage: Coverage,
  expectedAt: (endMillis: number) => ModelWindow,
): number {
  const stored: Stored = receiver.stored.get(series) ?? new Map();
  const lastMillis = Math.max(lastEndMillis, ...stored.keys());
  const firstMillis = (Math.ceil(beganMillis / windowMillis) + 1) * windowMillis;
  let [judged, total, totalMillis, isShown] = [0, Number.NaN, Number.NaN, false];
  for (let end = firstMillis; end <= lastMillis; end += windowMillis) {
    const { expected, isTotal, isCutover } = expectedAt(end);
    const atMillis = typeof expected === "string" ? end : expected.atMillis;
    const expect = (isRight: boolean, found: string, wanted: unknown): void => {
      check(isRight, "R6", () => `"${series}" has ${found} at ${atMillis}, expected ${wanted}`);
    };
    const value = stored.get(atMillis);
    if (value !== undefined) [judged, isShown] = [judged + 1, value !== "stale"];
    if (typeof expected === "string") {
      if (expected === "silent" && !isCutover) expect(value === undefined, `${value}`, expected);
      else expect(!isShown, `${value ?? "no staleness marker"}`, expected);
      continue;
    }
    // A total that begins or resumes says first where it starts from.
    const start = isTotal ? stored.get(end - windowMillis + 1) : undefined;
    if (start !== undefined) {
      expect(start === 0 || start === total, `started from ${start}`, `0 or ${total}`);
      [judged, total, totalMillis] = [judged + 1, Number(start), end - windowMillis];
    }
    // After a move of shards, a total can restart without a 0, if it falls. It then counts this window alone.
    const falls = isTotal && Number(value) < total && totalMillis > end - 2 * windowMillis;
    if (falls) [total, totalMillis] = [0, end - windowMillis];
    coverage.sometimes("aggregator: a total moved without a 0", falls);
    const wanted = expected.valueSince(totalMillis);
    if (!isTotal) expect(Object.is(value, wanted), `${value ?? "nothing"}`, wanted);
    else {
      const found = `grown from ${total} to ${value ?? "nothing"}`;
      expect(Number(value) - total === wanted, found, wanted);
      [total, totalMillis] = [Number(value), atMillis];
    }
  }
  return judged;
}

/** The first placement only divides what everybody did. */
function haveMoved(truth: Truth, placementKey: string): boolean {
  const { value } = truth.final.get(placementKey) ?? {};
  if (value === undefined) return false;
  const { instances } = decodePlacement(value);
  return instances.some(({ shards }) => shards.some(({ cutoverMillis }) => cutoverMillis > 0));
}

/**
 * What is recorded as sent never goes back, and nobody begins to send it again.
 *
 * @throws CheckFailure
 */
export function checkProgress(
  truth: Truth,
  progressKey: string,
  windows: readonly SentWindow[],
): void {
  const records = truth.revisions.flatMap(({ events, atMillis }) =>
    events
      .filter(({ key }) => key === progressKey)
      .map(({ value }) => ({ atMillis, endMillis: Number(value) })),
  );
  let last = 0;
  for (const { endMillis } of records) {
    check(endMillis >= last, "R6", () => `${endMillis} is recorded as sent after ${last}`);
    last = endMillis;
  }
  for (const { endMillis, atMillis, sender } of windows) {
    const before = records.findLast((record) => record.atMillis < atMillis)?.endMillis ?? 0;
    check(endMillis > before, "R6", () => {
      return `${sender} sends the window until ${endMillis}, though ${before} is recorded`;
    });
  }
}

/** The versions of each metric's rule, oldest first. A rule is named after its metric. */
export function rulesOf({ rollupRules }: RuleSet): ReadonlyMap<string, readonly ModelRule[]> {
  return new Map(
    rollupRules.map(({ snapshots }) => {
      const metric = snapshots[0]?.name ?? "";
      const isCounter = Reflect.get(metricTypes, metric) === "counter";
      const versions = snapshots.map(({ cutoverNanos, targets }): ModelRule => {
        const rollup = targets[0]?.pipeline.find((step) => step.type === "rollup");
        const is = rollup?.aggregations[0] === "Max" ? "Max" : isCounter ? "Total" : "Sum";
        return {
          metric,
          name: rollup?.newName ?? "",
          is,
          cutoverMillis: Number(cutoverNanos / 1_000_000n),
        };
      });
      return [metric, versions];
    }),
  );
}
