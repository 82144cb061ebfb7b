/**
 * What `quoratectl rules suggest` saves in a cluster of 200 pods whose readers are public dashboards and
 * alerts. Those belong to others, so `PUBLIC_METRICS` names a folder with them:
 *
 * - `expressions/`: Node Exporter Full, kube-prometheus' dashboards and PrometheusRules, Istio's dashboards.
 * - `pages/`: see `kubernetes-fleet.ts`.
 *
 * `PUBLIC_MIXINS` names the folder `assets` of github.com/monitoring-mixins/website, which has the dashboards and
 * rules of many authors.
 *
 * Then Prometheus judges the rules on a small part of that cluster. One server has the raw series, another
 * what the aggregator makes of them, and both evaluate every expression.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { readExpressions } from "@quorate/operations/advice";
import type { PlacedExpression } from "@quorate/rule-tools";
import { ConflictCheck } from "@quorate/rule-tools/internal";
import { parseMetric, parseRules } from "@quorate/rules";
import { Harness } from "../../packages/aggregator/test/aggregate/harness.ts";
import { quoratectl } from "../../packages/ctl/test/host.ts";
import { type Matrix, Prometheus, prometheusBinaries, remoteWrite } from "../support/prometheus.ts";
import { encodeSamples, type Labels, type Sample } from "../support/traffic/write-request.ts";
import { type Fleet, fleetOf, fleetReadBy, type FleetSeries } from "./kubernetes-fleet.ts";

const folder = process.env["PUBLIC_METRICS"] ?? "";
const skip = folder === "" && "PUBLIC_METRICS names no folder";
const mixins = process.env["PUBLIC_MIXINS"] ?? "";
const scratch = mkdtempSync(join(tmpdir(), "quorate-public-"));
after(() => rmSync(scratch, { recursive: true }));

const scrapeMillis = 15_000;
const scrapeCount = 28;
/** The ends of the last two minutes. No range of five minutes then reaches back to the first results. */
const steps = { firstMillis: 360_001, lastMillis: 420_001, stepMillis: 60_000 };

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
    await compare(context, part, advice, queriesOn(advice, expressions));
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
    const check = new ConflictCheck(
      (await readExpressions([join(folder, "expressions")])).expressions,
    );
    const suggested = parseRules(text)[0]?.aggregationRules ?? [];
    assert.ok(suggested.length >= 50);
    assert.deepEqual(check.find(new Map([["default", suggested]])), []);
    for (const harm of ["without: [instance, pod]", "by: [job, le]", "outputs: []"]) {
      const match = '{__name__=~"(istio|node|container)_.+"}';
      const rules =
        parseRules(`rules: [{ match: '${match}', ${harm} }]`)[0]?.aggregationRules ?? [];
      const [conflict] = check.find(new Map([["default", rules]]));
      assert.ok(conflict?.mend.rule, harm);
      assert.deepEqual(check.find(new Map([["default", [conflict.mend.rule]]])), [], harm);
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
    const logOf = (name: string, queries: readonly string[]): string => {
      writeFileSync(
        join(scratch, name),
        queries.map((query) => `${JSON.stringify({ params: { query } })}\n`).join(""),
      );
      return join(scratch, name);
    };
    const tidy = logOf("tidy.log", [...own, ...own]);
    const paths = [mixins, tidy, logOf("untidy.log", [...untidy, ...untidy, ...once])];
    const fleet = fleetReadBy((await readExpressions([mixins, tidy])).expressions);
    const [alone, advice] = [await suggest(fleet, [tidy]), await suggest(fleet, paths)];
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
    assert.deepEqual(
      new ConflictCheck(expressions).find(new Map([["default", rules[0]?.aggregationRules ?? []]])),
      [],
    );
    const announced = advice.suggestions.flatMap(({ changes = [] }) => changes).join("\n");
    const isAnnounced = ({ file, line }: PlacedExpression): boolean =>
      announced.includes(`${file}:${line})`);
    const queries = queriesOn(
      advice,
      expressions.filter((each) => !isAnnounced(each)),
    );
    assert.match(announced, /untidy\.log:7\): it was logged only once/);
    await compare(context, fleet, advice, queries, { skipsInvalid: true });
  },
);

/** Has Prometheus evaluate the queries over the raw series, and over what the rules make of them. */
async function compare(
  context: TestContext,
  fleet: Fleet,
  advice: Advice,
  queries: readonly string[],
  { skipsInvalid = false } = {},
): Promise<void> {
  const options = { binary: prometheusBinaries.at(-1) ?? "prometheus" };
  await using raw = await Prometheus.start({}, options);
  await using aggregated = await Prometheus.start({}, options);
  await fill(fleet, advice, queries.join(), { raw, aggregated });
  let [withValues, worst] = [0, 0];
  const failures: string[] = [];
  for (const query of queries) {
    // Some queries have variables that only Grafana can fill in, or join series that are not unique.
    const expected = await raw.evaluate(query, steps).catch((error: unknown) => {
      if (!skipsInvalid) throw error;
    });
    if (expected === undefined) continue;
    const difference = differenceOf(await aggregated.evaluate(query, steps), expected);
    if (difference > 0.02) failures.push(`${query} differs by ${difference}`);
    withValues += Number(expected.size > 0);
    worst = Math.max(worst, difference);
  }
  context.diagnostic(
    `${queries.length} queries name a metric with a rule, ${withValues} have values, the worst is ${(100 * worst).toFixed(3)} % off`,
  );
  assert.deepEqual(failures, []);
  assert.ok(withValues >= 50);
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

/** The expressions that name a metric with a rule, with all variables set to "All", and their left sides. */
function queriesOn(
  { suggestions }: Advice,
  expressions: readonly PlacedExpression[],
): readonly string[] {
  const names = new Set(suggestions.flatMap((each) => each.names));
  const queries = expressions
    .map(({ text }) =>
      text
        .trim()
        .replace(/=~?\s*"[^"]*\$[a-z{][^"]*"/gi, '=~".*"')
        .replace(/\[\$\{?__rate_interval\}?\]/g, "[1m]")
        .replace(/\[(?:\$[^\]]+|\d+[hdw]|\d\d+m)\]/g, "[5m]"),
    )
    .filter((text) => text.match(/[\w:]+/g)?.some((word) => names.has(word)));
  // An alert that does not fire has no value, so what it compares is evaluated as well.
  return [...new Set(queries.flatMap((each) => [each, each.replace(/\s[<>=]=?\s*[\d.]+$/, "")]))];
}

/** Scrapes the series that the queries name, each target at its own time within the interval. */
async function fill(
  fleet: Fleet,
  advice: Advice,
  queries: string,
  { raw, aggregated }: Record<"raw" | "aggregated", Prometheus>,
): Promise<void> {
  const named = new Set(queries.match(/[\w:]+/g));
  const series = fleet.series.filter(({ labels }) => named.has(labels["__name__"] ?? ""));
  const targets = [...new Set(series.map(({ labels }) => labels["instance"]))];
  const counters = new Set(fleet.types.flatMap((line) => /(\S+) counter$/.exec(line)?.[1] ?? []));
  const rules = JSON.stringify({ rules: advice.suggestions.map(({ rule }) => rule) });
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
    const results = Object.entries(sent).map(([key, value]): Sample => {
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

/** The greatest relative difference; Infinity if the series or their times differ. */
function differenceOf(actual: Matrix, expected: Matrix): number {
  if (actual.size !== expected.size) return Infinity;
  const all = [...expected].flatMap(([labels, values]) =>
    [...values].map(([millis, value]) => {
      const got = actual.get(labels)?.get(millis);
      if (Object.is(got, value)) return 0;
      const difference = Math.abs((got ?? Number.NaN) / value - 1);
      return Number.isNaN(difference) ? Infinity : difference;
    }),
  );
  return all.reduce((most, each) => Math.max(most, each), 0);
}
