/**
 * OpenTelemetry's collector and vmagent send to an aggregator, with their default queues and
 * retries. Each is restarted, and later cut off. `rules verify` compares the receiver with a
 * Prometheus that gets the same samples.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { exportOf } from "../../packages/aggregator/test/input/otlp-export.ts";
import { AggregatorProgram } from "../support/aggregator-program.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { Prometheus, remoteWrite } from "../support/prometheus.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import { encodeSamples } from "../support/traffic/write-request.ts";

const { OTELCOL_BINARY: collector = "", VMAGENT_BINARY: vmagent = "" } = process.env;
const quoratectl = join(import.meta.dirname, "../../node_modules/.bin/quoratectl");
const intervalMillis = 5_000;
const outageMillis = 60_000;
const timeoutMillis = 180_000;
/**
 * A scrape that is missed at the end of a window counts in the next one. `rate(…[1m])` then shows
 * 90 and 110 for 100, as it does with vmagent's own aggregation.
 */
const tolerance = "10%";

/** The job `shop` is aggregated, and `mail` passes through. */
const pods = ["shop", "shop", "mail", "mail"].map((job, at) => ({ job, instance: `pod-${at}` }));
const match = ['requests_total{job="shop"}', 'connections{job="shop"}'];
const rules = { rules: [{ match, without: ["instance"], interval: "10s" }] };
const queries = ["sum by (job) (rate(requests_total[1m]))", "sum by (job) (connections)"];
const startSeconds = Math.floor(Date.now() / 1_000) - 86_400;
const requestsNow = (): number => 50 * (Date.now() / 1_000 - startSeconds);

interface Place {
  readonly directory: string;
  /** The sender's own address, and the aggregator's URL. */
  readonly address: string;
  readonly url: string;
  readonly rawUrl: string;
  readonly scrapes: object;
}

type Start = (place: Place, name: string) => Promise<ChildProgram>;

const startCollector: Start = async ({ directory, address, url }, name) => {
  const metrics = { receivers: ["otlp"], processors: ["resource"], exporters: ["otlp_http"] };
  const file = await fileOf(directory, "collector.yaml", {
    receivers: { otlp: { protocols: { http: { endpoint: address } } } },
    processors: { resource: { attributes: [{ key: "host.name", value: name, action: "upsert" }] } },
    exporters: { otlp_http: { endpoint: url } },
    service: { pipelines: { metrics } },
  });
  const program = new ChildProgram(collector, [`--config=${file}`], { timeoutMillis });
  await until(timeoutMillis, "the collector", () =>
    fetch(`http://${address}`).then(
      (response) => response.text(),
      () => undefined,
    ),
  );
  return program;
};

const startVmagent: Start = async ({ directory, address, url, rawUrl, scrapes }) => {
  const flags = [
    `-httpListenAddr=${address}`,
    `-promscrape.config=${await fileOf(directory, "scrapes.yaml", scrapes)}`,
    `-remoteWrite.tmpDataPath=${directory}/queue`,
    `-remoteWrite.url=${rawUrl}/api/v1/write`,
    `-remoteWrite.url=${url}/api/v1/write`,
  ];
  const program = new ChildProgram(vmagent, flags, { timeoutMillis });
  await program.errorOutput(/started vmagent/);
  return program;
};

async function fileOf(directory: string, name: string, content: object): Promise<string> {
  await writeFile(join(directory, name), JSON.stringify(content));
  return join(directory, name);
}

/**
 * Lets the pods export to a collector. Prometheus 2 takes no OTLP, so it gets what the collector
 * accepts from here.
 */
async function exportTo({ address, rawUrl }: Place): Promise<void> {
  for (const { job, instance } of pods) {
    const atMillis = Date.now();
    const requests_total = requestsNow();
    const point = { seconds: atMillis / 1_000, value: requests_total, startSeconds };
    const { bytes: body } = exportOf(
      { "service.name": job, "service.instance.id": instance },
      point,
    );
    const request = { method: "POST", headers: { "content-type": "application/json" }, body };
    await (await fetch(`http://${address}/v1/metrics`, request)).text();
    const samples = Object.entries({ requests_total, connections: 50 }).map(
      ([__name__, value]) => ({ labels: { __name__, job, instance }, atMillis, value }),
    );
    await remoteWrite(rawUrl, encodeSamples(samples));
  }
}

/** Serves the pods' metrics, and returns the configuration that scrapes them. */
async function servePods(t: TestContext, port: number): Promise<object> {
  const server = createServer((_, response) =>
    response
      .setHeader("content-type", "text/plain")
      .end(
        `# TYPE requests_total counter\nrequests_total ${requestsNow()}\n` +
          "# TYPE connections gauge\nconnections 50\n",
      ),
  ).listen(port, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const static_configs = pods.map((labels) => ({ targets: [`127.0.0.1:${port}`], labels }));
  return {
    scrape_configs: [{ job_name: "pods", scrape_interval: `${intervalMillis}ms`, static_configs }],
  };
}

/** How fast the shop's total and its companions have grown together since a time. */
async function meanRateOf(receiver: Prometheus, fromMillis: number): Promise<number> {
  const all = [...(await receiver.samples('requests_total{job="shop"}')).values()];
  const times = all.flatMap((samples) => [...samples.keys()]).filter((at) => at >= fromMillis);
  let increase = 0;
  for (const samples of all) {
    const values = [...samples].filter(([at]) => at >= fromMillis).map(([, value]) => value);
    for (const [at, value] of values.entries())
      increase += Math.max(0, value - (values[at - 1] ?? value));
  }
  return (1_000 * increase) / (Math.max(...times) - Math.min(...times));
}

async function play(t: TestContext, start: Start): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-senders-"));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const [podsPort = 0, port] = await freePorts(2);
  const scrapes = await servePods(t, podsPort);
  await using raw = await Prometheus.start();
  await using receiver = await Prometheus.start();
  const flags = ["--originals=send", `--remote-write-url=${receiver.url}/api/v1/write`];
  await using aggregator = await AggregatorProgram.start({ rules, flags });
  await using network = await TcpProxy.start(Number(new URL(aggregator.url).port));
  const place = {
    directory,
    address: `127.0.0.1:${port}`,
    url: `http://${network.endpoint}`,
    rawUrl: raw.url,
    scrapes,
  };
  // What the pods export while the collector restarts is lost.
  const exports =
    start === startCollector
      ? setInterval(() => void exportTo(place).catch(() => undefined), intervalMillis)
      : undefined;
  t.after(() => clearInterval(exports));
  const reach = (millis: number) =>
    until(timeoutMillis, "the results and the pass-through samples", async () => {
      await pause(1_000);
      const all = [...(await receiver.samples("connections")).values()];
      return all.filter((each) => Math.max(...each.keys()) > millis).length === 3 || undefined;
    });
  const records = queries.map((expr, at) => ({ record: `query_${at}`, expr }));
  const expressions = await fileOf(directory, "queries.yaml", {
    groups: [{ name: "all", rules: records }],
  });

  await using first = await start(place, "first");
  await reach(Date.now() + 15_000);
  const fromMillis = Date.now();
  const verifyAfter = async (event: string): Promise<void> => {
    const toMillis = Date.now() + 90_000;
    await reach(toMillis);
    const words = [
      ...[quoratectl, "rules", "verify", `--raw=${raw.url}`, `--aggregated=${receiver.url}`],
      ...[`--expressions=${expressions}`, `--from=${fromMillis}`, `--to=${toMillis}`],
      ...["--delay=15s", "--scrape-interval=5s", `--tolerance=${tolerance}`],
    ];
    const { code, stdout, stderr } = await ChildProgram.run(process.execPath, words, {
      timeoutMillis,
    });
    const totals = [...(await receiver.samples('requests_total{job="shop"}'))].map(
      ([series, samples]) =>
        `${series}: ${[...samples].map(([at, value]) => `${Math.round(value)}@${(at - fromMillis) / 1_000}`).join(" ")}`,
    );
    await t.test(`verify passes after ${event}`, () =>
      assert.ok(
        code === 0 && stdout.includes("2 in agreement"),
        stdout + stderr + totals.join("\n"),
      ),
    );
  };
  await pause(80_000);
  first.signal("SIGTERM");
  await first.end();
  await pause(intervalMillis);
  await using _second = await start(place, "second");
  await verifyAfter("a restart");

  const cutMillis = Date.now();
  await network.refuse();
  await pause(outageMillis);
  await network.listen();
  await verifyAfter("an outage");
  const rate = await meanRateOf(receiver, fromMillis);
  assert.ok(Math.abs(rate - 100) <= 2, `the total and its companions grew by ${rate} a second`);
  for (const [series, samples] of await receiver.samples('connections{job="mail"}')) {
    const times = [...samples.keys()]
      .map((at) => at - cutMillis)
      .filter((at) => at > -3 * intervalMillis);
    const afterHoles = times.filter(
      (at, place) => at - (times[place - 1] ?? at) > 1.8 * intervalMillis,
    );
    assert.deepEqual(
      afterHoles,
      [],
      `${series} has lost samples before these milliseconds of the outage`,
    );
  }
}

describe(
  "results agree with the raw data, and a backlog passes through whole",
  { concurrency: 2 },
  () => {
    test(
      "from OpenTelemetry's collector",
      { skip: collector === "" && "OTELCOL_BINARY names no collector" },
      (t) => play(t, startCollector),
    );
    test("from vmagent", { skip: vmagent === "" && "VMAGENT_BINARY names no vmagent" }, (t) =>
      play(t, startVmagent),
    );
  },
);
