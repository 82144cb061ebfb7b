/**
 * Chooses the intervals of suggested rules together, because an alert can read several metrics.
 *
 * Each metric begins with its longest interval. While an alert or recording rule does not hold, the
 * culprit with the longest interval takes its next shorter one, or loses its rule if it has none.
 */
import {
  type DelayCheck,
  type DelaySettings,
  describeDelay,
  type ExpressionDelay,
} from "../delay/delay-check.ts";
import { rawStream, type Stream } from "../delay/result-age.ts";
import { NameIndex } from "../expressions/name-index.ts";
import { namesOf, type Use } from "../expressions/uses.ts";
import type { Family } from "./families.ts";
import { isReadBy } from "./parts.ts";
import { placeOf } from "./readers.ts";

/** A metric, or a part of one, that could get a rule. */
export interface Candidate extends Pick<Family, "matchers"> {
  readonly names: readonly string[];
  /** The intervals at which all expressions keep their values in hindsight, longest first. */
  readonly intervalsMillis: readonly number[];
}

/** The interval of a candidate's rule; undefined if none keeps the alerts true. */
export interface Choice {
  readonly intervalMillis: number | undefined;
  /** Why the candidate's next longer interval was given up. */
  readonly objection?: string;
}

export interface IntervalSettings extends Omit<DelaySettings, "streamsOf"> {
  readonly latenessMillis: number;
  /** The output series of the stored rules, by metric name. */
  readonly stored: ReadonlyMap<string, readonly Stream[]>;
}

/**
 * Returns the choice for each candidate, and the verdicts on the rules of Prometheus under them.
 */
export function chooseIntervals(
  candidates: readonly Candidate[],
  check: DelayCheck,
  settings: IntervalSettings,
): { choices: ReadonlyMap<Candidate, Choice>; delays: readonly ExpressionDelay[] } {
  const { latenessMillis } = settings;
  const choices = new Map<Candidate, Choice>();
  const owners = new Map<string, Candidate[]>();
  for (const each of candidates) {
    choices.set(each, { intervalMillis: each.intervalsMillis[0] });
    for (const name of each.names) owners.getOrInsert(name, []).push(each);
  }
  const known = NameIndex.ofNames([...settings.stored.keys(), ...owners.keys()]);
  const streamsOf = (use: Use): readonly Stream[] =>
    (namesOf(use) ?? ["", ...known.meeting(use)]).flatMap((metric) => {
      const parts = owners.get(metric)?.filter((each) => isReadBy(each, use)) ?? [];
      if (parts.length === 0) return settings.stored.get(metric) ?? rawStream;
      return parts.map((each) => {
        const { intervalMillis } = choices.get(each) ?? {};
        return intervalMillis === undefined
          ? rawStream
          : { metric, intervalMillis, latenessMillis };
      });
    });
  for (;;) {
    const delays: ExpressionDelay[] = [];
    let isSettled = true;
    for (const rule of check.rules) {
      const { delay, culprits = [] } = check.judge(rule, { ...settings, streamsOf }) ?? {};
      if (delay === undefined) continue;
      delays.push(delay);
      const own = culprits.filter(({ metric }) => owners.has(metric));
      const longest = own.reduce((most, each) => Math.max(most, each.intervalMillis), 0);
      const objection = `${placeOf(rule)} ${describeDelay(delay)}`;
      const slowest = own.filter(({ intervalMillis }) => intervalMillis === longest);
      for (const candidate of slowest.flatMap(({ metric }) => owners.get(metric) ?? [])) {
        if (choices.get(candidate)?.intervalMillis !== longest) continue;
        const shorter = candidate.intervalsMillis.find((each) => each < longest);
        choices.set(candidate, { intervalMillis: shorter, objection });
        isSettled = false;
      }
    }
    if (isSettled) return { choices, delays };
  }
}
