/** Judges a day by the comparison of `quoratectl rules verify`. */
import { compareAlerts, compareValues } from "@quorate/rule-tools";
import { evaluate } from "../../support/prometheus.ts";
import { daySeconds, isIn, type Job, type Slot } from "./plan.ts";
import type { Day } from "./play.ts";
import { companionPrefix } from "./tenant.ts";
import { usualQueue } from "./traffic.ts";

/**
 * An alert fires on `both` sides, or is `raw only` or `results only`. An `incident` is one that the
 * raw data alert on, and it is `missed` if no alert for it fires, or nearly fires, on the results.
 * `values` of alerts differ, and so do panels with `irate` and `increase`. A panel is `inflated` by
 * a companion that has ended.
 */
export const kinds = [
  "incident",
  "missed",
  "both",
  "raw only",
  "results only",
  "values",
  "irate",
  "increase",
  "inflated",
] as const;

export interface Finding {
  readonly kind: (typeof kinds)[number];
  readonly job: Job;
  readonly slot: Slot | undefined;
  readonly text: string;
}

const stepMillis = 15_000;
const forMillis = 60_000;
const tolerance = 0.1;

/**
 * Each range is a user's own choice, and so is judged by itself. Nobody uses one with less than two
 * scrapes.
 */
function alertsOf({ name, traffic, scrapeSeconds }: Job) {
  const own = `side="$side",job="${name}"`;
  const queue = {
    query: `sum($prefix:queue_length{${own}})`,
    operator: ">",
    value: 2.5 * usualQueue,
  } as const;
  const ofRates = [120, 300].flatMap((seconds) => {
    const rate = (more = ""): string =>
      `sum(rate($prefix:requests_total{${own}${more}}[${seconds}s]))`;
    const alerts = [
      { of: "errors", query: `${rate(',code="500"')} / ${rate()}`, operator: ">", value: 0.05 },
      { of: "traffic", query: rate(), operator: "<", value: 0.65 * traffic },
      { of: "traffic", query: rate(), operator: ">", value: 1.5 * traffic },
    ] as const;
    return seconds < 2 * scrapeSeconds ? [] : alerts.map((each) => ({ ...each, seconds }));
  });
  return [...ofRates, { ...queue, of: "queue", seconds: 0 } as const];
}

export async function judge({ jobs, begin }: Day, storeUrl: string): Promise<Finding[]> {
  // Evaluations do not coincide with the ends of windows, where Prometheus 2 and 3 would differ.
  const startMillis = 1_000 * (begin + 607);
  const endMillis = 1_000 * (begin + daySeconds - 113);
  const ask = async (job: Job, query: string, side: string) => {
    const prefix = side === "raw" ? "" : job.prefix;
    const steps = { firstMillis: startMillis, lastMillis: endMillis, stepMillis };
    const matrix = await evaluate(
      storeUrl,
      query.replaceAll("$side", side).replaceAll("$prefix:", prefix),
      steps,
    );
    return [...matrix.values()].map((points) => ({ labels: {}, points: [...points] }));
  };
  const askBoth = async (job: Job, query: string) => {
    const raw = await ask(job, query, "raw");
    if (raw.length === 0) throw new Error(`The raw data have no values for ${query}`);
    return { raw, aggregated: await ask(job, query, "aggregated") };
  };
  const rangeOf = ({ from, to }: Slot) => ({
    startMillis: 1_000 * (begin + from + 7),
    endMillis: Math.min(endMillis, 1_000 * (begin + to + 7)),
  });
  const secondOf = (millis: number): number => millis / 1_000 - begin;
  const findings: Finding[] = [];
  for (const job of jobs) {
    const hasMinutes = job.slots.some(({ trouble }) => trouble.kind === "new interval");
    const delayMillis = 1_000 * (job.scrapeSeconds + (hasMinutes ? 60 : job.ruleSeconds));
    const allowance = { startMillis, endMillis, stepMillis, delayMillis, tolerance };
    for (const { of, query, operator, value, seconds } of alertsOf(job)) {
      const note = (kind: Finding["kind"], second: number, more = ""): void => {
        const slot = job.slots.find((each) => isIn(each, second));
        findings.push({
          kind,
          job,
          slot,
          text: `${of}[${seconds}s] ${operator} at ${second} s${more}`,
        });
      };
      const passes = (given: number): boolean => (operator === ">" ? given > value : given < value);
      const values = await askBoth(job, query);
      const [raw = [], aggregated = []] = [values.raw, values.aggregated].map((curves) =>
        curves.map((curve) => ({ ...curve, points: curve.points.filter(([, y]) => passes(y)) })),
      );
      const threshold = { ...values, operator, value };
      const found = compareAlerts({ raw, aggregated }, { forMillis, threshold }, allowance);
      for (const each of found.both) note("both", secondOf(each.fromMillis));
      for (const each of found.rawOnly) note("raw only", secondOf(each.fromMillis));
      for (const each of found.aggregatedOnly) note("results only", secondOf(each.fromMillis));
      for (const slot of job.slots) {
        const { incident } = slot;
        if (of === "queue" || operator === "<")
          for (const each of compareValues(values, { ...allowance, ...rangeOf(slot) }).differences)
            note("values", secondOf(each.atMillis), `: ${each.aggregated} for ${each.raw}`);
        const usual = { errors: 1, traffic: job.traffic, queue: usualQueue }[of];
        if (incident === undefined || !passes(usual * incident[of])) continue;
        const concerns = (each: { fromMillis: number; toMillis: number }): boolean =>
          secondOf(each.toMillis) > incident.from + forMillis / 1_000 &&
          secondOf(each.fromMillis) < incident.to + seconds;
        const isSeen = [...found.both, ...found.near].some(concerns);
        if (isSeen || found.rawOnly.some(concerns)) note("incident", incident.from);
        if (!isSeen && found.rawOnly.some(concerns)) note("missed", incident.from);
      }
    }
    const own = `side="$side",job="${job.name}"`;
    for (const kind of ["irate", "increase"] as const) {
      const values = await askBoth(job, `sum(${kind}($prefix:requests_total{${own}}[5m]))`);
      for (const slot of job.slots)
        for (const each of compareValues(values, { ...allowance, ...rangeOf(slot) }).differences) {
          const text = `${each.aggregated} for ${each.raw} at ${secondOf(each.atMillis)} s`;
          findings.push({ kind, job, slot, text });
        }
    }
    const companions = `$prefix:requests_total{${own},instance=~"${companionPrefix}.*"}`;
    const [ended] = await ask(
      job,
      `sum(irate(${companions}[5m]) unless ${companions}) > 0`,
      "aggregated",
    );
    for (const slot of job.slots) {
      const [millis, value] = ended?.points.find(([at]) => isIn(slot, secondOf(at))) ?? [];
      if (millis === undefined) continue;
      findings.push({
        kind: "inflated",
        job,
        slot,
        text: `irate by ${value} at ${secondOf(millis)} s`,
      });
    }
  }
  return findings;
}
