/**
 * Whether pass-through samples reach the receiver, and whether they and the results do so in time.
 */
import type { Matrix } from "../prometheus.ts";
import { type Fault, runsOf } from "./verdicts.ts";

/** What the receiver had when it was asked. */
export interface Look {
  readonly atMillis: number;
  readonly newestMillis: number;
}

/** The beginning of a trouble that may hold up samples for so much longer than usual. */
export interface Delay {
  readonly atMillis: number;
  readonly extraMillis: number;
  /** Whether it holds up all later samples too. */
  readonly lasts?: boolean;
}

/**
 * The receiver must have exactly the samples that are expected. There is one fault for each second
 * in which some differ.
 *
 * @param isJudged - Whether the samples with this timestamp are compared.
 * @returns The faults, and the number of expected samples that were compared.
 */
export function judgeSamples(
  expected: Matrix,
  received: Matrix,
  isJudged: (atMillis: number) => boolean,
) {
  const seconds = new Map<number, Fault & { more: number }>();
  let count = 0;
  for (const labels of new Set([...expected.keys(), ...received.keys()])) {
    const wanted = expected.get(labels);
    const found = received.get(labels);
    for (const atMillis of new Set([...(wanted?.keys() ?? []), ...(found?.keys() ?? [])])) {
      if (!isJudged(atMillis)) continue;
      const right = wanted?.get(atMillis);
      const value = found?.get(atMillis);
      if (right !== undefined) count += 1;
      if (Object.is(value, right)) continue;
      const says = `{${labels}} is ${value ?? "missing"}, expected ${right ?? "no sample"}`;
      const second = Math.floor(atMillis / 1_000);
      const fault = seconds.get(second) ?? { atMillis, says, more: -1 };
      seconds.set(second, fault);
      fault.more += 1;
    }
  }
  const faults = [...seconds.values()].map(({ atMillis, says, more }): Fault => {
    return { atMillis, says: `${says}, and ${more} more differ` };
  });
  return { faults, count };
}

/**
 * The newest sample must never be older than the usual delay, and those of the troubles that can
 * have held it up. What one look has seen counts as the newest until the next, so that no instant
 * goes unjudged.
 *
 * @returns The faults, and the greatest age in milliseconds with each of the limits that applied.
 */
export function judgeAges(looks: readonly Look[], usualMillis: number, delays: readonly Delay[]) {
  const ages = looks.slice(1).map(({ atMillis }, index) => {
    const newestMillis = looks[index]?.newestMillis ?? 0;
    const limitMillis = delays.reduce((sum, { atMillis: begin, extraMillis, lasts }) => {
      const end = lasts === true ? Infinity : begin + extraMillis;
      // A trouble that begins before the samples are fresh again prolongs this one.
      const laterMillis = delays
        .filter((each) => each.atMillis > begin && each.atMillis <= end + usualMillis)
        .reduce((total, each) => total + each.extraMillis, 0);
      const lastMillis = end + usualMillis + laterMillis;
      const applies = atMillis >= begin && atMillis <= lastMillis && newestMillis < end;
      return applies ? sum + extraMillis : sum;
    }, usualMillis);
    return { atMillis, limitMillis, millis: atMillis - newestMillis };
  });
  const greatest = new Map<number, number>();
  for (const { limitMillis, millis } of ages)
    greatest.set(limitMillis, Math.max(millis, greatest.get(limitMillis) ?? 0));
  const runs = runsOf(ages, ({ millis, limitMillis }) => millis > limitMillis);
  const faults = runs.map(({ first, last }): Fault => {
    const own = ages.slice(ages.indexOf(first), ages.indexOf(last) + 1);
    const worst = Math.max(...own.map(({ millis }) => millis));
    const says = `is up to ${worst / 1_000} s old, expected at most ${first.limitMillis / 1_000} s`;
    return { atMillis: first.atMillis, says };
  });
  return { faults, greatest };
}
