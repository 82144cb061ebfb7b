/**
 * A small shop that fills the console: services with checks, settings, a lock, and metrics with a
 * dashboard and rules.
 */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import {
  type Client,
  Election,
  Mutex,
  openSession,
  parseRules,
  planChanges,
  RuleStore,
} from "quorate/client";
import { freePorts } from "./members.ts";
import { Program } from "./programs.ts";

/** How many instances each service has, and their tags. */
const services = {
  storefront: [6, "web", "v4.2"],
  catalog: [4, "grpc", "v1.18"],
  payments: [3, "grpc", "pci"],
  search: [3, "http"],
  postgres: [2, "primary-eu"],
  redis: [2, "cache"],
} as const;

const settings = {
  "/config/storefront/features": '{"newCheckout":true,"recommendations":{"share":0.25}}',
  "/config/storefront/banner": "Free shipping until Sunday",
  "/config/payments/limits": '{"perOrder":5000,"perDay":20000,"currencies":["EUR","USD"]}',
  "/config/search/synonyms": "sneaker, trainer\njumper, sweater\n",
};

const rules = `rules:
  # Dashboards show routes, not pods.
  - name: requests by route
    match: http_requests_total
    without: [pod]
    interval: 10s
    type: counter
    dropInputs: true

  - name: queues by service
    match: queue_length
    by: [service]
    interval: 10s
    type: gauge
    dropInputs: true
`;

/**
 * What the shop's people look at. Nobody needs the pods of the cache, so the console suggests a
 * rule for it.
 */
const dashboard = {
  title: "Shop",
  panels: Object.entries({
    Requests: "sum by (service, route) (rate(http_requests_total[5m]))",
    "Cache hits": "sum by (service, result) (rate(cache_lookups_total[5m]))",
    Queues: "sum by (service) (queue_length)",
    Pods: "up",
  }).map(([title, expr]) => ({ title, targets: [{ expr }] })),
};

/** Starts all of it. It lives as long as this process, or until the result is called. */
export async function startShop(client: Client, directory: string): Promise<() => Promise<void>> {
  const ports = await freePorts(5);
  const [agent, dns, receiver, ...aggregators] = ports.map((port) => `127.0.0.1:${port}`);
  const start = (name: string, ...flags: readonly string[]): Program => {
    const path = new URL(`../dist/bin/quorate-${name}.js`, import.meta.url);
    const store = `--endpoints=${client.endpoints.join(",")}`;
    return new Program(name, [fileURLToPath(path), store, ...flags], {});
  };
  await storeRules(client);
  // It stands in for the store that dashboards read, and discards what it gets.
  const sink = createServer((request, response) =>
    request.resume().on("end", () => response.writeHead(204).end()),
  );
  await once(sink.listen(ports[2], "127.0.0.1").unref(), "listening");
  const file = join(directory, "shop.json");
  await writeFile(file, JSON.stringify(dashboard));
  const ctl = fileURLToPath(new URL("../dist/bin/quoratectl.js", import.meta.url));
  const refresh = [
    "rules",
    "readers",
    "refresh",
    `--expressions=${file}`,
    `--endpoints=${client.endpoints.join(",")}`,
  ];
  await new Program("quoratectl", [ctl, ...refresh], {}).output();
  const programs = [
    start(
      "agent",
      "--node=shop-1",
      "--advertise-address=127.0.0.1",
      `--http-address=${agent}`,
      `--dns-address=${dns}`,
    ),
    ...aggregators.map((address, index) =>
      start(
        "aggregator",
        ...[`--id=aggregator-${index + 1}`, `--listen-url=http://${address}`, "--originals=send"],
        ...[
          `--remote-write-url=http://${receiver}/api/v1/write`,
          `--data-dir=${join(directory, `aggregator-${index + 1}`)}`,
        ],
      ),
    ),
  ];
  for (const [key, value] of Object.entries(settings)) await client.put(key, value);
  await client.put(
    "/config/storefront/features",
    '{"newCheckout":true,"recommendations":{"share":0.5}}',
  );
  await contend(client);
  await Promise.all(programs.map((program) => program.line(/"msg":"(Ready|[Ss]erving.*)"/)));
  await register(`http://${agent}/v1/agent`);
  const stop = new AbortController();
  void keepSending(aggregators, stop.signal).catch(() => undefined);
  return async () => {
    stop.abort();
    await Promise.all(programs.map((program) => program.kill()));
  };
}

async function storeRules(client: Client): Promise<void> {
  const store = new RuleStore(client, { propagationDelayMillis: 1_000 });
  const options = { author: "demo", reason: "too many pods", document: rules };
  const [document = {}] = parseRules(rules);
  await store.createNamespace("default", { author: "demo" });
  await store.change("default", (present) => planChanges(present, document), options);
}

/** The first of each two gets it; the second waits for good. */
async function contend(client: Client): Promise<void> {
  for (const host of ["scheduler-1", "scheduler-2"]) {
    const session = await openSession(client, { ttlSeconds: 15 });
    const waits = [
      new Election(client, "/leaders/scheduler").campaign(session, host),
      new Mutex("/locks/invoices").lock(session),
    ];
    const settled = Promise.allSettled(waits);
    if (host === "scheduler-1") await settled;
  }
}

/**
 * One server stands in for all instances. One of them fails, and one is slow every other half
 * minute.
 */
async function register(agent: string): Promise<void> {
  const server = createServer(({ url }, response) => {
    const isSlow = url === "/search-2" && Date.now() % 60_000 < 30_000;
    if (url === "/payments-3")
      response.writeHead(503).end("cannot reach the bank: connection timed out");
    else response.writeHead(isSlow ? 429 : 200).end(isSlow ? "the index is being rebuilt" : "ok");
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, "127.0.0.1").unref(), "listening");
  const put = async (path: string, body?: object): Promise<void> => {
    const response = await fetch(agent + path, {
      method: "PUT",
      body: JSON.stringify(body) ?? null,
    });
    if (!response.ok) throw new Error(`Cannot register: ${await response.text()}`);
  };
  for (const [number, [Name, [count, ...Tags]]] of Object.entries(services).entries()) {
    for (let index = 1; index <= count; index++) {
      const ID = `${Name}-${index}`;
      const Check = { Name: "health", HTTP: `http://127.0.0.1:${port}/${ID}`, Interval: "3s" };
      await put("/service/register", {
        ID,
        Name,
        Tags,
        Address: `10.0.${number}.${index}`,
        Port: 8080,
        Check,
      });
    }
  }
  await put("/service/maintenance/redis-2?enable=true&reason=moving+to+a+larger+host");
}

/**
 * As Prometheus would, it sends each aggregator all samples, and the next ones only after the
 * responses.
 */
async function keepSending(aggregators: readonly string[], signal: AbortSignal): Promise<void> {
  const headers = { "content-type": "application/json" };
  for (;;) {
    const body = JSON.stringify({
      resourceMetrics: [{ scopeMetrics: [{ metrics: metricsNow() }] }],
    });
    const sent = aggregators.map(async (address) => {
      const response = await fetch(`http://${address}/v1/metrics`, {
        method: "POST",
        headers,
        body,
        signal,
      });
      await response.text();
    });
    await Promise.all([Promise.allSettled(sent), sleep(5_000, undefined, { signal })]);
  }
}

/** The shop's metrics in OTLP's JSON, which also says which of them are counters. */
function metricsNow(): readonly object[] {
  const timeUnixNano = `${Date.now()}000000`;
  const pods = Object.entries(services).flatMap(([service, [count]]) =>
    Array.from({ length: count }, (_, index) => ({ service, pod: `${service}-${index + 1}` })),
  );
  const pointsOf = (asDouble: number, variants: readonly object[] = [{}]): object => ({
    dataPoints: pods
      .flatMap((pod) => variants.map((labels) => Object.entries({ ...pod, ...labels })))
      .map((labels) => labels.map(([key, stringValue]) => ({ key, value: { stringValue } })))
      .map((attributes) => ({ attributes, timeUnixNano, asDouble })),
  });
  const counter = (name: string, variants: readonly object[]): object => ({
    name,
    sum: {
      ...pointsOf(Math.floor(20 * process.uptime()), variants),
      isMonotonic: true,
      aggregationTemporality: 2,
    },
  });
  return [
    counter(
      "http_requests_total",
      ["/", "/cart", "/orders", "/search"].map((route) => ({ route })),
    ),
    counter("cache_lookups_total", [{ result: "hit" }, { result: "miss" }]),
    { name: "queue_length", gauge: pointsOf(1) },
    { name: "up", gauge: pointsOf(1) },
  ];
}
