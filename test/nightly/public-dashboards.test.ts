/**
 * What `quoratectl rules suggest` saves in a cluster of 200 pods whose readers are public
 * dashboards and alerts. Those belong to others, so `PUBLIC_METRICS` names a folder with them:
 *
 * - `expressions/`: Node Exporter Full, kube-prometheus' dashboards and PrometheusRules, Istio's
 *   dashboards.
 * - `pages/`: see `kubernetes-fleet.ts`.
 *
 * `PUBLIC_MIXINS` names the folder `assets` of github.com/monitoring-mixins/website, which has the
 * dashboards and rules of many authors.
 *
 * Then Prometheus judges the rules on a small part of that cluster. One server has the raw series,
 * another what the aggregator makes of them, and `quoratectl rules verify` runs every expression on
 * both.
 *
 * The first test passes only with the Prometheus 3 that `PROMETHEUS3_BINARY` names. A range of
 * Prometheus 2 includes its start, and results lie exactly there. So a `rate()` over 1m averages
 * 60 s of results but 45 s of raw samples, which differ by up to 7 % with this traffic.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { checkRules, readExpressions, type VerifiedQuery } from "@quorate/operations";
import { analyzeExpression, type PlacedExpression } from "@quorate/rule-tools";
import { type AggregationDefinition, parseMetric, parseRules } from "@quorate/rules";
import { Harness } from "../../packages/aggregator/test/aggregate/harness.ts";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { Prometheus, prometheusBinaries, remoteWrite } from "../support/prometheus.ts";
import { encodeSamples, type Labels, type Sample } from "../support/traffic/write-request.ts";
import { type Fleet, fleetOf, fleetReadBy, type FleetSeries } from "./kubernetes-fleet.ts";

const folder = process.env["PUBLIC_METRICS"] ?? "";
const skip = folder === "" && "PUBLIC_METRICS names no folder";
const mixins = process.env["PUBLIC_MIXINS"] ?? "";
const scratch = mkdtempSync(join(tmpdir(), "quorate-public-"));
after(() => rmSync(scratch, { recursive: true }));

const scrapeMillis = 15_000;
const scrapeCount = 48;

/**
 * MetricsQL would need another server. Prometheus runs this, but it is nested too deeply for our
 * parser.
 */
const unparsable = (query: string): string => `${"(".repeat(600)}${query}${")".repeat(600)}`;
const hiddenReaders = ["max(mails_waiting)", 'sum(rate(mails_total{pod=~"$pod"}[5m]))'];
/** Rules that harm a public reader, or one of `hiddenReaders`. */
const harmful = Object.entries({
  "a lost label of a legend": { match: "node_load1", type: "gauge", without: ["instance", "pod"] },
  "a dropped metric": { match: "node_memory_MemAvailable_bytes", outputs: [] },
  "a renamed metric": {
    match: "etcd_mvcc_db_total_size_in_bytes",
    type: "gauge",
    without: [],
    record: "db_bytes",
    dropInputs: true,
  },
  "a lost label of a matcher": { match: "node_cpu_seconds_total", without: ["mode"] },
  "a maximum for a sum": {
    match: "kubelet_running_pods",
    without: ["instance", "pod"],
    outputs: ["max"],
  },
  "an interval as long as the range": {
    match: "coredns_dns_requests_total",
    without: [],
    interval: "5m",
  },
  "a dropped bucket": {
    match: 'etcd_disk_wal_fsync_duration_seconds_bucket{le="10"}',
    outputs: [],
  },
  "a dropped part of a sum": { match: 'grpc_server_started_total{pod=~"p[0-2]"}', outputs: [] },
  "a sum for a maximum, unparsed": {
    match: "mails_waiting",
    type: "gauge",
    without: ["instance", "pod"],
  },
  "a lost label of a variable, unparsed": { match: "mails_total", without: ["instance", "pod"] },
}).map(([name, rule]) => ({ name, interval: "1m", ...rule }));

interface Advice {
  readonly series: number;
  readonly seriesAfter: number;
  readonly expressions: number;
  readonly suggestions: readonly {
    readonly names: readonly string[];
    readonly series: number;
    readonly seriesAfter: number;
    readonly changes?: readonly string[];
    readonly rule: { readonly interval?: string };
  }[];
}

test(
  "suggest saves two thirds of the series, and expressions keep their values",
  { skip },
  async (context) => {
    const fleet = fleetOf(join(folder, "pages"), { services: 20, podsPerService: 10, nodes: 10 });
    const advice = await suggest(fleet);
    report(context, fleet, advice);
    const aggregating = advice.suggestions.filter(({ seriesAfter }) => seriesAfter > 0);
    const saved = aggregating.reduce((sum, each) => sum + each.series - each.seriesAfter, 0);
    assert.ok(saved >= advice.series / 3, "without dropping anything");
    assert.ok(advice.seriesAfter <= advice.series / 3, "with the drops");

    const { expressions } = await readExpressions([join(folder, "expressions")]);
    const part = fleetOf(join(folder, "pages"), { services: 3, podsPerService: 3, nodes: 2 });
    await assertAgreement(context, part, advice, expressions, [join(folder, "expressions")]);
  },
);

test(
  "suggested rules conflict with no expression, and mends end all conflicts",
  { skip },
  async () => {
    const fleet = fleetOf(join(folder, "pages"), { services: 5, podsPerService: 10, nodes: 3 });
    const text = JSON.stringify({
      rules: (await suggest(fleet)).suggestions.map(({ rule }) => rule),
    });
    const { expressions } = await readExpressions([join(folder, "expressions")]);
    const find = (aggregationRules: readonly AggregationDefinition[]) =>
      checkRules(new Map([["default", { aggregationRules }]]), expressions).conflicts;
    const suggested = parseRules(text)[0]?.aggregationRules ?? [];
    assert.ok(suggested.length >= 50);
    assert.deepEqual(find(suggested), []);
    for (const harm of ["without: [instance, pod]", "by: [job, le]", "outputs: []"]) {
      const match = '{__name__=~"(istio|node|container)_.+"}';
      const rules =
        parseRules(`rules: [{ match: '${match}', ${harm} }]`)[0]?.aggregationRules ?? [];
      const [conflict] = find(rules);
      assert.ok(conflict?.mend.rule, harm);
      assert.deepEqual(find([conflict.mend.rule]), [], harm);
    }
  },
);

test(
  "hundreds of dashboards and an untidy log cost other metrics nothing, and change only as suggest says",
  { skip: mixins === "" && "PUBLIC_MIXINS names no folder" },
  async (context) => {
    const own = ["sum by (job) (rate(orders_total[5m]))", 'sum(carts_open{job="shop"})'];
    const untidy = [
      '{job="mail"}',
      'count by (__name__) ({__name__!=""})',
      "sum(rate(ordres_total[5m])",
    ];
    const once = ["sum by (pod) (carts_open)", "sum(carts_open"];
    const tidy = logOf("tidy.log", [...own, ...own]);
    const paths = [mixins, tidy, logOf("untidy.log", [...untidy, ...untidy, ...once])];
    const fleet = fleetReadBy((await readExpressions([mixins, tidy])).expressions);
    const alone = await suggest(fleet, [tidy]);
    const advice = await suggest(fleet, paths);
    const ownRules = ({ suggestions }: Advice): unknown =>
      suggestions
        .filter(({ names }) => /^(orders|carts)_/.test(names.join()))
        .map(({ rule }) => rule);
    assert.equal(Object(ownRules(alone)).length >= 2, true);
    assert.deepEqual(ownRules(advice), ownRules(alone));
    context.diagnostic(
      `${advice.expressions} expressions; ${advice.series} series become ${advice.seriesAfter}`,
    );

    const { expressions } = await readExpressions(paths);
    const rules = parseRules(JSON.stringify({ rules: advice.suggestions.map(({ rule }) => rule) }));
    assert.deepEqual(checkRules(new Map([["default", rules[0] ?? {}]]), expressions).conflicts, []);
    const announced = advice.suggestions.flatMap(({ changes = [] }) => changes).join("\n");
    assert.match(announced, /untidy\.log:7\): it was logged only once/);
    await assertAgreement(context, fleet, advice, expressions, paths);
  },
);

test(
  "verify finds each of ten harmful rules among hundreds of dashboards",
  { skip: mixins === "" && "PUBLIC_MIXINS names no folder" },
  async (context) => {
    const hidden = hiddenReaders.map(unparsable);
    assert.ok(hidden.every((text) => "problem" in analyzeExpression(text)));
    const { expressions } = await readExpressions([mixins, dashboardOf(hiddenReaders)]);
    const names = new Set(harmful.map(({ match }) => match.replace(/\{.*/, "")));
    const fleet = partOf(fleetReadBy(expressions), textsOn(names, expressions));
    const [queries = []] = await verify(context, fleet, harmful, [
      throughout([mixins, dashboardOf(hidden)]),
    ]);
    const blamed = queries.filter(({ verdict }) => verdict === "differs").map(({ rules }) => rules);
    assert.ok(
      blamed.every((rules) => rules.length > 0),
      "each difference names a rule",
    );
    const missed = harmful.filter(({ name }) => !blamed.some((rules) => rules.join() === name));
    assert.deepEqual(missed, []);
  },
);

async function assertAgreement(
  context: TestContext,
  fleet: Fleet,
  { suggestions }: Advice,
  expressions: readonly PlacedExpression[],
  paths: readonly string[],
): Promise<void> {
  const names = new Set(suggestions.flatMap((each) => each.names));
  const texts = textsOn(
    names,
    expressions.filter(({ isLoggedOnce }) => isLoggedOnce !== true),
  );
  // Where windows end, results have no delay, so nothing is allowed for. The data covers only
  // minutes.
  const shortened = texts.map((text) =>
    text
      .replace(/\[\$\{?__rate_interval\}?\]/g, "[1m]")
      .replace(/\[(?:\$[^\]]+|\d+[hdw]|\d\d+m)\]/g, "[5m]"),
  );
  const atEnds = ["--scrape-interval=1m", "--delay=0", "--tolerance=2%"];
  const runs = [throughout(paths), [...atEnds, `--expressions=${dashboardOf(shortened)}`]];
  const rules = suggestions.map(({ rule }) => rule);
  for (const queries of await verify(context, partOf(fleet, texts), rules, runs)) {
    const agreeing = queries.flatMap(({ verdict, query }) =>
      verdict === "agrees" ? { text: query } : [],
    );
    const proofs = textsOn(names, agreeing).length;
    context.diagnostic(
      `${rules.length} rules; ${proofs} queries that agree name a metric with a rule`,
    );
    assert.deepEqual(
      queries.filter(({ verdict }) => verdict === "differs" || verdict === "failed"),
      [],
    );
    assert.ok(proofs >= 50);
  }
}

/** The flags that compare readers at every scrape, with the default tolerance. */
function throughout(paths: readonly string[]): readonly string[] {
  return ["--delay=75s", ...paths.map((path) => `--expressions=${path}`)];
}

/**
 * Runs `rules verify` with each list of flags, over the raw series and what the rules make of them.
 */
async function verify(
  context: TestContext,
  fleet: Fleet,
  rules: readonly object[],
  runs: readonly (readonly string[])[],
): Promise<readonly VerifiedQuery[][]> {
  const options = { binary: prometheusBinaries.at(-1) ?? "prometheus" };
  await using raw = await Prometheus.start({}, options);
  await using aggregated = await Prometheus.start({}, options);
  const input = JSON.stringify({ rules });
  await fill(fleet, input, { raw, aggregated });
  const command = [
    ...["rules", "verify", `--raw=${raw.url}`, `--aggregated=${aggregated.url}`, "--file=-"],
    ...["--from=60000", `--to=${scrapeCount * scrapeMillis}`, "--rate=10000", "--output=json"],
  ];
  const results = [];
  for (const flags of runs) {
    const { code, stdout, stderr } = await quoratectl([...command, ...flags], { input });
    assert.ok([0, 1, 3].includes(code) && stdout !== "", stderr);
    const { queries } = JSON.parse(stdout) as { queries: VerifiedQuery[] };
    for (const verdict of new Set(queries.map((each) => each.verdict)))
      context.diagnostic(
        `${verdict}: ${queries.filter((each) => each.verdict === verdict).length}`,
      );
    results.push(queries);
  }
  return results;
}

function logOf(name: string, queries: readonly string[]): string {
  const lines = queries.map((query) => `${JSON.stringify({ params: { query } })}\n`);
  writeFileSync(join(scratch, name), lines.join(""));
  return join(scratch, name);
}

function dashboardOf(queries: readonly string[]): string {
  const panels = [{ targets: queries.map((expr) => ({ expr })) }];
  writeFileSync(join(scratch, "own.json"), JSON.stringify({ panels }));
  return join(scratch, "own.json");
}

async function suggest(
  { series, types }: Fleet,
  paths: readonly string[] = [join(folder, "expressions")],
): Promise<Advice> {
  const file = join(scratch, "series.txt");
  writeFileSync(file, [...types, ...series.map(({ labels }) => textOf(labels))].join("\n"));
  const { code, stdout, stderr } = await quoratectl([
    ...["rules", "suggest", `--series=${file}`, ...paths.map((path) => `--expressions=${path}`)],
    ...["--unread=drop", "--ignore-stored", "--output=json"],
  ]);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as Advice;
}

function report(context: TestContext, { series }: Fleet, advice: Advice): void {
  const sourceOf = new Map(series.map(({ labels, source }) => [labels["__name__"], source]));
  for (const source of [undefined, ...new Set(sourceOf.values())]) {
    const isOwn = (name = ""): boolean => source === undefined || sourceOf.get(name) === source;
    const count = series.filter(({ labels }) => isOwn(labels["__name__"])).length;
    const [summed, dropped] = [false, true].map((isDrop) =>
      advice.suggestions
        .filter((each) => isOwn(each.names[0]) && (each.seriesAfter === 0) === isDrop)
        .reduce((sum, each) => sum + each.series - each.seriesAfter, 0),
    );
    context.diagnostic(
      `${source ?? "all"}: ${count} series, ${summed} saved by aggregating, ${dropped} by dropping`,
    );
  }
}

/** The expressions that name one of these metrics. */
function textsOn(
  names: ReadonlySet<string>,
  expressions: readonly { readonly text: string }[],
): readonly string[] {
  const texts = [...new Set(expressions.map(({ text }) => text))];
  return texts.filter((text) => text.match(/[\w:]+/g)?.some((word) => names.has(word)));
}

/** Keeps the series that the expressions name. */
function partOf({ series, types }: Fleet, texts: readonly string[]): Fleet {
  const named = new Set(texts.join().match(/[\w:]+/g));
  return { types, series: series.filter(({ labels }) => named.has(labels["__name__"] ?? "")) };
}

/** Scrapes the series, each target at its own time within the interval. */
async function fill(
  { series, types }: Fleet,
  rules: string,
  { raw, aggregated }: Record<"raw" | "aggregated", Prometheus>,
): Promise<void> {
  const targets = [...new Set(series.map(({ labels }) => labels["instance"]))];
  const counters = new Set(types.flatMap((line) => /(\S+) counter$/.exec(line)?.[1] ?? []));
  const aggregator = new Harness(rules, { passesOriginals: true, maxSeries: 1e6 });
  const sampleOf = ({ labels, value }: FleetSeries, scrape: number): Sample => {
    const [name = "", target] = [labels["__name__"], targets.indexOf(labels["instance"])];
    const isCounter = counters.has(name) || /_(?:bucket|sum|count)$/.test(name);
    // Each target's traffic swings by 30 % at its own pace.
    const wave = Math.sin(scrape / (2 + (target % 3)) + target);
    return {
      labels,
      atMillis: scrape * scrapeMillis + 1_000 * (1 + (target % 13)),
      value: isCounter
        ? (value + 1) * (100 + scrape + 0.6 * wave)
        : value * (value === 1 ? 1 : 1 + 0.3 * wave),
    };
  };
  for (let scrape = 0; scrape < scrapeCount; scrape++) {
    const samples = series.map((each) => sampleOf(each, scrape));
    const given = samples.map(
      (each) => [textOf(each.labels), each.atMillis / 1_000, each.value] as const,
    );
    assert.deepEqual(aggregator.add(given), {});
    const sent = {
      ...aggregator.passed,
      ...aggregator.close(((scrape + 1) * scrapeMillis) / 1_000),
    };
    for (const key of Object.keys(aggregator.passed)) delete aggregator.passed[key];
    // The rules begin at time 0, so inputs get staleness markers. As plain NaN, those would spoil
    // sums.
    const values = Object.entries(sent).filter(([, value]) => value !== "stale");
    const results = values.map(([key, value]): Sample => {
      const [id = "", seconds] = key.split(" @");
      const { name, labels } = parseMetric(id.replace(/([{,]\w+)=(.*?)(?=,\w+=|\}$)/g, '$1="$2"'));
      const pairs = labels.map((label) => [label.name, label.value]);
      return {
        labels: { ...Object.fromEntries(pairs), __name__: name },
        atMillis: Math.round(1_000 * Number(seconds)),
        value: Number(value),
      };
    });
    results.sort((one, other) => one.atMillis - other.atMillis);
    for (const [{ url }, all] of [
      [raw, samples],
      [aggregated, results],
    ] as const)
      assert.deepEqual(await remoteWrite(url, encodeSamples(all)), { status: 204, body: "" });
  }
}

function textOf({ __name__: name, ...labels }: Labels): string {
  return `${name}{${Object.entries(labels)
    .map(([label, value]) => `${label}=${JSON.stringify(value)}`)
    .join()}}`;
}
