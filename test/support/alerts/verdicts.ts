/**
 * Compares the rules of the two Prometheus servers. All times are timestamps of samples and
 * evaluations.
 */
import type { Matrix, Prometheus } from "../prometheus.ts";
import type { Rule } from "./rules.ts";

export interface Fault {
  readonly atMillis: number;
  readonly says: string;
}

export interface Span {
  readonly beginMillis: number;
  readonly endMillis: number;
}

/** How far the manual lets rates be off after a cause that the judge has seen. */
export interface Excuse extends Span {
  /** Only rules that read this metric are excused. @default all rules */
  readonly metric?: string;
  /** The bounds of a rate, as multiples of the raw rates at about that time. */
  readonly lower: number;
  readonly upper: number;
  /**
   * Whether results are only late. That excuses alerts too, and nothing in hindsight.
   * @default false
   */
  readonly isLate?: boolean;
  /**
   * Whether scrapes failed. In hindsight, results then have the rate that the raw data show only
   * afterwards.
   */
  readonly isGap?: boolean;
  /**
   * Whether the pods had an incident in that gap. The raw data may then show its full rate only in
   * another incident, since a further gap can last until it ends.
   */
  readonly hasIncident?: boolean;
  /** Whether it excuses no live evaluation. @default false */
  readonly isOnlyInHindsight?: boolean;
}

/** A time in which the scrapes of some pods failed. */
export interface Gap extends Span {
  /** The share of the pods. */
  readonly share: number;
  readonly hasIncident: boolean;
}

export interface Terms {
  readonly stepMillis: number;
  /** The stated delay: how long an alert may fire on one side only. */
  readonly delayMillis: number;
  /** How far a result may trail the raw data that it stands for: a window and a scrape interval. */
  readonly lagMillis: number;
  readonly excuses: readonly Excuse[];
  /**
   * The evaluations in which the raw data have no rate, although the pods had an incident in its
   * range.
   */
  readonly blindMillis: readonly number[];
}

export interface Trial extends Terms {
  readonly raw: Prometheus;
  readonly results: Prometheus;
  readonly rules: readonly Rule[];
  readonly firstMillis: number;
  readonly lastMillis: number;
}

type Sides<T> = readonly [raw: T, results: T];

const tolerance = 0.05;

/**
 * Rates may lack the pods' share for one range, and then have it twice for as long as the gap
 * lasted. In hindsight a companion has filled the gap, and `rate()` may count one window of it
 * twice.
 */
export function excusesOfGap(
  { beginMillis, endMillis, share, hasIncident }: Gap,
  times: Readonly<Record<"scrapeMillis" | "windowMillis" | "rangeMillis", number>>,
): readonly Excuse[] {
  const { scrapeMillis, windowMillis, rangeMillis } = times;
  const lagMillis = windowMillis + scrapeMillis;
  const lastMillis = endMillis + lagMillis + rangeMillis;
  return [
    { beginMillis, endMillis: lastMillis, lower: 1 - share, upper: 1.1, isGap: true, hasIncident },
    {
      beginMillis: endMillis,
      endMillis: lastMillis + (endMillis - beginMillis) + lagMillis,
      lower: 1,
      upper: 1.1 + share,
    },
    {
      // A companion begins with the last scrape that succeeded.
      beginMillis: beginMillis - scrapeMillis,
      endMillis,
      lower: 1,
      upper: 1 + tolerance + (share * windowMillis) / rangeMillis,
      isOnlyInHindsight: true,
    },
  ];
}

/** The times at which any series of a selector has a sample. */
export async function timesOf(side: Prometheus, selector: string): Promise<Set<number>> {
  return new Set([...(await side.samples(selector)).values()].flatMap((own) => [...own.keys()]));
}

/** @returns The faults, and a line for each rule about what was compared. */
export async function compare(trial: Trial): Promise<{ faults: Fault[]; notes: string[] }> {
  const { firstMillis, lastMillis, stepMillis } = trial;
  const both = <T>(ask: (side: Prometheus) => Promise<T>): Promise<Sides<T>> =>
    Promise.all([ask(trial.raw), ask(trial.results)]);
  const [ofRaw, ofResults] = await both((side) => timesOf(side, "evaluated"));
  const times = [...ofRaw].filter((at) => {
    return ofResults.has(at) && at >= firstMillis && at <= lastMillis;
  });
  const length = Math.floor((lastMillis - firstMillis) / stepMillis);
  const steps = Array.from({ length }, (_, step) => firstMillis + step * stepMillis);
  const faults: Fault[] = [];
  const notes: string[] = [];
  const add = (name: string, found: { faults: Fault[]; note: string }): void => {
    faults.push(...found.faults.map((each) => ({ ...each, says: `${name}: ${each.says}` })));
    notes.push(`${name}: ${found.note}`);
  };
  for (const rule of trial.rules) {
    const { name, expr } = rule;
    if (rule.kind === "alert") {
      const selector = `ALERTS{alertname="${name}",alertstate="firing"}`;
      add(name, judgeAlert(rule, await both((side) => timesOf(side, selector)), times, trial));
      continue;
    }
    add(name, judgeRate(rule, await both((side) => side.samples(name)), times, trial));
    const later = await both((side) => side.evaluate(expr, trial));
    const excuses = trial.excuses.filter(({ isLate }) => isLate !== true);
    add(
      `${name} in hindsight`,
      judgeRate(rule, later, steps, { ...trial, excuses, isHindsight: true }),
    );
  }
  return { faults, notes };
}

/** Each side is the set of evaluations in which the alert fired there. */
export function judgeAlert(
  rule: Rule,
  [raw, results]: Sides<ReadonlySet<number>>,
  times: readonly number[],
  { stepMillis, delayMillis, excuses, blindMillis }: Terms,
): { faults: Fault[]; note: string } {
  const isExcused = (at: number): boolean =>
    excuses.some(({ isLate, beginMillis, endMillis }) => {
      return isLate === true && at >= beginMillis && at <= endMillis + rule.forSeconds * 1_000;
    });
  // A sum has the last sample of any pod before an outage and the first after it, so it can keep
  // its rate while no pod has one. The raw alert then resolves during the incident, and waits for
  // its `for` again.
  const isBlind = (at: number): boolean =>
    rule.rangeSeconds > 0 &&
    blindMillis.some((blind) => at >= blind && at <= blind + rule.forSeconds * 1_000);
  const faults: Fault[] = [];
  let longestMillis = 0;
  for (const [name, own, other] of [
    ["raw data", raw, results],
    ["results", results, raw],
  ] as const) {
    const isAlone = (at: number): boolean =>
      own.has(at) && !other.has(at) && !isExcused(at) && !(other === raw && isBlind(at));
    for (const { first, last } of runsOf(times, isAlone)) {
      longestMillis = Math.max(longestMillis, last - first + stepMillis);
      // A short false alarm is no delay: the other side must fire at about the same time.
      const isShifted = [...other].some((at) => {
        return at >= first - delayMillis && at <= last + delayMillis;
      });
      if (isShifted && last - first < delayMillis) continue;
      const says = `fires only on the ${name} for ${(last - first + stepMillis) / 1_000} s`;
      faults.push({ atMillis: first, says });
    }
  }
  const [onRaw, onResults] = [raw, results].map((own) => times.filter((at) => own.has(at)).length);
  if (rule.name !== "PodIsBusy" && (onRaw === 0 || onRaw === times.length)) {
    const says = `proves nothing, as it fired in ${onRaw} of ${times.length} evaluations on the raw data`;
    faults.push({ atMillis: times.at(-1) ?? 0, says });
  }
  const note = `fired in ${onRaw} (raw) and ${onResults} of ${times.length} evaluations, alone for at most ${longestMillis / 1_000} s`;
  return { faults, note };
}

export function judgeRate(
  rule: Rule,
  [raw, results]: Sides<Matrix>,
  times: readonly number[],
  { stepMillis, lagMillis, excuses, isHindsight }: Terms & { readonly isHindsight?: boolean },
): { faults: Fault[]; note: string } {
  const excusesAt = (at: number): readonly Excuse[] =>
    excuses.filter(({ metric = "", beginMillis, endMillis, isOnlyInHindsight }) => {
      if (isOnlyInHindsight === true && isHindsight !== true) return false;
      return at >= beginMillis && at <= endMillis && rule.expr.includes(metric);
    });
  // While a rate changes, the result may have any value that the raw rate had just then.
  const reachMillis = Math.max(lagMillis, stepMillis) + 100;
  const faults: Fault[] = [];
  for (const labels of new Set([...raw.keys(), ...results.keys()])) {
    const expected = raw.get(labels) ?? new Map<number, number>();
    const near = (first: number, last: number): number[] =>
      [...expected].flatMap(([at, value]) =>
        at >= first - reachMillis && at <= last + reachMillis ? value : [],
      );
    const boundsAt = (at: number): readonly [number, number] => {
      const own = excusesAt(at);
      const lower = own.reduce((share, each) => share * each.lower, 1 - tolerance);
      const upper = Math.max(1 + tolerance, ...own.map((each) => each.upper));
      // The cause may have made the raw rate dip, while a total has the average since the cause
      // began.
      const rangeMillis = own.length > 0 ? rule.rangeSeconds * 1_000 : 0;
      const since = Math.min(at - rangeMillis, ...own.map(({ beginMillis }) => beginMillis));
      const gaps = own.filter(({ isGap }) => isGap === true && isHindsight === true);
      const until = Math.max(at + rangeMillis, ...gaps.map(({ endMillis }) => endMillis));
      const isHidden = gaps.some(({ hasIncident }) => hasIncident === true);
      return [
        expected.has(at) ? lower * Math.min(...near(at, at)) : 0,
        upper * Math.max(0, ...(isHidden ? expected.values() : near(since, until))),
      ];
    };
    const valueAt = (at: number): number => results.get(labels)?.get(at) ?? 0;
    const isOff = (at: number): boolean => {
      const [low, high] = boundsAt(at);
      return Number.isNaN(valueAt(at)) || valueAt(at) < low || valueAt(at) > high;
    };
    for (const { first, last } of runsOf(times, isOff)) {
      const bounds = boundsAt(first).map((bound) => bound.toFixed(1));
      const says = `{${labels}} is ${valueAt(first).toFixed(1)}, expected ${bounds.join(" to ")}, and stays off for ${(last - first) / 1_000} s`;
      faults.push({ atMillis: first, says });
    }
  }
  if (raw.size === 0) faults.push({ atMillis: times.at(-1) ?? 0, says: "has no raw value" });
  const excused = times.filter((at) => excusesAt(at).length > 0).length;
  return { faults, note: `${times.length} evaluations, ${excused} of them with wider bounds` };
}

/** The longest sequences of neighbours for which a condition holds. */
export function runsOf<T>(items: readonly T[], holds: (item: T) => boolean) {
  const runs: { readonly first: T; last: T }[] = [];
  for (const [index, item] of items.entries()) {
    if (!holds(item)) continue;
    const run = runs.at(-1);
    if (run !== undefined && run.last === items[index - 1]) run.last = item;
    else runs.push({ first: item, last: item });
  }
  return runs;
}
