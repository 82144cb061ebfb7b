/**
 * Judges the totals at a receiver when replicas have missed samples. Their exact values then depend on who
 * led when, but they never fall (R7), and never count more than was there (R8).
 */
import { metricTypes } from "../../support/traffic/pod.ts";
import type { Sample } from "../../support/traffic/write-request.ts";
import type { Coverage } from "../coverage.ts";
import type { Truth } from "../history/truth.ts";
import { type AggregatorHistory, checkProgress } from "./aggregator-checker.ts";
import { AggregatorModel, type Point } from "./aggregator-model.ts";
import { check } from "./check-failure.ts";

export interface LossyHistory extends AggregatorHistory {
  /** The samples that some replica has missed. */
  readonly lost: ReadonlySet<Sample>;
  /** Begins the keys of the only shard set. */
  readonly shardSet: string;
}

/** A sample of a total, with what PromQL's `increase()` has counted up to it. */
interface Reading {
  /** The total holds the input samples before this time. */
  readonly atMillis: number;
  readonly counted: number;
}

/** A time in which replicas have missed a counter's samples, and the most that one may count for it at once. */
interface Stretch {
  readonly fromMillis: number;
  readonly toMillis: number;
  readonly growth: number;
}

/** The windows among which the results of one leader end, and those of the next begin. */
interface Handover {
  readonly fromMillis: number;
  readonly toMillis: number;
}

/** @throws CheckFailure with the promise that is broken. */
export function checkTotals(history: LossyHistory, truth: Truth, coverage: Coverage): void {
  const { samples, lost, receiver, timing, shardSet, lastEndMillis } = history;
  const { windowMillis } = timing;
  const model = new AggregatorModel(samples, timing);
  const handovers = handoversOf(truth, `${shardSet}announced/${windowMillis}`);
  for (const [series, stored] of receiver.stored) {
    const [metric = "", service = ""] = series.split(":all ");
    if (Reflect.get(metricTypes, metric) !== "counter") continue;
    const readings = readTotal(series, stored, windowMillis, coverage);
    const counters = model.counters(metric, service);
    const stretches = counters.flatMap((counter) => stretchesOf(counter, lost));
    checkIncreases(series, readings, { points: counters.flat(), stretches, handovers });
    coverage.checked("R7", readings.length);
    coverage.checked("R8", readings.length);
  }
  const progressKey = `${shardSet}sent/${windowMillis}/${receiver.name}`;
  checkProgress(truth, progressKey, receiver.windows);
  const sentMillis = Number(truth.final.get(progressKey)?.value ?? 0);
  check(sentMillis >= lastEndMillis, "R7", () => {
    return `${receiver.name} has the windows until ${sentMillis}, expected ${lastEndMillis}`;
  });
}

/** Reads a total as PromQL does, which takes each fall for a restart from 0. It must be one (R7). */
function readTotal(
  series: string,
  stored: ReadonlyMap<number, Sample["value"]>,
  windowMillis: number,
  coverage: Coverage,
): readonly Reading[] {
  const readings: Reading[] = [];
  let [last, counted] = [Number.NaN, 0];
  for (const [atMillis, value] of stored) {
    if (value === "stale") continue;
    const isStart = atMillis % windowMillis === 1;
    const falls = value < last;
    check(!falls || (isStart && value === 0), "R7", () => {
      return `"${series}" falls from ${last} to ${value} at ${atMillis}`;
    });
    coverage.sometimes("aggregator: a total restarted after lost samples", falls);
    if (value > last) counted += value - last;
    readings.push({ atMillis: isStart ? atMillis - 1 : atMillis, counted });
    last = value;
  }
  return readings;
}

/** The stretches from one value that all replicas got to the next such value, with others in between. */
function stretchesOf(counter: readonly Point[], lost: ReadonlySet<Sample>): readonly Stretch[] {
  const common = [...counter.entries()].filter(([, { sample }]) => !lost.has(sample));
  // Whether a counter is new is judged by the first two values that a replica gets.
  const ends = [...common.slice(1).map(([index]) => index + 1), counter.length];
  return ends.flatMap((end, place) => {
    const begin = ends[place - 1] ?? 0;
    const points = counter.slice(begin, end);
    if (!points.some(({ sample }) => lost.has(sample))) return [];
    const growth = growthOf(points);
    const first = Number(points[0]?.value);
    return {
      fromMillis: counter[begin - 1]?.atMillis ?? -Infinity,
      toMillis: points.at(-1)?.atMillis ?? 0,
      growth: begin === 0 && first <= 3 * growth ? first + growth : growth,
    };
  });
}

/**
 * Compares the increase between any two samples of a total with that of its inputs (R8). A stretch may count
 * on top if it began before the range, and again for each leader that may have counted a part of it before.
 */
function checkIncreases(
  series: string,
  readings: readonly Reading[],
  inputs: {
    readonly points: readonly Point[];
    readonly stretches: readonly Stretch[];
    readonly handovers: readonly Handover[];
  },
): void {
  const stretches = inputs.stretches.map((stretch) => {
    const { fromMillis, toMillis } = stretch;
    const shownMillis = readings.find(({ atMillis }) => atMillis > toMillis)?.atMillis ?? Infinity;
    const { length } = inputs.handovers.filter(
      (each) => fromMillis < each.toMillis && each.fromMillis < shownMillis,
    );
    return { ...stretch, handovers: length };
  });
  for (const [index, from] of readings.entries()) {
    for (const to of readings.slice(index + 1)) {
      const increase = to.counted - from.counted;
      const truly = growthOf(
        inputs.points.filter(({ atMillis }) => from.atMillis <= atMillis && atMillis < to.atMillis),
      );
      let tolerance = 0;
      for (const { fromMillis, toMillis, growth, handovers } of stretches) {
        if (toMillis >= from.atMillis && fromMillis < to.atMillis)
          tolerance += growth * (handovers + Number(fromMillis < from.atMillis));
      }
      check(increase <= truly + tolerance, "R8", () => {
        return `"${series}" grows by ${increase} from ${from.atMillis} to ${to.atMillis}, expected at most ${truly} + ${tolerance}`;
      });
    }
  }
}

function growthOf(points: readonly Point[]): number {
  return points.reduce((sum, { growth }) => sum + growth, 0);
}

/** Each announcement begins with its leader's fencing token and the end of its window. */
function handoversOf(truth: Truth, announcedKey: string): readonly Handover[] {
  const announcements = truth.revisions
    .flatMap(({ events }) => events.filter(({ key }) => key === announcedKey))
    .map(({ value }) => value.split(" ", 2).map(Number));
  return announcements.flatMap(([token, toMillis = 0], index) => {
    const [before = token, fromMillis = 0] = announcements[index - 1] ?? [];
    return before === token ? [] : [{ fromMillis, toMillis }];
  });
}
