/** The rules and samples of the aggregators in `bdfbae34.tgz`, so they must not change. */
import type { Sample } from "../../support/traffic/write-request.ts";

/** In 0.5.0, the gaps of `hits_total` go into companions. A result that is renamed gets debts. */
export const rules = `
rules:
  - { match: hits_total, by: [group], interval: 2s }
  - { match: errors_total, by: [group], interval: 2s, record: "group:errors:total" }
  - { match: jobs_total, by: [group], interval: 2s }
  - { match: jobs_queued, by: [group], interval: 2s, outputs: [sum_samples] }
`;
export const latenessMillis = 2_000;
/** The fixture has the scrapes of these seconds, but `jobs_*` only up to `lastJobsSecond`. */
export const lastSecond = 34;
export const lastJobsSecond = 19;

/**
 * The scrape of a second. Pod b cannot be scraped for 20 seconds. Pod c has a gap too, which
 * overlaps with that of b and ends with the fixture's last scrape.
 */
export function scrapeOf(second: number, firstMillis: number): readonly Sample[] {
  const of = (__name__: string, pod: string, perSecond: number): Sample => ({
    labels: { __name__, group: "all", pod },
    atMillis: firstMillis + 1_000 * second,
    value: perSecond * second,
  });
  const hasB = second < 8 || second >= 28;
  const hasC = second < 20 || second >= lastSecond;
  return [
    of("hits_total", "a", 1),
    ...(hasB ? [of("hits_total", "b", 100)] : []),
    ...(hasC ? [of("hits_total", "c", 10_000)] : []),
    of("errors_total", "a", 1),
    ...(hasB ? [of("errors_total", "b", 100)] : []),
    of("jobs_total", "a", 1),
    of("jobs_queued", "a", 1),
  ];
}

/** Whether a sample comes from the sender that is cut off, and delivers its backlog later. */
export function isOfJobs({ labels }: Sample): boolean {
  return labels["__name__"]?.startsWith("jobs_") === true;
}
