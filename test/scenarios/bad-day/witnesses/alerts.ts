/**
 * The [judge of alerts](../../support/alerts/judge.ts), with the defaults of the aggregator and of
 * remote write.
 */
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { Judge } from "../../../support/alerts/judge.ts";
import { prometheusBinaries } from "../../../support/prometheus.ts";
import type { Day } from "../day.ts";
import { addressOf, operator } from "../hosts.ts";
import { Jobs } from "./jobs.ts";
import { report, type Sender, setupOf } from "./sender.ts";
import type { Witness } from "./witness.ts";

/** Long enough for every alert to fire, and to resolve. */
const incidentMillis = { during: 150_000, between: 110_000 };

/** The further jobs that are scraped on a day with routers. */
export const jobs = new Jobs();

let started: Judge | undefined;

/** The judge, through which troubles act on the targets, the sender and the rules. */
export function judge(): Judge {
  if (started === undefined)
    throw new Error("Cannot find the witness of alerts: it has not started");
  return started;
}

export const shopSender: Sender = {
  servers: () => judge().servers,
  ...{ scrapeSeconds: 15, windowSeconds: 15, batchSeconds: 5 },
  results: 'requests_total{instance=""}',
  untouched: '{__name__=~"up|scrape_.+|orders_started_total|sessions|invoices|billing_run|carts"}',
};

export const alerts: Witness = {
  async start(day) {
    const { scrapeSeconds, windowSeconds } = shopSender;
    const isRouted = day.hosts.routers.length > 0;
    if (isRouted) await jobs.start();
    started = await Judge.start({
      ...{ binary: prometheusBinaries.at(-1) ?? "", directory: tmpdir() },
      ...{ scrapeSeconds, rangeSeconds: 4 * windowSeconds, marginSeconds: 0 },
      quoratectl: (words) => day.quoratectl(words),
      otherJobs: isRouted ? Jobs.scrapeConfigs : [],
      otherAlerts: Jobs.alerts,
      fleetHost: addressOf(operator),
      ...setupOf(day),
    });
    await started.warmUp();
    void causeIncidents(day);
  },
  check: async ({ journal }, source) => report(journal, source, await judge().verdict()),
};

async function causeIncidents({ journal }: Day): Promise<never> {
  for (; ; await pause(incidentMillis.between)) {
    using _incident = judge().fleet.incident();
    journal.announce(operator, `an incident of ${incidentMillis.during / 1_000} s begins`);
    await pause(incidentMillis.during);
  }
}
