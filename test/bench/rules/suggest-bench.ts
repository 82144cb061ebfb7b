/** Time and memory of `quoratectl rules suggest` and `rules top`, as a user runs them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createWriteStream } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { fileURLToPath } from "node:url";
import { ChildProgram } from "../../support/child-program.ts";
import { Prometheus, remoteWrite } from "../../support/prometheus.ts";
import { startStore } from "../../support/store.ts";
import { encodeSamples, type Labels } from "../../support/traffic/write-request.ts";
import { startLargePrometheus } from "./large-prometheus.ts";

const quoratectl = fileURLToPath(new URL("../../../node_modules/.bin/quoratectl", import.meta.url));
const reportPeak =
  'data:text/javascript,process.on("exit", () => { const used = process.resourceUsage(); ' +
  'console.error("\\npeak", used.maxRSS, used.userCPUTime + used.systemCPUTime); })';
export const seriesPerPod = 500;
const serviceCount = 40;
const ownMetricCount = 50;
const bounds = ["0.005", "0.01", "0.05", "0.1", "0.5", "1", "5", "+Inf"];

/**
 * Measures one row after the other and yields its line. The last one needs `prometheus` in the
 * path.
 */
export async function* measureSuggest(count: number): AsyncGenerator<string> {
  const podCount = Math.ceil(count / seriesPerPod);
  const total = podCount * seriesPerPod;
  const directory = await mkdtemp(join(tmpdir(), "quorate-suggest-"));
  const series = join(directory, "series.txt");
  const alerts = join(directory, "alerts.yaml");
  const suggest = ["suggest", "--ignore-stored", `--expressions=${alerts}`];
  try {
    const rules = expressions().map((expr, index) => ({ alert: `Alert${index}`, expr }));
    await writeFile(alerts, JSON.stringify({ groups: [{ name: "bench", rules }] }));
    await pipeline(pages(podCount), createWriteStream(series));
    yield `quoratectl rules, ${total} series, ${rules.length} expressions`;
    yield await row("suggest, from a file", total, [...suggest, `--series=${series}`]);
    yield await row("top, from a file", total, ["top", `--series=${series}`]);
    if (spawnSync("prometheus", ["--version"]).status !== 0) return;
    await using prometheus = await Prometheus.start();
    for (let pod = 0; pod < podCount; pod++) {
      const samples = seriesOf(pod).map((labels) => ({ labels, atMillis: Date.now(), value: 1 }));
      assert.equal((await remoteWrite(prometheus.url, encodeSamples(samples))).status, 204);
    }
    yield await row("suggest, from Prometheus", total, [
      ...suggest,
      `--prometheus=${prometheus.url}`,
    ]);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/**
 * Measures the commands on about `count` series of a stand-in for Prometheus, and yields their
 * lines.
 */
export async function* measureLargeAdvice(count: number): AsyncGenerator<string> {
  const targets = Array.from({ length: count / seriesPerPod }, (_, pod) => targetOf(pod));
  using prometheus = await startLargePrometheus(count, targets);
  const { url, names, seriesCount } = prometheus;
  const directory = await mkdtemp(join(tmpdir(), "quorate-suggest-"));
  const alerts = join(directory, "alerts.yaml");
  try {
    const rules = names
      .filter((_, index) => index % 3 !== 2)
      .map((name, index) => ({
        alert: `Alert${index}`,
        expr: `sum by (${index % 5 === 4 ? "pod" : "status"}) (rate(${name}[5m])) > 1`,
      }));
    await writeFile(alerts, JSON.stringify({ groups: [{ name: "bench", rules }] }));
    const source = `--prometheus=${url}`;
    const suggest = [
      "suggest",
      "--ignore-stored",
      `--expressions=${alerts}`,
      "--rule-query-offset=35s",
      source,
    ];
    yield `quoratectl rules, ${seriesCount} series of a stand-in, ${rules.length} expressions`;
    yield await row("suggest", seriesCount, suggest);
    yield await row("top", seriesCount, ["top", source]);
    const file = join(directory, "rules.yaml");
    const totals = names
      .slice(0, 300)
      .map((name) => ({ name, match: name, by: ["job", "status"], interval: "1m" }));
    await writeFile(file, JSON.stringify({ rules: totals }));
    await using store = await startStore("quorate");
    yield await row("dry-run, 300 rules", seriesCount, [
      "dry-run",
      `--file=${file}`,
      `--endpoints=${store.endpoints.join()}`,
      source,
    ]);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function row(title: string, total: number, words: readonly string[]): Promise<string> {
  const begin = performance.now();
  const all = [`--import=${reportPeak}`, quoratectl, "rules", ...words];
  await using program = new ChildProgram(process.execPath, all, { timeoutMillis: 600_000 });
  let heardMillis = begin;
  let silenceMillis = 0;
  let heard = "";
  while (!heard.includes("\npeak ")) {
    heard = await program.errorOutput(new RegExp(`^[^]{${heard.length + 1}}`));
    silenceMillis = Math.max(silenceMillis, performance.now() - heardMillis);
    heardMillis = performance.now();
  }
  const { code, stdout, stderr } = await program.end();
  const seconds = (performance.now() - begin) / 1_000;
  assert.ok(code === 0 && stdout.includes(`${total} series`), stderr);
  const [, kibibytes, micros] = (/\npeak (\d+) (\d+)/.exec(stderr) ?? []).map(Number);
  const cell = (value: number, unit: string): string => `${value.toFixed(1).padStart(7)} ${unit}`;
  return [
    `  ${title.padEnd(26)}${cell(seconds, "s")}`,
    cell(Number(micros) / 1e6, "s of processor"),
    cell(Number(kibibytes) / 1_024, "MiB at most"),
    cell(silenceMillis / 1_000, "s without a line of progress"),
  ].join(",");
}

/** The series of so many pods, as `/metrics` shows them. */
export function* pages(podCount: number): Generator<string> {
  const lineOf = ({ __name__: name, ...labels }: Labels): string => {
    const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
    return `${name}{${pairs.join()}} 1\n`;
  };
  yield "# TYPE http_requests_total counter\n# TYPE http_request_duration_seconds histogram\n";
  for (let service = 0; service < serviceCount; service++)
    for (const name of ownNames(service))
      yield `# TYPE ${name} ${name.endsWith("_total") ? "counter" : "gauge"}\n`;
  for (let pod = 0; pod < podCount; pod++) yield seriesOf(pod).map(lineOf).join("");
}

/** Counters and gauges in turn. */
function ownNames(service: number): readonly string[] {
  return Array.from(
    { length: ownMetricCount },
    (_, index) => `service_${service}_work_${index}_${index % 2 === 0 ? "total" : "bytes"}`,
  );
}

/** Each service reads the shared metrics and most of its own, some of them pod by pod. */
export function expressions(): readonly string[] {
  return Array.from({ length: serviceCount }, (_, service) => {
    const job = `{job="shop/service-${service}"}`;
    const own = ownNames(service)
      .slice(0, 40)
      .map((name, index) => {
        const value = name.endsWith("_total") ? `rate(${name}[5m])` : name;
        return index % 5 === 0 ? `${value} > 1` : `sum by (kind) (${value}) > 1`;
      });
    return [
      `sum by (code) (rate(http_requests_total${job}[5m])) > 1`,
      `histogram_quantile(0.99, sum by (route, le) (rate(http_request_duration_seconds_bucket${job}[5m]))) > 1`,
      ...own,
    ];
  }).flat();
}

/**
 * Two fifths are of a histogram and one of a counter that all services have; the others are the
 * service's own.
 */
function seriesOf(pod: number): readonly Labels[] {
  const target = targetOf(pod);
  const routes = Array.from({ length: 20 }, (_, index) => `/api/v1/resource-${index}/:id`);
  const duration = "http_request_duration_seconds";
  return [
    ...routes.flatMap((route) => [
      ...bounds.map((le) => ({ __name__: `${duration}_bucket`, le, route })),
      { __name__: `${duration}_sum`, route },
      { __name__: `${duration}_count`, route },
      ...["200", "204", "404", "500", "503"].map((code) => ({
        __name__: "http_requests_total",
        code,
        method: code === "204" ? "POST" : "GET",
        route,
      })),
    ]),
    ...ownNames(pod % serviceCount).flatMap((name) =>
      ["read", "write", "scan", "delete"].map((kind) => ({ __name__: name, kind })),
    ),
  ].map((own) => ({ ...own, ...target }));
}

function targetOf(pod: number): Labels {
  const service = `service-${pod % serviceCount}`;
  return {
    cluster: "production-eu-west-1",
    container: service,
    instance: `10.42.${pod >> 8}.${pod & 255}:8080`,
    job: `shop/${service}`,
    namespace: `team-${pod % 8}`,
    node: `ip-10-0-${pod % 97}-17.eu-west-1.compute.internal`,
    pod: `${service}-7d9f8b6c5d-${pod.toString(36).padStart(5, "x")}`,
    version: `1.${pod % 3}.0`,
  };
}
