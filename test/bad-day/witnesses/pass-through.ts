/** Each sample that no rule touches is at the receiver, with the value that the scraping Prometheus has. */
import { operator } from "../hosts.ts";
import { type Finding, now } from "../journal.ts";
import { judge } from "./alerts.ts";
import type { Witness } from "./witness.ts";

/** The series of all jobs that no rule names, and that no budget may reject. */
const untouched = '{__name__=~"up|scrape_.+|orders_started_total|sessions|invoices|billing_run"}';

export const passThrough: Witness = {
  start: () => undefined,
  /** The judge of alerts has waited for the samples up to the end of the day. */
  async check({ journal, watched }, source) {
    const { count, findings } = await compareSamples(untouched, Date.now() - now() + watched.end);
    const says = `${count} pass-through samples were compared`;
    console.log(says);
    if (count > 0) journal.add({ at: now(), host: operator, source, kind: "says", says });
    return findings;
  },
};

/** Compares the two servers sample by sample. There is one finding for each second in which some differ. */
export async function compareSamples(
  selector: string,
  lastMillis: number,
): Promise<{ readonly count: number; readonly findings: Finding[] }> {
  const { raw, results } = judge().servers;
  const [scraped, received] = [await raw.samples(selector), await results.samples(selector)];
  const beginMillis = Date.now() - now();
  const faults = new Map<number, string[]>();
  let count = 0;
  for (const [labels, values] of scraped) {
    for (const [atMillis, value] of values) {
      if (atMillis > lastMillis) continue;
      count += 1;
      const found = received.get(labels)?.get(atMillis);
      if (found === value) continue;
      const second = Math.floor((atMillis - beginMillis) / 1_000);
      const says = `{${labels}} is ${found ?? "missing"}, expected ${value}`;
      faults.set(second, [...(faults.get(second) ?? []), says]);
    }
  }
  const findings = [...faults].map(([second, [first, ...more]]) => {
    return { at: second * 1_000, says: `${first}, and ${more.length} more differ`, evidence: [] };
  });
  return { count, findings };
}
