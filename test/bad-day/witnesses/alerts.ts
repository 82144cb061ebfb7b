/** The [judge of alerts](../../support/alerts/judge.ts), with the defaults of the aggregator and of remote write. */
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { Judge } from "../../support/alerts/judge.ts";
import { prometheusBinaries } from "../../support/prometheus.ts";
import type { Day } from "../day.ts";
import { addressOf, aggregatorUrlOf, operator, scraper } from "../hosts.ts";
import { now } from "../journal.ts";
import { on } from "../network.ts";
import { receiver } from "../platform.ts";
import { Jobs } from "./jobs.ts";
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

export const alerts: Witness = {
  async start(day) {
    const file = (name: string): string => day.credentials.file(name);
    const tls = {
      ca_file: file("client-ca.crt"),
      cert_file: file("witness.crt"),
      key_file: file("witness.key"),
    };
    const isRouted = day.hosts.routers.length > 0;
    if (isRouted) await jobs.start();
    started = await Judge.start({
      ...{ binary: prometheusBinaries.at(-1) ?? "", directory: tmpdir() },
      ...{ scrapeSeconds: 15, rangeSeconds: 60, marginSeconds: 0 },
      quoratectl: (words) => day.quoratectl(words),
      replicaUrls: (isRouted ? [operator] : day.hosts.aggregators).map(aggregatorUrlOf),
      otherJobs: isRouted ? Jobs.scrapeConfigs : [],
      remoteWrite: { tls_config: tls, authorization: { credentials: day.credentials.senderToken } },
      fleetHost: addressOf(operator),
      raw: { address: `${addressOf(scraper)}:9090`, wrapper: on(scraper, []) },
      results: { address: `${receiver.host}:${receiver.port}` },
    });
    await started.warmUp();
    void causeIncidents(day);
  },
  async check({ journal }, source) {
    const { faults, notes } = await judge().verdict();
    for (const says of notes)
      journal.add({ at: now(), host: operator, source, kind: "says", says });
    console.log(notes.join("\n"));
    const beginMillis = Date.now() - now();
    return faults.map(({ atMillis, says }) => ({ at: atMillis - beginMillis, says, evidence: [] }));
  },
};

async function causeIncidents({ journal }: Day): Promise<never> {
  for (; ; await pause(incidentMillis.between)) {
    using _incident = judge().fleet.incident();
    journal.announce(operator, `an incident of ${incidentMillis.during / 1_000} s begins`);
    await pause(incidentMillis.during);
  }
}
