/**
 * Metrics by pod become metrics by route, while everything runs: a shop with three pods, a
 * Prometheus that scrapes it, two aggregators, a Prometheus that stores what they send, and a rule
 * that is added, changed and rolled back. At the end, `quoratectl rules verify` runs a dashboard on
 * both servers.
 */
import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect, parseRules, planChanges, RuleStore } from "quorate/client";
import { freePorts, startMembers } from "./members.ts";
import { patienceMillis, Program, runDemo, temporaryDirectory } from "./programs.ts";

const waitMillis = 180_000;
const pods = ["shop-0", "shop-1", "shop-2"];
const author = "examples/metrics.ts";
const panel = "sum(carts_open)";
const cartsRule =
  "rules: [{ match: carts_open, without: [instance, pod], interval: 2s, type: gauge }]";
const began = performance.now();

const directory = temporaryDirectory();
await runDemo(play);

async function play(): Promise<void> {
  say("Starting a store, three pods of a shop, two aggregators and two Prometheus servers.");
  tell("shop -> the Prometheus that scrapes -> a1 and a2 -> the Prometheus that is queried");
  const ports = await freePorts(13);
  const [scraperPort = 0, storagePort = 0] = ports.slice(6);
  const aggregatorUrls = ports.slice(8, 10).map((port) => `http://127.0.0.1:${port}`);
  const podPorts = ports.slice(10);
  const members = await startMembers(directory, ports.slice(0, 6));
  const endpoints = members.map(({ endpoint }) => endpoint);
  const storageUrl = `http://127.0.0.1:${storagePort}`;
  for (const [index, pod] of pods.entries()) {
    const program = Program.example("shop.ts", [pod, String(podPorts[index])], {});
    await program.line(/^serving/);
  }
  await startPrometheus("storage", storagePort, {}, "--web.enable-remote-write-receiver");
  for (const [index, url] of aggregatorUrls.entries())
    startAggregator(`a${index + 1}`, endpoints, url, storageUrl);
  await startPrometheus("scraper", scraperPort, scraperSettings(aggregatorUrls, podPorts));

  await using client = connect({ endpoints, defaultDeadlineMillis: patienceMillis });
  const rules = new RuleStore(client, { propagationDelayMillis: 1_000 });
  await rules.createNamespace("default", { author });
  const change = async (tags: readonly string[], reason: string): Promise<number> => {
    const [document = {}] = parseRules(cartsRule + ruleFor(tags));
    const options = { author, reason };
    return (await rules.change("default", (present) => planChanges(present, document), options))
      .version;
  };

  await show("http_requests_total", pods.length * 2);
  say("Six series pass through, and more with each pod. A rule aggregates them by route.");
  const first = await change(["route"], "dashboards show routes, not pods");
  await show("requests_total:rollup", 2);
  const inForceMillis = Date.now();
  say("Somebody changes the rule: one series for the whole shop.");
  await change([], "one number is enough");
  await show("requests_total:rollup", 1);
  say("It was not. They roll it back.");
  await rules.rollback("default", { version: first }, { author, reason: "routes are missed" });
  await show("requests_total:rollup", 2);
  for (const { version, reason } of await rules.history("default")) tell(`${version}: ${reason}`);
  say(`Another rule has summed carts_open all along. Does the panel ${panel} still say the same?`);
  await verify(`http://127.0.0.1:${scraperPort}`, storageUrl, aggregatorUrls, inForceMillis);
  tell("To do this with your own dashboards, see deploy/manual/first-saving.md.");
  say("Done: the shop, Prometheus and the aggregators have run all the time.");

  /** Waits until the storage has so many series that still get samples, and prints their rates. */
  async function show(metric: string, count: number): Promise<void> {
    // A rate is too low unless samples cover its whole range. So take only series that began
    // before the range, and end the range at the newest sample: results arrive seconds late.
    const series = `{__name__="${metric}"}`;
    const query = `rate(${series}[8s]) and count_over_time(${series}[2s] offset 10s)`;
    const end = performance.now() + waitMillis;
    for (;;) {
      const [newest] = await ask(storageUrl, `max(timestamp(${series}))`);
      const found = newest === undefined ? [] : await ask(storageUrl, query, newest.value);
      if (found.length === count) {
        for (const { labels, value } of found)
          tell(`${metric}${labels} ${value.toFixed(0)} a second`);
        return;
      }
      if (performance.now() > end) throw new Error(`${query} gives ${found.length}, not ${count}`);
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }
}

async function verify(
  raw: string,
  aggregated: string,
  aggregatorUrls: readonly string[],
  from: number,
): Promise<void> {
  const expressions = join(directory, "shop.json");
  const panels = [{ title: "Open carts", targets: [{ expr: panel }] }];
  await writeFile(expressions, JSON.stringify({ title: "Shop", panels }));
  const file = join(directory, "carts.yaml");
  await writeFile(file, cartsRule);
  const path = fileURLToPath(new URL("../dist/bin/quoratectl.js", import.meta.url));
  const flags = { raw, aggregated, file, expressions, from, delay: "3s", "scrape-interval": "1s" };
  const words = [
    "rules",
    "verify",
    ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    // Away from their usual port, aggregators look like stores that may have rules of their own.
    ...aggregatorUrls.map((url) => `--set-aside=${url}/api/v1/write`),
  ];
  tell(`quoratectl ${words.join(" ")}`);
  // On a busy machine, scrapes fail and the sides may really differ. The demo shows either verdict.
  const output = await new Program("verify", [path, ...words], {}).output().catch(String);
  for (const line of output.split("\n")) tell(line);
}

function ruleFor(tags: readonly string[]): string {
  return `
rollupRules:
  - name: requests
    filter: "name:http_requests_total route:*"
    targets:
      - pipeline:
          - rollup: { newName: "requests_total:rollup", tags: [${tags.join(", ")}], aggregation: [Sum] }
        storagePolicies: [2s:2d]
`;
}

function startAggregator(
  id: string,
  endpoints: readonly string[],
  url: string,
  storageUrl: string,
): void {
  const path = fileURLToPath(new URL("../dist/bin/quorate-aggregator.js", import.meta.url));
  const flags = {
    id,
    endpoints: endpoints.join(),
    "listen-url": url,
    "data-dir": join(directory, id),
    "remote-write-url": `${storageUrl}/api/v1/write`,
    originals: "send",
    lateness: "3s",
  };
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  new Program(id, [path, ...words], {});
}

function scraperSettings(aggregatorUrls: readonly string[], podPorts: readonly number[]): object {
  return {
    global: { scrape_interval: "1s" },
    scrape_configs: [
      {
        job_name: "shop",
        static_configs: [{ targets: podPorts.map((each) => `127.0.0.1:${each}`) }],
      },
    ],
    remote_write: aggregatorUrls.map((url) => ({
      url: `${url}/api/v1/write`,
      queue_config: { batch_send_deadline: "1s" },
    })),
  };
}

async function startPrometheus(
  name: string,
  port: number,
  settings: object,
  ...flags: readonly string[]
): Promise<void> {
  const file = join(directory, `${name}.yml`);
  // YAML takes JSON.
  await writeFile(file, JSON.stringify(settings));
  const child = spawn(
    "prometheus",
    [
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(directory, name)}`,
      `--web.listen-address=127.0.0.1:${port}`,
      ...flags,
    ],
    { stdio: "ignore" },
  );
  process.once("exit", () => child.kill("SIGKILL"));
  await new Promise<void>((resolve, reject) => {
    child.once("spawn", resolve);
    child.once("error", () =>
      reject(new Error("Cannot run prometheus: install it, such as by apt install prometheus")),
    );
  });
}

async function ask(
  prometheusUrl: string,
  query: string,
  atSeconds = Date.now() / 1_000,
): Promise<readonly { readonly labels: string; readonly value: number }[]> {
  try {
    const response = await fetch(
      `${prometheusUrl}/api/v1/query?query=${encodeURIComponent(query)}&time=${atSeconds}`,
    );
    const { data } = (await response.json()) as {
      readonly data: {
        readonly result: readonly {
          readonly metric: Readonly<Record<string, string>>;
          readonly value: readonly [number, string];
        }[];
      };
    };
    return data.result.map(({ metric, value: [, value] }) => {
      const { route, pod } = metric;
      const labels = Object.entries({ route, pod }).filter(([, text]) => text !== undefined);
      const text = labels.map(([name, each]) => `${name}="${each}"`).join(",");
      return { labels: text === "" ? "" : `{${text}}`, value: Number(value) };
    });
  } catch {
    // It has not started yet.
    return [];
  }
}

function say(text: string): void {
  const seconds = ((performance.now() - began) / 1_000).toFixed(1).padStart(5);
  console.log(`${seconds} s  ${text}`);
}

function tell(text: string): void {
  console.log(`           ${text}`);
}
