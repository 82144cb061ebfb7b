/**
 * What an operator does to save series: `suggest`, `dry-run`, `apply`.
 *
 * ```text
 * 3 members, 2 aggregators, 120 pods ──scrape──► Prometheus ──► aggregators ──► Prometheus, the receiver
 * ```
 *
 * The Prometheus that scrapes has the raw series, and so says what the receiver would have given
 * without rules.
 */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";
import { connect } from "@quorate/client";
import { parseMetric, parseRules } from "@quorate/rules";
import { findExpressions } from "../../packages/rule-tools/src/expressions/find-expressions.ts";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { type Matrix, Prometheus, type Steps } from "../support/prometheus.ts";

const inRoot = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const waitMillis = 180_000;
const podCount = 120;
/** The longest of the service's expressions. */
const rangeMillis = 24_000;

/** The panels of the service's dashboard. */
const shopPanels: readonly string[] = [
  "sum by (route) (rate(shop_requests_total[$__rate_interval]))",
  "histogram_quantile(0.9, sum by (route, le) (rate(shop_request_duration_seconds_bucket[24s])))",
  "sum(rate(shop_request_duration_seconds_sum[24s])) / sum(rate(shop_request_duration_seconds_count[24s]))",
  "sum by (zone) (shop_connections)",
  "sum by (version) (sum by (instance) (rate(shop_sent_bytes_total[24s])) * on (instance) group_left (version) shop_build_info)",
  "topk(3, shop_memory_bytes)",
  "avg(shop_cache_hit_ratio)",
  'max(shop_pause_seconds{quantile="0.99"})',
];

/** The shop's alerts and recording rules. */
const shopRules: readonly Readonly<Record<string, string>>[] = [
  {
    alert: "ShopErrors",
    expr: 'sum by (zone) (rate(shop_requests_total{code="500"}[24s])) / sum by (zone) (rate(shop_requests_total[24s])) > 0.01',
  },
  { alert: "ShopBacklog", expr: "max by (queue) (shop_queue_length) > 10" },
  { record: "kind:shop_jobs:increase24s", expr: "sum by (kind) (increase(shop_jobs_total[24s]))" },
];

/** What somebody types in again and again. Only the query log knows it. */
const shopQuery = "sum by (pod) (rate(shop_database_queries_total[24s]))";

interface DryRun {
  readonly series: { readonly before: number; readonly after: number };
  readonly vanishing: readonly string[];
  readonly appearing: readonly string[];
}

test("suggested rules halve the series at a receiver as predicted, and every expression keeps its value", async (context) => {
  await using cluster = await ClusterProcesses.start(3);
  await using receiver = await Prometheus.start();
  await using shop = new ChildProgram(process.execPath, [
    fileURLToPath(new URL("./shop-process.ts", import.meta.url)),
  ]);
  const pods = podsAt(Number(await shop.output(/\n/)));
  const [one = "", other = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  await using _first = await startAggregator("a1", one, cluster, receiver);
  await using _second = await startAggregator("a2", other, cluster, receiver);
  await using _writes = keepWriting(cluster);
  const files = await writeFiles(cluster.directory);
  await using scraper = await Prometheus.start(configurationOf(cluster, [one, other], pods, files));
  const rules = (...words: string[]): Promise<string> => quoratectlRules(cluster, words);

  await scraper.evaluate(shopQuery, at(Date.now()));
  await delivered(receiver, Date.now() + 10_000);
  await scraper.evaluate(shopQuery, at(Date.now()));

  // The service's rules are not given: Prometheus has them.
  const source = `--prometheus=${scraper.url}`;
  const known = [files.alerts, files.dashboard, files.shopDashboard, files.queryLog];
  const checked = [...known.map((path) => `--expressions=${path}`), "--scrape-interval=2s"];
  assert.match(await rules("top", source), /^shop_request_duration_seconds_bucket +2880 /m);
  const advice = await rules("suggest", source, ...checked, "--interval=4s");
  await writeFile(files.suggested, advice);
  const suggested = rulesIn(advice);
  assert.match(advice, /Read by shop, ShopBacklog \(loaded by Prometheus\)/);
  assert.match(advice, /shop_memory_bytes, 120 series: in .*shop\.json/);
  assert.match(advice, /shop_retries_total, 600 series: nothing known reads it/);

  const all = [...checked, `--expressions=${files.shopRules}`];
  const traffic = [`--aggregator=http://${one}`, "--for=8s"];
  assert.deepEqual(rulesIn(await rules("suggest", ...traffic, ...all, "--interval=4s")), suggested);

  const file = `--file=${files.suggested}`;
  const dryRun = JSON.parse(
    await rules("dry-run", file, source, ...all, "--exit-code", "--output=json"),
  ) as DryRun;
  const cutoverMillis = Math.ceil(Date.now() / 4_000) * 4_000 + 12_000;
  await rules("apply", file, "--propagation-delay=2s", `--at=${new Date(cutoverMillis).toJSON()}`);

  const firstMillis = cutoverMillis + 8_000 + rangeMillis;
  const steps = { firstMillis, lastMillis: firstMillis + 12_000, stepMillis: 4_000 };
  await delivered(receiver, steps.lastMillis);

  const failed = await scraper.evaluate("min_over_time(up[1m]) == 0", at(steps.lastMillis));
  assert.deepEqual([...failed.keys()], [], "The machine is too busy: scrapes have failed");
  const before = await seriesAt(receiver, cutoverMillis - 4_000);
  const after = await seriesAt(receiver, steps.lastMillis);
  context.diagnostic(
    `${before.size} series became ${after.size}, predicted ${dryRun.series.after}`,
  );
  assert.ok(after.size <= before.size / 2);
  assert.ok(Math.abs(dryRun.series.before - before.size) <= 0.01 * before.size);
  assert.ok(Math.abs(dryRun.series.after - after.size) <= 0.01 * after.size);
  const raw = await seriesAt(scraper, steps.lastMillis);
  const idsOf = (ids: readonly string[]) => new Set(ids.map((id) => parseMetric(id).id));
  const lacking = (one: Set<string>, other: Set<string>) =>
    new Set([...one].filter((id) => !other.has(id)));
  assert.deepEqual(lacking(after, raw), idsOf(dryRun.appearing));
  assert.deepEqual(lacking(raw, after), idsOf(dryRun.vanishing));

  const texts = [shopQuery];
  for (const path of [files.alerts, files.dashboard, files.shopDashboard, files.shopRules])
    texts.push(...findExpressions(path, await readFile(path, "utf8")).map(({ text }) => text));
  const outcomes = [];
  // An alert that does not fire has no value, so what it compares is evaluated as well.
  for (const text of new Set(texts.flatMap((each) => [each, each.replace(/ [<>=]=? [\d.]+$/, "")])))
    outcomes.push(await compare(text, suggested, { scraper, receiver, steps }));
  const withValues = outcomes.filter(({ values }) => values > 0);
  const ofResults = withValues.filter(({ readsResults }) => readsResults);
  const worst = Math.max(...outcomes.map(({ asWritten }) => asWritten));
  context.diagnostic(
    `${outcomes.length} expressions, ${withValues.length} with values, ${ofResults.length} of results; ` +
      `the median difference of a rate as written is at most ${(100 * worst).toFixed(2)} %`,
  );
  assert.ok(withValues.length >= 35 && ofResults.length >= 10);
});

test("rules for a slow job, for unread buckets and under the advised offset keep the values", async () => {
  await using cluster = await ClusterProcesses.start(1);
  await using receiver = await Prometheus.start();
  await using shop = new ChildProgram(process.execPath, [
    fileURLToPath(new URL("./shop-process.ts", import.meta.url)),
  ]);
  const pods = podsAt(Number(await shop.output(/\n/)));
  const address = `127.0.0.1:${(await freePorts(1)).join()}`;
  await using _aggregator = await startAggregator("a1", address, cluster, receiver);
  await using scraper = await Prometheus.start({
    scrape_configs: [
      { job_name: "shop", scrape_interval: "2s", static_configs: pods.slice(0, 12) },
      { job_name: "slow", scrape_interval: "10s", static_configs: pods.slice(12, 24) },
    ],
    remote_write: [remoteWriteTo(address)],
  });
  const arrived = (millis: number): Promise<unknown> =>
    until(waitMillis, "samples at the receiver", async () => {
      await pause(500);
      const query = `count(timestamp(up) > ${millis / 1_000}) == 24`;
      return (await receiver.evaluate(query, at(Date.now()))).size > 0 || undefined;
    });
  const rates = [
    'sum(rate(shop_requests_total{job="shop"}[16s]))',
    "sum by (job) (rate(shop_requests_total[40s]))",
    'sum(rate(shop_request_duration_seconds_bucket{le="0.5"}[40s])) / sum(rate(shop_request_duration_seconds_count[40s]))',
  ];
  const gauge = "sum by (job) (shop_connections offset 10s)";
  const files = await writeFiles(cluster.directory);
  const panels = [...rates, gauge].map((expr) => ({ title: "Shop", targets: [{ expr }] }));
  await writeFile(files.shopDashboard, JSON.stringify({ panels }));
  await arrived(Date.now() + 25_000);

  const advice = await quoratectlRules(cluster, [
    ...["suggest", `--prometheus=${scraper.url}`, `--expressions=${files.shopDashboard}`],
    ...["--scrape-interval=2s", "--interval=20s", "--unread=drop"],
  ]);
  const rules = rulesIn(advice);
  assert.equal(rules.get('shop_requests_total{job="slow"}')?.aggregate.intervalMillis, 10_000);
  assert.equal(rules.get('shop_requests_total{job!~"slow"}')?.aggregate.intervalMillis, 2_000);
  assert.equal(rules.get("shop_connections")?.aggregate.intervalMillis, 20_000);
  await writeFile(files.suggested, advice);
  const cutoverMillis = Math.ceil(Date.now() / 20_000) * 20_000 + 20_000;
  await quoratectlRules(cluster, [
    ...["apply", `--file=${files.suggested}`, "--propagation-delay=2s"],
    `--at=${new Date(cutoverMillis).toJSON()}`,
  ]);
  const firstMillis = cutoverMillis + 60_000;
  const steps = { firstMillis, lastMillis: firstMillis + 40_000, stepMillis: 20_000 };
  await arrived(steps.lastMillis + 10_000);

  const kept = await receiver.evaluate(
    "count by (le) (shop_request_duration_seconds_bucket)",
    steps,
  );
  assert.deepEqual([...kept.keys()].sort(), ['le="+Inf"', 'le="0.5"']);
  const all = async (query: string, raw = query): Promise<readonly number[]> =>
    differences(await receiver.evaluate(query, steps), await scraper.evaluate(raw, steps), query);
  for (const query of rates) {
    const own = await all(query);
    assert.ok((own[own.length >> 1] ?? Number.NaN) <= 0.02, `${query} differs by ${own.join()}`);
  }
  // The last window before the offset ended 20 seconds ago.
  assert.equal((await all(gauge, gauge.replace("10s", "20001ms"))).at(-1), 0);
});

/** The rules of a file, by the names of the metrics that they replace. */
function rulesIn(text: string) {
  const rules = parseRules(text)[0]?.aggregationRules ?? [];
  return new Map(rules.flatMap((rule) => rule.filter.split(" or ").map((name) => [name, rule])));
}

/**
 * What reads no result must be equal. Results have a sample for each window, made of those before
 * its end. So they are compared with the raw series as a subquery samples them at the same
 * instants. The service's traffic is steady, so its rates are also compared as they are written.
 */
async function compare(
  text: string,
  rules: ReturnType<typeof rulesIn>,
  { scraper, receiver, steps }: { scraper: Prometheus; receiver: Prometheus; steps: Steps },
): Promise<{ values: number; readsResults: boolean; asWritten: number }> {
  const query = text.replaceAll("$__rate_interval", "8s");
  const sampled = query.replace(
    /([\w:]+)(\{.*?\})?(?:\[(\w+)\])?/g,
    (whole, name: string, matchers: string = "", range: string | undefined) => {
      const millis = rules.get(name)?.aggregate.intervalMillis;
      if (millis === undefined) return whole;
      const earlier = `${name}${matchers} offset 1ms`;
      return range === undefined ? earlier : `(${earlier})[${range}:${millis}ms]`;
    },
  );
  const actual = await receiver.evaluate(query, steps);
  const worst = differences(actual, await scraper.evaluate(sampled, steps), query).at(-1) ?? 0;
  assert.ok(worst <= 1e-9, `${query} differs by ${worst}`);
  const outcome = { values: actual.size, readsResults: sampled !== query, asWritten: 0 };
  if (!query.includes("shop_")) return outcome;
  assert.ok(actual.size > 0, `${query} has no value`);
  if (!query.includes("[")) return outcome;
  const all = differences(actual, await scraper.evaluate(query, steps), query);
  // Not the greatest: a scrape that is delayed past the end of a window counts in the next one.
  const median = all[all.length >> 1] ?? Number.NaN;
  assert.ok(median <= 0.02, `${query} differs by ${median} as it is written`);
  return { ...outcome, asWritten: median };
}

/** Relative, the greatest last. Both must have the same series at the same times. */
function differences(actual: Matrix, expected: Matrix, query: string): readonly number[] {
  const shapeOf = (matrix: Matrix) =>
    new Map([...matrix].map(([labels, values]) => [labels, [...values.keys()]]));
  assert.deepEqual(shapeOf(actual), shapeOf(expected), `${query} has other series or times`);
  const all = [...expected].flatMap(([labels, values]) =>
    [...values].map(([millis, value]) => {
      const got = actual.get(labels)?.get(millis) ?? Number.NaN;
      const difference = Object.is(got, value) ? 0 : Math.abs(got / value - 1);
      return Number.isNaN(difference) ? Infinity : difference;
    }),
  );
  return all.sort((one, other) => one - other);
}

function at(millis: number): Steps {
  return { firstMillis: millis, lastMillis: millis, stepMillis: 1_000 };
}

/** The ids of those that are live. */
async function seriesAt(prometheus: Prometheus, millis: number): Promise<Set<string>> {
  const all = await prometheus.evaluate('{__name__=~".+"}', at(millis));
  return new Set([...all.keys()].map((labels) => parseMetric(`{${labels}}`).id));
}

/** Waits until every target, and every result of the service, has later samples at the receiver. */
async function delivered(receiver: Prometheus, millis: number): Promise<void> {
  const isLater = (name: string): string => `timestamp(${name}) > ${millis / 1_000 + 4}`;
  const isUp = `${isLater("up")} and up == 1`;
  const query =
    `count(${isUp}) == ${podCount + 5} ` +
    `and count(${isLater("shop_connections")}) == count(shop_connections)`;
  await until(waitMillis, "samples at the receiver", async () => {
    await pause(500);
    return (await receiver.evaluate(query, at(Date.now()))).size > 0 || undefined;
  }).catch(async (cause: unknown) => {
    const behind = `time() - timestamp(shop_connections) unless ${isLater("shop_connections")}`;
    const lacking = await receiver.evaluate(`(up unless (${isUp})) or (${behind})`, at(Date.now()));
    const list = inspect(lacking, { maxArrayLength: 20 });
    throw new Error(`These series are down or behind: ${list}`, { cause });
  });
}

async function quoratectlRules(
  cluster: ClusterProcesses,
  words: readonly string[],
): Promise<string> {
  const program = [inRoot("node_modules/.bin/quoratectl"), "rules", ...words];
  const flags = [`--endpoints=${cluster.endpoints.join()}`, "--command-timeout=1m"];
  const { code, stdout, stderr } = await ChildProgram.run(
    process.execPath,
    [...program, ...flags],
    {
      timeoutMillis: waitMillis,
    },
  );
  assert.equal(code, 0, stderr + stdout.slice(-5_000));
  return stdout;
}

async function startAggregator(
  id: string,
  address: string,
  { endpoints, directory }: ClusterProcesses,
  receiver: Prometheus,
): Promise<ChildProgram> {
  const words = [
    inRoot("node_modules/.bin/quorate-aggregator"),
    `--id=${id}`,
    `--endpoints=${endpoints.join()}`,
    `--listen-url=http://${address}`,
    `--data-dir=${join(directory, id)}`,
    `--remote-write-url=${receiver.url}/api/v1/write`,
    "--originals=send",
    "--lateness=4s",
  ];
  const program = new ChildProgram(process.execPath, words, { timeoutMillis: waitMillis });
  await program.errorOutput(/"serving"/);
  return program;
}

/** Keeps writing, so that the histograms of all members have something in them. */
function keepWriting({ endpoints }: ClusterProcesses): AsyncDisposable {
  const stopped = new AbortController();
  const writers = endpoints.map(async (endpoint) => {
    await using client = connect({ endpoints: [endpoint] });
    for (; !stopped.signal.aborted; await pause(200)) await client.put(endpoint, "");
  });
  return {
    async [Symbol.asyncDispose]() {
      stopped.abort();
      await Promise.all(writers);
    },
  };
}

async function writeFiles(directory: string) {
  const files = {
    alerts: inRoot("deploy/alerts.yaml"),
    dashboard: inRoot("deploy/dashboard.json"),
    shopDashboard: join(directory, "shop.json"),
    shopRules: join(directory, "shop.yaml"),
    queryLog: join(directory, "query.log"),
    suggested: join(directory, "suggested.yaml"),
  };
  const panels = shopPanels.map((expr, index) => ({ title: `Shop ${index}`, targets: [{ expr }] }));
  await writeFile(files.shopDashboard, JSON.stringify({ panels }));
  await writeFile(
    files.shopRules,
    JSON.stringify({ groups: [{ name: "shop", rules: shopRules }] }),
  );
  return files;
}

function podsAt(port: number): readonly object[] {
  return Array.from({ length: podCount }, (_, pod) => ({
    targets: [`127.0.0.1:${port}`],
    labels: {
      __metrics_path__: `/${pod}`,
      instance: `pod-${pod}:8080`,
      pod: `shop-${pod}`,
      node: `node-${pod % 7}`,
      zone: `zone-${pod % 2}`,
    },
  }));
}

function configurationOf(
  { endpoints }: ClusterProcesses,
  aggregators: readonly string[],
  pods: readonly object[],
  files: Awaited<ReturnType<typeof writeFiles>>,
): object {
  return {
    global: { scrape_interval: "2s", evaluation_interval: "4s", query_log_file: files.queryLog },
    rule_files: [files.alerts, files.shopRules],
    scrape_configs: [
      { job_name: "quorate", static_configs: [{ targets: endpoints }] },
      { job_name: "quorate-aggregator", static_configs: [{ targets: aggregators }] },
      { job_name: "shop", static_configs: pods },
    ],
    remote_write: aggregators.map(remoteWriteTo),
  };
}

function remoteWriteTo(address: string): object {
  return {
    url: `http://${address}/api/v1/write`,
    queue_config: { batch_send_deadline: "200ms", max_samples_per_send: 2_000, capacity: 20_000 },
    metadata_config: { send_interval: "2s" },
  };
}
