/**
 * `quoratectl rules verify` on two real servers. Each metric is one case: the raw side has it by
 * pod and code, and the aggregated side has what its rule makes of it. All alerts are quiet.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Verification } from "@quorate/operations";
import { Prometheus, remoteWrite } from "../../../../test/support/prometheus.ts";
import { encodeSamples, type Sample } from "../../../../test/support/traffic/write-request.ts";
import { quoratectl } from "../host.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-verify-"));
const external = { site: "eu" };
const [raw, aggregated] = await Promise.all([
  Prometheus.start({ global: { external_labels: external, evaluation_interval: "15s" } }),
  Prometheus.start({}),
]);
after(async () => {
  await Promise.all([raw, aggregated].map((each) => each[Symbol.asyncDispose]()));
  rmSync(folder, { recursive: true });
});

const endMillis = 1_800_000;
/** The labels that each metric keeps on the aggregated side; undefined if it is dropped. */
const kept: Record<string, readonly string[] | undefined> = {
  good_total: ["code"],
  codeless_total: [],
  dropped_total: undefined,
  idle_total: ["code", "pod"],
  untouched_total: ["code", "pod"],
  filtered_total: undefined,
};
const samples = { raw: new Array<Sample>(), aggregated: new Array<Sample>() };
for (let atMillis = 0; atMillis <= endMillis; atMillis += 15_000) {
  const add = (
    labels: Sample["labels"],
    value: number,
    sides: readonly (keyof typeof samples)[],
  ) => {
    for (const side of sides) {
      const own = { job: "api", ...labels, ...(side === "aggregated" && external) };
      samples[side].push({ labels: own, atMillis, value });
    }
  };
  add({ __name__: "up" }, 1, ["raw", "aggregated"]);
  add({ __name__: "targets" }, 1, ["raw", "aggregated"]);
  add({ __name__: "targets", job: "other" }, 1, ["aggregated"]);
  add({ __name__: "halved", pod: "a" }, 10, ["raw"]);
  add({ __name__: "halved" }, 5, ["aggregated"]);
  add({ __name__: "job:lone" }, 1, ["aggregated"]);
  add({ __name__: "lone", pod: "a" }, 1, ["raw"]);
  add({ __name__: "lone" }, 1, ["aggregated"]);
  add({ __name__: "job:errors:ratio" }, 0.001, ["raw", "aggregated"]);
  for (const [__name__, labels] of Object.entries(kept)) {
    const sums = new Map<string, number>();
    for (const pod of ["a", "b"])
      for (const [code, perSecond] of Object.entries({ 200: 99.9, 500: 0.1 })) {
        const value = (perSecond * atMillis) / 1_000;
        add({ __name__, pod, code }, value, ["raw"]);
        const key = JSON.stringify({ pod, code }, [...(labels ?? [])]);
        if (labels !== undefined) sums.set(key, (sums.get(key) ?? 0) + value);
      }
    for (const [key, sum] of sums) add({ __name__, ...JSON.parse(key) }, sum, ["aggregated"]);
  }
  // A large metric, of which a rule has dropped one series.
  for (let pod = 0; pod < 300 && atMillis % 240_000 === 0; pod += 1)
    add({ __name__: "wide", pod: `p${pod}` }, pod, pod === 0 ? ["raw"] : ["raw", "aggregated"]);
}
// A very large one, likewise. It has samples only at the end.
for (let pod = 0; pod < 5_100; pod += 1) {
  const labels = { __name__: "huge", pod: `p${pod}` };
  const sample = { labels, atMillis: endMillis - 240_000, value: 1 };
  samples.raw.push(sample);
  if (pod !== 5_099) samples.aggregated.push({ ...sample, labels: { ...labels, ...external } });
}
await remoteWrite(raw.url, encodeSamples(samples.raw));
await remoteWrite(aggregated.url, encodeSamples(samples.aggregated));

const rules = {
  good: { match: "good_total", without: ["pod"], interval: "15s" },
  codeless: { match: "codeless_total", without: ["pod", "code"], interval: "15s" },
  dropped: { match: "dropped_total", outputs: [] },
  idle: { match: "idle_total", without: ["pod"], interval: "15s" },
  absent: { match: "absent_total", without: ["pod"], interval: "1m" },
};

interface Readers {
  readonly panels?: readonly string[];
  readonly rules?: readonly object[];
  readonly broken?: string;
}

let runs = 0;

async function verify(rule: object | undefined, readers: Readers, ...flags: string[]) {
  const own = join(folder, String((runs += 1)));
  mkdirSync(own);
  const panels = (readers.panels ?? []).map((expr) => ({ title: "panel", targets: [{ expr }] }));
  writeFileSync(join(own, "shop.json"), JSON.stringify({ title: "shop", panels }));
  const groups = [{ name: "group", rules: readers.rules ?? [] }];
  writeFileSync(join(own, "alerts.yaml"), JSON.stringify({ groups }));
  if (readers.broken !== undefined) writeFileSync(join(own, "broken.json"), readers.broken);
  const words = [
    ...["rules", "verify", `--raw=${raw.url}`, `--aggregated=${aggregated.url}`],
    ...["--from=0", `--to=${endMillis}`, "--rate=9999", `--expressions=${own}`],
    ...(rule === undefined ? [] : ["--file=-"]),
  ];
  const outcome = await quoratectl([...words, ...flags], {
    input: JSON.stringify({ rules: [rule] }),
  });
  return { ...outcome, stdout: outcome.stdout.replaceAll(`${own}/`, "") };
}

async function judge(rule: object | undefined, readers: Readers) {
  const { code, stdout, stderr } = await verify(rule, readers, "--output=json");
  assert.notEqual(stdout, "", stderr);
  return { code, ...(JSON.parse(stdout) as Verification) };
}

const rate = (selector: string, range = "5m") => `sum(rate(${selector}[${range}]))`;
const errors = (metric: string, range?: string) =>
  `${rate(`${metric}{code=~"5.."}`, range)} / ${rate(metric, range)}`;
const alert = (expr: string) => ({ rules: [{ alert: "Errors", expr, for: "2m" }] });

/**
 * Each reads the label `code` of the metric `M`, and shows the same on a quiet day or has no data.
 */
const readersOfCode: Record<string, [Readers, by: string]> = {
  "a panel": [{ panels: [errors("M")] }, "comparison"],
  "a variable": [{ panels: [rate('M{code="$code"}')] }, "comparison"],
  "a variable with All": [{ panels: [rate('M{code=~"$code"}')] }, "comparison"],
  "a computed threshold": [alert(`${errors("M")} > (14.4 * 0.001)`), "comparison"],
  "a threshold on the left": [alert(`0.5 < ${errors("M")}`), "comparison"],
  "two windows": [alert(`(${errors("M")} > 0.5) and (${errors("M", "2m")} > 0.5)`), "comparison"],
  "a subquery without a step": [{ panels: [`avg_over_time((${errors("M")})[5m:])`] }, "comparison"],
  "a range of an hour": [alert(`${errors("M", "1h")} > 0.5`), "analysis"],
  "a code that has not occurred": [alert(`${rate('M{code="429"}')} > 1`), "analysis"],
  "a comparison inside": [alert(`count(sum by (code) (rate(M[5m])) > 999) > 0`), "analysis"],
};

for (const [name, [readers, by]] of Object.entries(readersOfCode))
  test(`${name} proves the rule that keeps its label, and no other`, async () => {
    const of = (metric: string) => JSON.parse(JSON.stringify(readers).replace(/\bM\b/g, metric));
    const good = await judge(rules.good, of("good_total"));
    assert.deepEqual(
      [good.code, good.rules[0]?.verdict, good.rules[0]?.readers.map((each) => each.by)],
      [0, "proved", [by]],
    );
    for (const rule of [rules.codeless, rules.dropped])
      for (const given of [rule, undefined]) {
        const { code, rules: verdicts } = await judge(given, of(rule.match));
        const verdict = verdicts.find((each) => each.name === rule.match)?.verdict;
        assert.deepEqual([code, verdict], [1, "harmful"], `${rule.match}, -f: ${given === rule}`);
      }
  });

test("a panel that agrees today does not prove a rule that the analysis finds harmful", async () => {
  const panel = `${rate('codeless_total{code="429"}')} or ${rate("codeless_total")} * 0`;
  const { code, rules: verdicts, queries } = await judge(rules.codeless, { panels: [panel] });
  assert.deepEqual(
    [code, queries[0]?.verdict, verdicts[0]?.readers[0]?.by],
    [1, "agrees", "analysis"],
  );
});

test("the report has the saving first, and an alert is as good as the rule that records its series", async () => {
  const readersOf = (metric: string): Readers => ({
    panels: [rate(metric), rate("untouched_total"), "up"],
    rules: [
      { record: "job:errors:ratio", expr: errors(metric, "1h") },
      { alert: "BudgetBurns", expr: "job:errors:ratio > 0.0144" },
    ],
  });
  const { code, stdout } = await verify(rules.codeless, readersOf("codeless_total"));
  assert.equal(code, 1);
  assert.match(stdout, /^5429 series become 5426: 3 fewer \(0 %\)\.\n\d+ samples a minute become/);
  assert.match(stdout, /: 1[12] fewer \(\d+ %\)\.\n1 rule: 0 proved, 1 harmful/);
  assert.match(stdout, /codeless_total: 4 series become 1; 3 readers: 1 compared, 1 judged by an/);
  assert.match(stdout, /job:errors:ratio .* breaks, by analysis: .*label code is gone/);
  assert.match(stdout, /BudgetBurns .* reads what a broken rule records/);
  assert.match(stdout, /no evidence: 3 expressions that no rule concerns/);
  const good = await verify(rules.good, readersOf("good_total"));
  assert.equal(good.code, 0);
  assert.match(
    good.stdout,
    /is safe by analysis; not compared: it needs more than 64 minutes of data/,
  );
});

test("what neither the comparison nor the analysis can judge leaves a rule unproved", async () => {
  const other = { panels: ["up"] };
  const cases: [rule: object | undefined, Readers, RegExp][] = [
    [rules.good, { panels: [`${rate("good_total")} default 0`] }, /not judged: .*parse error/],
    [rules.good, { ...other, broken: '{"panels": [{"expr": "good_total' }, /cannot be read/],
    [undefined, alert(`${errors("good_total", "1h")} > 0.5`), /give the rules with -f/],
    [rules.idle, { panels: [rate("idle_total")] }, /both servers have the same series/],
    [rules.good, {}, /no reader was given/],
    [rules.good, { ...other, broken: '{"panels": [{"title": "cut' }, /not all readers could be/],
    [
      { ...rules.good, match: "codeless_total" },
      other,
      /keep the label code of .*, so another rule/,
    ],
    [{ ...rules.good, maxSeries: 2 }, alert(`${rate('good_total{code="429"}')} > 1`), /not judged/],
    [
      { ...rules.good, record: "untouched_total", dropInputs: true },
      alert(`${rate("untouched_total", "6h")} > 1`),
      /not judged/,
    ],
  ];
  for (const [rule, readers, message] of cases) {
    const { code, stdout, stderr } = await verify(rule, readers);
    assert.match(stdout, message, stderr);
    assert.equal(code, 3, String(message));
  }
});

test("a rule is not proved while a little waiting would let a reader be compared", async () => {
  const dashboard = join(folder, "young.json");
  const verifyAt = (nowMillis: number, ...panels: string[]) => {
    const targets = panels.map((expr) => ({ expr }));
    writeFileSync(dashboard, JSON.stringify({ title: "shop", panels: [{ targets }] }));
    const sides = [`--raw=${raw.url}`, `--aggregated=${aggregated.url}`, "--from=0"];
    return quoratectl(
      ["rules", "verify", ...sides, "--rate=9999", `--expressions=${dashboard}`, "--file=-"],
      { input: JSON.stringify({ rules: [rules.good] }), nowMillis },
    );
  };
  const early = await verifyAt(360_000, rate("good_total"));
  assert.match(early.stdout, /too early .* verify again after 1970-01-01 00:09:00Z/);
  assert.match(early.stdout, /needs more than 9 minutes of data, and the range has 6/);
  assert.equal(early.code, 3);
  const later = await verifyAt(540_000, rate("good_total"), rate("good_total", "30m"));
  assert.match(later.stdout, /1 in agreement/);
  assert.equal(later.code, 0);
  assert.equal((await verifyAt(360_000, rate("good_total", "6h"))).code, 0);
});

test("a range without data proves nothing", async () => {
  const { code, stderr } = await verify(
    rules.good,
    { panels: ["up"] },
    "--from=32400000",
    "--to=36000000",
  );
  assert.match(stderr, /The raw server has no series from 1970/);
  assert.equal(code, 3);
});

test("without rules, a metric that has lost a label counts, although it has as many series", async () => {
  const { code, rules: verdicts } = await judge(undefined, { panels: ['lone{pod="a"}'] });
  assert.deepEqual([code, verdicts[0]?.name, verdicts[0]?.verdict], [1, "lone", "harmful"]);
});

test("a reader of a rule's new name is left to the analysis", async () => {
  const rule = { match: "up", by: ["job"], outputs: ["max"], record: "job:lone", interval: "1m" };
  const { code, rules: verdicts } = await judge(rule, { panels: ["job:lone"] });
  assert.deepEqual([code, verdicts[0]?.readers[0]?.by], [0, "analysis"]);
});

test("a metric that nobody reads is proved by that, and a rule that saves nothing is named", async () => {
  const dropped = await verify(rules.dropped, { panels: ["up"] });
  assert.match(dropped.stdout, /Proved:\n {2}dropped_total: 4 series become 0; nobody reads it/);
  const absent = await verify(rules.absent, { panels: ["up"] });
  assert.match(absent.stdout, /absent_total: 0 series become 0, so it saves nothing/);
  assert.deepEqual([dropped.code, absent.code], [0, 0]);
});

test("a difference that no rule can have caused names its likely setting, and fails nothing", async () => {
  const panels = [
    `${rate("good_total")} / ${rate("filtered_total")}`,
    `job:errors:ratio offset 1m / ignoring (job) ${rate("good_total")}`,
    rate('good_total{site="eu"}'),
  ];
  const { code, queries, serverDifferences } = await judge(rules.good, { panels });
  const settings = queries.map(
    ({ serverSetting }) => /\w+_(?:configs|labels)/.exec(`${serverSetting}`)?.[0],
  );
  assert.deepEqual(settings.toSorted(), [
    "external_labels",
    "external_labels",
    "write_relabel_configs",
  ]);
  assert.ok(serverDifferences.some(({ metric }) => metric === "filtered_total"));
  assert.equal(code, 0);
});

test("a difference in another metric of a query does not prove a rule whose results differ", async () => {
  const rule = { match: "halved", without: ["pod"], interval: "15s" };
  const panels = ['sum(halved) / count(targets{job="api"})'];
  const { rules: verdicts } = await judge(rule, { panels });
  assert.equal(verdicts[0]?.verdict, "unproved");
});

test("a query with many series is compared by a sample, and one pod's panel by that pod", async () => {
  const { queries } = await judge(undefined, {
    panels: ["topk(5, wide)", 'wide{pod="$pod"}', "huge"],
  });
  assert.deepEqual(
    queries.map(({ verdict, query, sample }) => [verdict, query, sample]),
    [
      ["agrees", "topk(100000, wide)", { series: 10 }],
      ["agrees", 'wide{pod="p299"}', undefined],
      ["agrees", "huge", { series: 10 }],
    ],
  );
});

test("a panel by path is compared without its folded routes, and no other reader is", async () => {
  const write = (server: Prometheus, __name__: string, rates: Record<string, number>) => {
    const own = Object.entries(rates).flatMap(([path, perSecond]) =>
      Array.from({ length: endMillis / 15_000 + 1 }, (_, step) => ({
        labels: { __name__, path, ...(server === aggregated && external) },
        atMillis: step * 15_000,
        value: step * 15 * perSecond,
      })),
    );
    return remoteWrite(server.url, encodeSamples(own));
  };
  for (const metric of ["folded_total", "pathless_total"])
    await write(raw, metric, { "/users/1": 1, "/users/2": 1, "/users/me": 1, "/health": 1 });
  await write(aggregated, "folded_total", { "/users/:id": 2, "/users/me": 1, "/health": 1 });
  await write(aggregated, "pathless_total", { "/users/:id": 2, "/users/me": 1 });
  const byPath = (metric: string): string => `sum by (path) (rate(${metric}[5m]))`;
  for (const [metric, readers, code] of [
    ["folded_total", { panels: [byPath("folded_total")] }, 0],
    ["pathless_total", { panels: [byPath("pathless_total")] }, 1],
    ["folded_total", { panels: [`count(${byPath("folded_total")})`] }, 1],
    ["folded_total", alert(`${byPath("folded_total")} > 9`), 1],
  ] as const) {
    const match = `${metric}{path=~"/users/(?:[0-9]+|:id)"}`;
    const rule = { match, without: ["path"], labels: { path: "/users/:id" }, interval: "15s" };
    const outcome = await verify(rule, readers);
    assert.equal(outcome.code, code, outcome.stdout);
    if (code === 0) assert.match(outcome.stdout, /without these routes.*\n.*: \/users\/:id\n/);
  }
});
