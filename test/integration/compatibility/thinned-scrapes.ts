/** The scrapes of `413b7def.tgz`. The fixture holds them, so they must not change. */
import type { Sample } from "../../support/traffic/write-request.ts";

/** The fixture has the scrapes from second 1 to this one. */
export const lastSecond = 15;

/**
 * The rules at first. From second 10 on, `load` has `by: [pod]` and `interval: 10s`. Only the
 * fixture's first request had metadata: `jobs_done` is a counter, `queue_length` and `load` are gauges.
 */
export const rules = `
rules:
  - { match: jobs_done, without: [pod], interval: 2s }
  - { match: queue_length, without: [pod], interval: 2s }
  - { match: orders_total, without: [pod], interval: 2s }
  - { name: load, match: load, by: [zone], interval: 2s }
thinning:
  - { match: temperature, interval: 4s }
`;

/**
 * What one scraper of an HA pair sends for a second. The scraper `b` is half a second behind `a`, so
 * it stands by although its samples are the newest. It reads another `queue_length`.
 */
export function scrapeOf(replica: "a" | "b", second: number, beginMillis: number): Sample[] {
  const atMillis = beginMillis + 1_000 * second + (replica === "a" ? 0 : 500);
  const sample = (name: string, labels: Sample["labels"], value: Sample["value"]) => ({
    labels: { __name__: name, ...labels },
    atMillis,
    value,
  });
  const up = sample("up", { prometheus_replica: replica }, 1);
  const queue = (length: number) =>
    sample("queue_length", { pod: "1", prometheus_replica: replica }, length);
  if (replica === "b") return [queue(100), up];
  const orderPods = second <= 9 ? ["1", "2", "3", "4"] : [];
  return [
    // Soon after the fixture, only `b` reaches this target.
    ...(second <= 18 ? [queue(1)] : []),
    up,
    sample("jobs_done", { pod: "1" }, 10 * second),
    sample("load", { pod: "1", zone: "east" }, 7),
    // One room falls silent with the fixture's last scrape, and another one begins.
    sample("temperature", { room: second <= lastSecond ? "hall" : "attic" }, second),
    // These end, so that only `usual-savings.json` knows what their rule saved.
    ...orderPods.map((pod) => sample("orders_total", { pod }, second < 9 ? second : "stale")),
  ];
}
