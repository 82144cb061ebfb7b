/**
 * A Prometheus scrapes 50,000 series from 100 pods. Half are counters, which a rule sums over the
 * pods, and whose totals must be exact. The others are gauges, and pass through.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { applyRules } from "../../../support/alerts/judge.ts";
import { judgeTotals } from "../../../support/alerts/totals.ts";
import { until } from "../../../support/deadline.ts";
import { Prometheus, prometheusBinaries } from "../../../support/prometheus.ts";
import { addressOf, operator } from "../hosts.ts";
import { defaultSeconds } from "./freshness.ts";
import { report, type Sender, setupOf } from "./sender.ts";
import type { Witness } from "./witness.ts";

const podCount = 100;
const routeCount = 250;
const pods = { host: addressOf(operator), port: 9100 };
const totalsSelector = 'requests_total{instance=""}';

let started: (ReturnType<Sender["servers"]> & { readonly firstMillis: number }) | undefined;

export const busySender = {
  servers: () => {
    if (started === undefined) throw new Error("Cannot find the sender: it has not started");
    return started;
  },
  // With the default of five seconds, the limit for a pass-through sample would leave room for a
  // stall as long.
  batchSeconds: 1,
  scrapeSeconds: 15,
  windowSeconds: 15,
  results: totalsSelector,
  untouched: '{__name__=~"up|scrape_.+|requests_waiting"}',
} satisfies Sender;

const { scrapeSeconds, windowSeconds, batchSeconds } = busySender;

export const totals: Witness = {
  async start(day) {
    const server = createServer(({ url }, response) => {
      response.writeHead(200, { "content-type": "text/plain; version=0.0.4" }).end(pageOf(url));
    });
    await once(server.listen(pods), "listening");
    const cutoverMillis = await applyRules(
      { directory: tmpdir(), quoratectl: (words) => day.quoratectl(words) },
      [{ match: "requests_total", without: ["instance"], interval: `${windowSeconds}s` }],
    );
    const setup = setupOf(day);
    const binary = prometheusBinaries.at(-1) ?? "";
    const results = await Prometheus.start({}, { binary, ...setup.results });
    await pause(Math.max(0, cutoverMillis - Date.now()));
    const raw = await Prometheus.start(configurationOf(setup), { binary, ...setup.raw });
    await until(120_000, "the first results", async () => {
      return (await results.samples(totalsSelector)).size > 0 || pause(500, undefined);
    });
    started = { raw, results, firstMillis: Date.now() };
  },
  async check({ journal }, source) {
    const { raw, results, firstMillis } = busySender.servers();
    const lastMillis = Date.now();
    await pause((defaultSeconds.lateness + 1) * 1_000);
    // An input series at the receiver is judged as a total without inputs, and so is a fault.
    const received = await results.samples("requests_total");
    const { faults, count } = judgeTotals(await raw.samples("requests_total"), received, {
      ...{ firstMillis, lastMillis, marginMillis: 0, movesMillis: [], withoutRule: [] },
      ...{ windowMillis: windowSeconds * 1_000, scrapeMillis: scrapeSeconds * 1_000 },
    });
    const page = await (await fetch(`${results.url}/metrics`)).text();
    const responses = page.matchAll(/^prometheus_http_requests_total.*"(\d+)".*write"\} (\S+)/gm);
    const codes = [...responses].map(([, code, times]) => `${times} with status ${code}`);
    const notes = [`${count} results were compared; the receiver answered ${codes.join(", ")}`];
    return report(journal, source, { faults, notes });
  },
};

function configurationOf({ replicaUrls, remoteWrite }: ReturnType<typeof setupOf>): object {
  const targets = Array.from({ length: podCount }, (_, pod) => ({
    targets: [`${pods.host}:${pods.port}`],
    labels: { __metrics_path__: `/${pod}`, instance: `pod-${pod}` },
  }));
  return {
    global: { scrape_interval: `${scrapeSeconds}s` },
    scrape_configs: [{ job_name: "shop", static_configs: targets }],
    remote_write: replicaUrls.map((url) => ({
      url: `${url}/api/v1/write`,
      queue_config: { batch_send_deadline: `${batchSeconds}s` },
      ...remoteWrite,
    })),
  };
}

/**
 * Each counter has its own rate, and has run for a day, so that one that is counted again stands
 * out.
 */
function pageOf(path = "/0"): string {
  const pod = Number(path.slice(1));
  const seconds = 86_400 + process.uptime();
  const lines = Array.from({ length: routeCount }, (_, route) => {
    const count = Math.floor(seconds * (1 + pod / 7 + route / 11));
    return `requests_total{route="/${route}"} ${count}\nrequests_waiting{route="/${route}"} ${count % 97}\n`;
  });
  return lines.join("");
}
