/**
 * A job whose label explodes keeps its known series, gets few more, and then has right totals
 * without the label.
 */
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Day } from "../day.ts";
import { operator } from "../hosts.ts";
import { type Finding, now } from "../journal.ts";
import { jobs, judge, shopSender } from "./alerts.ts";
import { regions } from "./jobs.ts";
import { compareSamples } from "./pass-through.ts";
import { report } from "./sender.ts";
import type { Witness } from "./witness.ts";

/** The series that the budget grants each job. */
const share = 1_000;
export const totalsSelector = 'logins_total{user_id=""}';
/**
 * A leader that dies as the label explodes can double the share, and three shard sets add some
 * more.
 */
const maxSeries = 2 * share + 5 * Math.sqrt(2 * share);

export const explosion: Witness = {
  start: () => undefined,
  async check({ journal }, source) {
    const { results } = judge().servers;
    const { size } = await results.samples('logins_total{user_id!=""}');
    const totals = [...(await results.samples(totalsSelector)).values()].map((own) => [...own]);
    const increase = totals.reduce(
      (sum, own) => sum + (own.at(-1)?.[1] ?? 0) - (own.at(-2)?.[1] ?? 0),
      0,
    );
    const says = `the receiver has ${size} of ${jobs.userCount} series with user_id, and ${totals.length} totals`;
    console.log(says);
    journal.add({ at: now(), host: operator, source, kind: "says", says });
    if (!jobs.hasExploded) return [];
    // A window of the automatic rule holds one scrape.
    const expected = jobs.loginsPerScrape;
    const faults = [
      size > maxSeries && `${says}; expected at most ${Math.floor(maxSeries)} series`,
      totals.length !== regions.length && `${says}; expected a total for each region`,
      increase !== expected &&
        `the totals rose by ${increase} in the last window, expected ${expected}`,
    ].flatMap((text): Finding[] =>
      text === false ? [] : [{ at: now(), says: text, evidence: [] }],
    );
    const cutoverMillis = await findCutover();
    const known = await compareSamples(shopSender, 'logins_total{user_id=~"[0-9]"}', cutoverMillis);
    return [...faults, ...report(journal, source, { faults: known.faults, notes: [] })];
  },
};

/** Gives each job its share, and adds some rules. */
export async function applyBudget(day: Day, rules?: readonly object[]): Promise<void> {
  const file = `${tmpdir()}/budgets.json`;
  const budgets = [{ name: "jobs", match: '{job!=""}', per: "job", share }];
  writeFileSync(file, JSON.stringify({ budgets, rules }));
  await day.quoratectl(["rules", "apply", "-f", file, "--propagation-delay=10s"]);
}

/**
 * The last instant before the first window of the automatic rule, from which on that drops the
 * input series.
 */
export async function findCutover(): Promise<number> {
  const totals = await judge().servers.results.samples(totalsSelector);
  return Math.min(Date.now(), ...[...totals.values()].flatMap((own) => [...own.keys()])) - 2;
}
