/** Compares what the two Prometheus servers have stored. All times are timestamps of samples and evaluations. */
import type { Matrix, Prometheus } from "../prometheus.ts";
import type { Rule } from "./rules.ts";

export type Check = "alert" | "peak" | "live rate";

export interface Fault {
  readonly atMillis: number;
  readonly says: string;
}

export interface Trial {
  readonly raw: Prometheus;
  readonly results: Prometheus;
  readonly rules: readonly Rule[];
  readonly firstMillis: number;
  readonly lastMillis: number;
  readonly stepMillis: number;
  /** The stated delay: how long an alert may fire on one side only. */
  readonly delayMillis: number;
  /** How far a result may trail the raw data that it stands for: a window and a scrape interval. */
  readonly lagMillis: number;
  /** The ends of the first windows after shards have moved. In them, totals restart without a 0. */
  readonly restartsMillis: readonly number[];
  /** Whether a difference of a rule at the time of an evaluation is a stated one. */
  readonly isExcused: (check: Check, rule: Rule, atMillis: number) => boolean;
}

type Points = readonly (readonly [atMillis: number, value: number])[];

/** @returns The faults, and a line for each rule about what was compared. */
export async function compare(trial: Trial): Promise<{ faults: Fault[]; notes: string[] }> {
  const [ofRaw, ofResults] = await both(trial, (side) => side.samples("evaluated"));
  const timesOf = (matrix: Matrix): number[] => [...([...matrix.values()][0]?.keys() ?? [])];
  const common = new Set(timesOf(ofResults));
  const times = timesOf(ofRaw).filter((at) => common.has(at) && isJudged(trial, at));
  const [faults, notes]: [Fault[], string[]] = [await fallsOfTotals(trial), []];
  for (const rule of trial.rules) {
    const found = await (rule.kind === "alert" ? compareAlert : compareRate)(trial, rule, times);
    faults.push(...found.faults.map((each) => ({ ...each, says: `${rule.name}: ${each.says}` })));
    notes.push(`${rule.name}: ${found.note}`);
  }
  return { faults: faults.sort((one, other) => one.atMillis - other.atMillis), notes };
}

async function compareAlert(trial: Trial, rule: Rule, times: readonly number[]) {
  const selector = `ALERTS{alertname="${rule.name}",alertstate="firing"}`;
  const [raw, results] = await both(trial, async (side) => {
    return new Set([...(await side.samples(selector)).values()].flatMap((own) => [...own.keys()]));
  });
  const faults: Fault[] = [];
  let longestMillis = 0;
  for (const [name, own, other] of [
    ["raw data", raw, results],
    ["results", results, raw],
  ] as const) {
    const isAlone = (at: number): boolean =>
      own.has(at) && !other.has(at) && !trial.isExcused("alert", rule, at);
    for (const { first, last } of runsOf(times, isAlone)) {
      longestMillis = Math.max(longestMillis, last - first + trial.stepMillis);
      // A short false alarm is no delay: the other side must fire at about the same time.
      const isShifted = [...other].some((at) => {
        return at >= first - trial.delayMillis && at <= last + trial.delayMillis;
      });
      if (isShifted && last - first < trial.delayMillis) continue;
      const says = `fires only on the ${name} for ${(last - first + trial.stepMillis) / 1_000} s`;
      faults.push({ atMillis: first, says });
    }
  }
  const [onRaw, onResults] = [raw, results].map((own) => times.filter((at) => own.has(at)).length);
  if (rule.name !== "PodIsBusy" && (onRaw === 0 || onRaw === times.length)) {
    const says = `proves nothing, as it fired in ${onRaw} of ${times.length} evaluations on the raw data`;
    faults.push({ atMillis: trial.lastMillis, says });
  }
  const note = `fired in ${onRaw} (raw) and ${onResults} of ${times.length} evaluations, alone for at most ${longestMillis / 1_000} s`;
  return { faults, note };
}

async function compareRate(trial: Trial, rule: Rule, times: readonly number[]) {
  const [raw, live] = await both(trial, (side) => side.samples(rule.name));
  const [rawLater, later] = await both(trial, (side) => side.evaluate(rule.expr, trial));
  const faults = [
    ...peaksOf(trial, rule, "live", raw, live),
    ...peaksOf(trial, rule, "in hindsight", rawLater, later),
  ];
  let [compared, worst] = [0, 0];
  for (const [labels, expected] of raw) {
    const errorAt = (at: number): number => {
      if (!expected.has(at) || trial.isExcused("live rate", rule, at)) return 0;
      // While a rate changes, the result may have any value that the raw rate had just then.
      const reachMillis = Math.max(trial.lagMillis, trial.stepMillis) + 100;
      const near = [...expected].flatMap(([other, value]) => {
        return Math.abs(other - at) <= reachMillis ? value : [];
      });
      const found = live.get(labels)?.get(at) ?? 0;
      compared += 1;
      return Math.max(0, found / Math.max(...near) - 1, 1 - found / Math.min(...near)) || 0;
    };
    const errors = new Map(times.map((at) => [at, errorAt(at)]));
    worst = Math.max(worst, ...errors.values());
    for (const { first, last } of runsOf(times, (at) => (errors.get(at) ?? 0) > 0.05)) {
      const values = `${live.get(labels)?.get(first)?.toFixed(1)} for ${expected.get(first)?.toFixed(1)}`;
      const says = `{${labels}} was recorded as ${values}, and stayed off for ${(last - first) / 1_000} s`;
      faults.push({ atMillis: first, says });
    }
  }
  if (raw.size === 0) faults.push({ atMillis: trial.lastMillis, says: "recorded nothing" });
  return { faults, note: `${compared} live values, off by at most ${(worst * 100).toFixed(1)} %` };
}

function peaksOf(trial: Trial, rule: Rule, when: string, raw: Matrix, results: Matrix): Fault[] {
  return [...results].flatMap(([labels, values]) => {
    const maximum = Math.max(0, ...(raw.get(labels)?.values() ?? []));
    const high: Points = [...values].filter(([at, value]) => {
      return value > maximum * 1.1 && isJudged(trial, at) && !trial.isExcused("peak", rule, at);
    });
    const [peak] = high.toSorted((one, other) => other[1] - one[1]);
    if (peak === undefined) return [];
    const says = `{${labels}} is ${peak[1].toFixed(1)} ${when}; the raw maximum is ${maximum.toFixed(1)}`;
    return { atMillis: peak[0], says };
  });
}

async function fallsOfTotals({ results, lastMillis, restartsMillis }: Trial): Promise<Fault[]> {
  const totals = await results.samples('{__name__=~".+_(total|bucket|count|sum)",instance=""}');
  if (totals.size === 0) return [{ atMillis: lastMillis, says: "no total has arrived" }];
  return [...totals].flatMap(([labels, values]) =>
    [...values].flatMap(([atMillis, value], index, all) => {
      const before = all[index - 1]?.[1] ?? 0;
      if (value >= before || value === 0 || restartsMillis.includes(atMillis)) return [];
      return { atMillis, says: `the total {${labels}} fell from ${before} to ${value}` };
    }),
  );
}

function isJudged({ firstMillis, lastMillis }: Trial, atMillis: number): boolean {
  return atMillis >= firstMillis && atMillis <= lastMillis;
}

function both<T>({ raw, results }: Trial, ask: (side: Prometheus) => Promise<T>): Promise<[T, T]> {
  return Promise.all([ask(raw), ask(results)]);
}

/** The longest sequences of neighbouring times at which a condition holds. */
function runsOf(times: readonly number[], holds: (atMillis: number) => boolean) {
  const runs: { readonly first: number; last: number }[] = [];
  for (const [index, at] of times.entries()) {
    if (!holds(at)) continue;
    const run = runs.at(-1);
    if (run !== undefined && run.last === times[index - 1]) run.last = at;
    else runs.push({ first: at, last: at });
  }
  return runs;
}
