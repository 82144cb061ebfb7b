/**
 * What the witnesses of metrics share: a Prometheus that scrapes and sends, and one that receives.
 */
import type { Fault } from "../../../support/alerts/verdicts.ts";
import type { Prometheus } from "../../../support/prometheus.ts";
import type { Day } from "../day.ts";
import { addressOf, aggregatorUrlOf, operator, scraper } from "../hosts.ts";
import { type Finding, type Journal, now } from "../journal.ts";
import { on } from "../network.ts";
import { prometheusSettingsOf, receiverOf } from "../platform.ts";

export interface Sender {
  /** May be called once the day's first witness has started. */
  servers(): { readonly raw: Prometheus; readonly results: Prometheus };
  readonly scrapeSeconds: number;
  /** The interval of the rules. */
  readonly windowSeconds: number;
  /** The `batch_send_deadline` of remote write. */
  readonly batchSeconds: number;
  /** A selector of the results whose age is watched. */
  readonly results: string;
  /** A selector of the series that no rule names, and that no budget may reject. */
  readonly untouched: string;
}

/** Where the two servers run, and where and with which credentials the first one writes. */
export function setupOf(day: Day) {
  const { hosts } = day;
  // The URLs of `init` include the spare replicas, which the troubles add later.
  const { url: _url, ...remoteWrite } = prometheusSettingsOf(day).remote_write[0] ?? { url: "" };
  const { host, port } = receiverOf(hosts);
  return {
    replicaUrls: (hosts.balanced.length > 0 ? [operator] : hosts.aggregators).map(aggregatorUrlOf),
    remoteWrite,
    raw: { address: `${addressOf(scraper)}:9090`, wrapper: on(scraper, []) },
    results: { address: `${addressOf(host)}:${port}`, wrapper: on(host, []) },
  };
}

/** Prints and records a judge's notes, and puts its faults on the day's clock. */
export function report(
  journal: Journal,
  source: string,
  { faults, notes }: { readonly faults: readonly Fault[]; readonly notes: readonly string[] },
): Finding[] {
  for (const says of notes) {
    console.log(says);
    journal.add({ at: now(), host: operator, source, kind: "says", says });
  }
  const beginMillis = Date.now() - now();
  return faults.map(({ atMillis, says }) => ({ at: atMillis - beginMillis, says, evidence: [] }));
}
