/** The rules and samples of the aggregator in `4647693e.tgz`, so they must not change. */
import type { Sample } from "../../support/traffic/write-request.ts";

export const rules = `
rules:
  - { match: hits_total, by: [group], interval: 2s }
  - { match: size, by: [group], interval: 2s, outputs: [sum_samples] }
`;
export const latenessMillis = 2_000;
/** The series `new` finds room only because `ended` has a staleness marker. */
export const maxSeries = 4;
/**
 * The fixture has the scrapes of these seconds, but those of `slow` only up to `lastSlowSecond`.
 */
export const lastSecond = 34;
export const lastSlowSecond = 27;

/** The scrape of a second. Pod b cannot be scraped for 20 seconds. No rule matches `passed`. */
export function scrapeOf(second: number, firstMillis: number): readonly Sample[] {
  const of = (__name__: string, group: string, pod: string, value: Sample["value"]): Sample => ({
    labels: { __name__, group, pod },
    atMillis: firstMillis + 1_000 * second,
    value,
  });
  return [
    of("passed", "all", "a", second),
    of("hits_total", "all", "a", second),
    ...(second < 8 || second >= 28 ? [of("hits_total", "all", "b", 100 * second)] : []),
    of("size", "slow", "a", second),
    ...(second <= 6 ? [of("size", "ended", "a", second < 6 ? second : "stale")] : []),
    ...(second >= 16 ? [of("size", "new", "a", second)] : []),
  ];
}

/** Whether a sample comes from the sender that falls behind. */
export function isSlow({ labels }: Sample): boolean {
  return labels["group"] === "slow";
}
