import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { AggregatorProgram } from "../../../../test/support/aggregator-program.ts";
import type { ClusterProcesses } from "../../../../test/support/cluster-processes.ts";
import { until } from "../../../../test/support/deadline.ts";
import { startStore } from "../../../../test/support/store.ts";
import { quoratectl, type Outcome } from "../host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
let store: ClusterProcesses;
let files = 0;
before(async () => {
  store = await startStore("quorate");
});
after(async () => {
  await store[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

function file(text: string): string {
  const path = join(folder, `${++files}.yaml`);
  writeFileSync(path, text);
  return path;
}

function rules(words: readonly string[], endpoints = store.endpoints): Promise<Outcome> {
  const environment = { QUORATECTL_ENDPOINTS: endpoints.join(), QUORATECTL_COMMAND_TIMEOUT: "10m" };
  return quoratectl(["rules", ...words], { environment });
}

interface Found {
  readonly series: { readonly before: number; readonly after: number };
  readonly aggregator: object;
  readonly vanishing: readonly string[];
  readonly appearing: readonly string[];
  readonly colliding: readonly string[];
  readonly warnings: readonly string[];
  readonly rules: readonly { name: string; matches: number; matched: number; makes: number }[];
  readonly expressions: {
    readonly broken: readonly { readonly reasons: readonly string[] }[];
    readonly unreadable: readonly { readonly text: string }[];
    readonly affected: number;
  };
}

const series = file(`# TYPE keys_total gauge
# TYPE x gauge
# TYPE up gauge
x{job="a",pod="1",namespace="shop"}
x{job="a",pod="2",namespace="shop"}
x{job="b",pod="3"}
keys_total{pod="1"}
up{job="a"}
up{job="b"}
`);

/** @param stored - Rules before the change. */
async function dryRun(text: string, flags: readonly string[], stored?: string): Promise<Found> {
  const own = ["--environment", `e${files}`];
  if (stored !== undefined)
    assert.equal((await rules(["apply", "-f", file(stored), ...own])).code, 0);
  const given = ["-f", file(text), "--series", series, "--prune", "-o", "json", ...own, ...flags];
  const { code, stdout, stderr } = await rules(["dry-run", ...given]);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as Found;
}

const rule = (text: string): string =>
  `rules: [{ name: r, ${text}${/interval:|outputs: \[\]/.test(text) ? "" : ", interval: 1m"} }]`;
const byJob = "match: x, by: [job]";
const rollup = `rollupRules:
  - name: m3
    filter: __name__:x
    targets: [{ pipeline: [rollup: { newName: y, groupBy: [job], aggregation: [Sum] }], storagePolicies: [1m:2d] }]
`;

test("dry-run names an alert that would misfire, unless the query offset mends it", async () => {
  const alert = file("{ alert: Idle, expr: 'sum(rate(x[1m])) < 9' }");
  const text = rule(`${byJob}, interval: 15s, type: counter`);
  const { broken } = (await dryRun(text, ["--expressions", alert])).expressions;
  assert.match(broken[0]?.reasons[0] ?? "", /^needs a query offset of 35s .* 40 % too low/);
  const mended = await dryRun(text, ["--expressions", alert, "--rule-query-offset", "35s"]);
  assert.deepEqual(mended.expressions.broken, []);
});

test("dry-run lets a panel lose the lines of ids, but not those of other paths", async () => {
  const text = rule(
    `match: 'y{path=~".+"}', without: [path], labels: { path: other }, type: gauge`,
  );
  const panel = file(JSON.stringify({ expr: "sum by (path) (y)" }));
  for (const [paths, count] of [
    [["/users/1", "/users/2"], 0],
    [["/login", "/cart"], 1],
  ] as const) {
    const own = file(paths.map((path) => `y{path="${path}"}\n`).join(""));
    const { expressions } = await dryRun(text, ["--series", own, "--expressions", panel]);
    assert.equal(expressions.broken.length, count, paths.join());
  }
});

/** A selector without a metric name counts only in an alert. */
function readerFile(expr: string): string {
  const isNameless = /^\{|__name__=~"\.\+"/.test(expr);
  return file(JSON.stringify({ expr, ...(isNameless && { alert: "A" }) }));
}

describe("dry-run names an expression", () => {
  const cases: ReadonlyArray<
    readonly [rule: string, expression: string, reason?: string | undefined, stored?: string]
  > = [
    [byJob, "sum by (job) (x)"],
    [byJob, "max(x)", "x changes its value: it is merged by max(), but becomes a sum"],
    [byJob, 'x{pod="1"}', 'x{pod="1"} selects nothing: label pod is gone'],
    [byJob, 'sum(x{pod=~"$pod"})', "it needs the label pod"],
    [byJob, 'x{job=~"(?i)B"}', "it is read series by series"],
    [byJob, 'sum(x{job="a",pod!="1"})', "it needs the label pod"],
    [byJob, 'x{job="b",pod!="3"} > 0', "takes in series that it leaves out now: label pod is gone"],
    [`${byJob}, record: y`, 'sum({__name__=~"x|y"})', "so that values count twice"],
    [`${byJob}, record: y`, 'group by (job) ({__name__=~"x|y"})'],
    [`${byJob}, labels: { a: b }`, "sum without (pod, namespace) (x)", "it needs the label a"],
    [`${byJob}, maxSeries: 1`, "sum(x)"],
    [`${byJob}, maxSeries: 1`, "sum by (job) (x)", "beyond 1 go into an overflow series"],
    [`${byJob}, maxSeries: 2`, "sum by (job) (x)"],
    [`${byJob}, replicaLabel: pod`, "sum(x)", "deduplicated by pod"],
    [`${byJob}, over: rate(5m), keepName: true`, "sum(x)", "it becomes the Sum of rate(5m)"],
    [`${byJob}, outputs: [rate_sum]`, "sum(x)", "it becomes the Sum of increase per second"],
    [byJob, "sum(rate(x[5m]))", 'for a sum of gauges; counters need "type: counter"'],
    [`${byJob}, record: y`, "increase(y[5m])", "is a sum of gauges, so increase() jumps"],
    [`${byJob}, record: y, type: counter`, "increase(y[5m])"],
    [`${byJob}, type: counter`, "sum(x)", "it is read without rate()"],
    [`${byJob}, type: counter, lateness: 5m`, "sum(rate(x[5m]))", "has a range of 300s"],
    ["match: keys_total, by: []", "sum(keys_total)"],
    [`match: 'x{pod="1"}', outputs: []`, "sum(x)", "x misses 1 of its 3 input series"],
    ["match: x, outputs: []", 'group by (job) ({__name__=~".+"})'],
    ["match: x, outputs: []", 'group by (pod) ({__name__=~".+"})', "misses 3 of its 6"],
    [`${byJob}, record: y`, "sum(y)"],
    ["match: x, by: []", "sum(x)", undefined, byJob],
    ["match: x, by: []", "sum by (job) (x)", "it needs the label job", byJob],
    [byJob, "max(x)", undefined, byJob],
    ["match: up, by: [job]", "max(x)", "it no longer reads the Sum of values", byJob],
    [
      `${byJob}, record: y`,
      "sum(y)",
      "takes in 1 more",
      `match: 'x{job="a"}', by: [job], record: y`,
    ],
  ];
  for (const [text, expression, reason, stored] of cases) {
    const from = stored === undefined ? "" : ` after {${stored}}`;
    test(`${expression} with {${text}}${from}: ${reason ?? "stays"}`, async () => {
      const flags = ["--expressions", readerFile(expression)];
      const { expressions } = await dryRun(rule(text), flags, stored && rule(stored));
      const reasons = expressions.broken.flatMap((each) => each.reasons);
      assert.deepEqual(
        reasons.map((each) => (reason !== undefined && each.includes(reason) ? reason : each)),
        reason === undefined ? [] : [reason],
      );
    });
  }
});

describe("dry-run", () => {
  test("counts an input that has the labels of its result once, and says if both arrive", async () => {
    const same = await dryRun(rule("match: up, without: [pod]"), []);
    assert.deepEqual([same.series.after, same.vanishing, same.appearing], [6, [], []]);
    assert.deepEqual(same.colliding, []);
    const both = await dryRun(rule(`${byJob}, record: up`), []);
    assert.deepEqual(both.colliding, ['up{job="a"}', 'up{job="b"}']);
  });

  test("sees that a new namespace takes series away from M3's rules, and not from others", async () => {
    const common = `${rollup}${rule("match: x, by: [], record: z")}`;
    const found = await dryRun(
      `namespace: shop\n${rule("match: x, by: [], record: s")}`,
      [],
      common,
    );
    assert.deepEqual([found.vanishing, found.appearing], [['y{job="a"}'], ["s"]]);
    assert.deepEqual(
      found.rules.map(({ name, matched, matches, makes }) => [name, matched, matches, makes]),
      [
        ["m3", 3, 1, 1],
        ["r", 0, 2, 1],
      ],
    );
  });

  test("follows M3's pipelines, and the rules that drop their inputs", async () => {
    const drop = (policy: string): string =>
      `mappingRules: [{ name: m, filter: "__name__:x", dropPolicy: ${policy} }]`;
    const growth = rollup.replace("[rollup:", "[transformation: Increase, rollup:");
    const results = ['y{job="a"}', 'y{job="b"}'];
    for (const [text, vanishing, appearing] of [
      [rollup, 0, results],
      [rollup + drop("drop_must"), 3, results],
      [growth + drop("drop_if_only_match"), 3, results],
      [growth + drop("drop_must"), 3, []],
    ] as const) {
      const found = await dryRun(text, []);
      assert.deepEqual([found.vanishing.length, found.appearing], [vanishing, appearing], text);
    }
  });

  test("lists what it cannot read, and counts what reads the series", async () => {
    const texts = ["sum(", 'up{job=~"(?<x"}', "up", "unknown"];
    const given = file(JSON.stringify(texts.map((expr) => ({ expr }))));
    const { expressions } = await dryRun(rule(byJob), ["--expressions", given]);
    assert.deepEqual(
      [expressions.unreadable.map(({ text }) => text), expressions.affected],
      [texts.slice(0, 2), 1],
    );
  });

  test("checks a selector without series against the series that it would match", async () => {
    for (const [text, expr, reason] of [
      [byJob, 'sum(x{code=~"5.."}) > 0', /once it has series, selects nothing: label code is gone/],
      [byJob, 'sum by (pod) (x{job="c"})', /needs the label pod/],
      [byJob, 'sum(x{code=~"[^0-9]{2}\\\\s"})', /label code is gone/],
      [byJob, 'sum(x{job=~"(c|d)[1-9]+"})', /^$/],
      ["match: x, without: [pod]", 'sum(x{code=~"5.."})', /^$/],
      ["match: 'x{job=\"a\"}', outputs: []", 'x{job="c"}', /^$/],
      ["match: 'x{code=~\"5.*\"}', outputs: []", 'x{code=~"5.."}', /no such series is stored/],
      ["match: errors_total, by: [job]", "sum by (pod) (rate(errors_total[5m]))", /label pod/],
      ["match: 'oom{job=\"a\"}', without: [pod]", "oom > 0", /series by series/],
      ["match: 'x{code=\"503\"}', outputs: []", 'sum(x{code=~"5.."})', /misses/],
      ["match: x, outputs: []", '{pod="gone"}', /no such series is stored/],
    ] as const) {
      const given = ["--expressions", readerFile(expr)];
      const { broken } = (await dryRun(rule(text), given)).expressions;
      assert.match(broken.flatMap(({ reasons }) => reasons).join(), reason, expr);
    }
  });

  test("names a selector without a metric name that would change, and does not fail for it", async () => {
    const { code, stdout } = await rules([
      ...["dry-run", "-f", file(rule(byJob)), "--series", series],
      ...["--expressions", file(`expr: '{pod="1"}'`), "--exit-code"],
    ]);
    assert.equal(code, 0);
    assert.match(stdout, /do not count:\n.*\(it names no metric\)/);
  });

  test("lists expressions that would begin to select series, and does not fail for them", async () => {
    const { code, stdout } = await rules([
      ...["dry-run", "-f", file(rule(`${byJob}, record: y`)), "--series", series],
      ...["--expressions", file("expr: sum(y)"), "--exit-code"],
    ]);
    assert.equal(code, 0);
    assert.match(stdout, /where a selector has none now:\n.*\.yaml:1: /);
  });

  test("matches a pattern that backtracks without end in JavaScript as Prometheus does", async () => {
    const { expressions } = await dryRun(rule("match: a, outputs: []"), [
      ...["--series", file(`a{b="${"c".repeat(100)}"}`)],
      ...["--expressions", file(`expr: a{b=~"(c+)+d|c*"}`)],
    ]);
    assert.equal(expressions.broken.length, 1);
  });

  test("takes a file with several namespaces", async () => {
    const text = `${rule(`${byJob}, record: y`)}\n---\nnamespace: shop\n${rule("match: x, by: [], record: s")}`;
    assert.deepEqual((await dryRun(text, [])).appearing, ['y{job="a"}', "s", 'y{job="b"}']);
  });

  test("warns of sums of an HA pair's copies, and of quantiles", async () => {
    const given = [
      "--series",
      file(`# TYPE a gauge
a{replica="1"}
a{replica="2"}
# TYPE b gauge
b{prometheus_replica="1"}
b{prometheus_replica="2"}
# TYPE q summary
q{quantile="0.5",pod="1"}`),
    ];
    for (const [text, warning] of [
      ["match: a, by: [job]", /^Rule "r" adds up series that differ in replica\..*replica"\.$/],
      ["match: a, by: [job], replicaLabel: replica", /^$/],
      ["match: a, by: [job], outputs: [max]", /^$/],
      ["match: a, without: [pod]", /^$/],
      ["match: b, by: [job]", /^$/],
      ["match: q, without: [pod], record: s", /^Rule "r" adds up the quantiles of q,/],
      ["match: q, without: [pod], outputs: [max]", /^$/],
    ] as const)
      assert.match((await dryRun(rule(text), given)).warnings.join(), warning, text);
  });

  test("says which series a rule leaves alone, and what to add", async () => {
    const text = `# TYPE q summary
q{quantile="0.5",pod="1"}
q_count{pod="1"}
threads_count{pod="1"}
threads_count{pod="2"}`;
    const all = "match: '{__name__=~\"q.*|threads.*\"}', by: []";
    const { warnings, appearing } = await dryRun(rule(all), ["--series", file(text)]);
    assert.deepEqual(appearing, ["q_count"]);
    assert.equal(warnings.length, 2);
    assert.match(
      warnings[0] ?? "",
      /^Rule "r" leaves 1 series of q alone: .* quantile="" in its selector/,
    );
    assert.match(warnings[1] ?? "", /^Rule "r" leaves 2 series of threads_count .*"type: gauge"/);
  });

  test("knows a sum or count by its buckets or quantiles, in whatever order they come", async () => {
    const text = [
      'h_sum{a="1"}',
      'h_bucket{le="1"}',
      's{quantile="1"}',
      's_count{a="1"}',
      'g_count{a="1"}',
    ];
    const given = ["--series", file(text.join("\n"))];
    const { appearing } = await dryRun(rule(`match: '{a="1"}', by: []`), given);
    assert.deepEqual(appearing, ["h_sum", "s_count"]);
  });

  test("does not pass a sum that it cannot check for lack of metadata", async () => {
    const given = ["--series", file('x{pod="1"}'), "--expressions", file("expr: x > 0")];
    const { code, stderr } = await rules([
      "dry-run",
      "-f",
      file(rule(byJob)),
      ...given,
      "--exit-code",
    ]);
    assert.equal(code, 1);
    assert.match(stderr, /came without metadata/);
  });

  test("takes the copies of an HA pair for one series, which breaks no sum", async () => {
    const pair = ["a", "b"].map((each) => `y_total{pod="1",prometheus_replica="${each}"}`);
    const { appearing, expressions } = await dryRun(rule("match: y_total, without: [pod]"), [
      ...["--series", file(pair.join("\n"))],
      ...["--expressions", file("expr: sum(rate(y_total[5m]))")],
    ]);
    assert.deepEqual([appearing, expressions.broken], [["y_total"], []]);
  });

  test("checks the rules that --prometheus has loaded", async (t) => {
    const data: Record<string, unknown> = {
      "/api/v1/rules": { groups: [{ name: "g", rules: [{ name: "A", query: 'x{pod="1"} > 0' }] }] },
      "/api/v1/query": { result: [{ value: [4_000, "1"] }] },
    };
    const server = createServer(({ url = "" }, response) => {
      const path = new URL(url, "http://server").pathname;
      response.end(JSON.stringify({ status: "success", data: data[path] ?? [] }));
    });
    t.after(() => server.close());
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const given = ["-f", file(rule(byJob)), "--series", series, "--prometheus", url, "--exit-code"];
    const { stdout, stderr } = await rules(["dry-run", ...given]);
    assert.match(stdout, /would break\.\nloaded by Prometheus: g, A: x\{pod="1"\}/);
    assert.match(stderr, /1 expression would break\n.*No expression was found beside the rules/);
  });

  test("passes without the right to list rules only if rule files are given", async (t) => {
    const server = createServer(({ url = "" }, response) => {
      const { pathname } = new URL(url, "http://server");
      const data = pathname === "/api/v1/query" ? { result: [{ value: [4_000, "1"] }] } : [];
      if (/rules|metadata|status/.test(pathname)) response.writeHead(403).end();
      else response.end(JSON.stringify({ status: "success", data }));
    });
    t.after(() => server.close());
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const given = ["-f", file(rule(byJob)), "--series", series, "--prometheus", url, "--exit-code"];
    const panel = await rules(["dry-run", ...given, "--expressions", file("expr: sum(x)")]);
    assert.equal(panel.code, 1);
    assert.match(panel.stderr, /Not everything was checked .* not the list of rules/);
    const alerts = file("groups: [{ name: g, rules: [{ alert: A, expr: up == 0 }] }]");
    const whole = await rules(["dry-run", ...given, "--expressions", alerts]);
    assert.equal(whole.code, 0, whole.stderr);
    assert.match(whole.stdout + whole.stderr, /recording rules of .* were not read/);
  });

  test("fails with --exit-code where it could not check", async () => {
    const given = ["dry-run", "-f", file(rule(byJob)), "--series", series, "--exit-code"];
    const good = ["--expressions", file("expr: sum(x)")];
    assert.equal((await rules([...given, ...good])).code, 0);
    for (const [flags, cause] of [
      [[], "No expression was found"],
      [["--expressions", file("kind: Deployment")], "No expression was found"],
      [[...good, "--expressions", file('{"panels": [')], ".yaml:1: "],
      [[...good, "--expressions", file("expr: sum(")], "it ends too early"],
      [[...good, "--limit", "5"], "Only the first 5"],
    ] as const) {
      const { code, stderr } = await rules([...given, ...flags]);
      assert.equal(code, 1, cause);
      assert.ok(stderr.split("Not everything was checked")[1]?.includes(cause), stderr);
    }
  });

  test("asks the aggregator for its settings, and predicts what it sends", async () => {
    const stored = {
      rules: [
        { match: "x", without: ["pod"], interval: "1s", type: "gauge", maxSeries: 2 },
        { match: "x", by: [], interval: "1s", outputs: ["max", "quantiles(0.5, 0.9)"] },
      ],
    };
    const flags = ["--remote-write-url=none", "--originals=drop", "--lateness=1s"];
    await using aggregator = await AggregatorProgram.start({ rules: stored, flags });
    // In the order in which they get places, so that it does not matter if the last ones are late.
    const inputs = ["b", "c", "d", "all"].map((job, pod) => ({ job, pod: String(pod) }));
    const sent = await until(120_000, "results", async () => {
      const timestamp = Date.now() / 1_000;
      for (const tags of inputs) {
        const body = JSON.stringify({ tags: { __name__: "x", ...tags }, timestamp, value: 1 });
        const request = { method: "POST", body, headers: { "content-type": "application/json" } };
        await (await fetch(`${aggregator.url}/api/v1/json/write`, request)).text();
      }
      const page = await (await fetch(`${aggregator.url}/results`)).text();
      return page.includes("overflow") ? (page.match(/^x\S*/gm) ?? undefined) : undefined;
    });
    const listed = file(
      `up\n${inputs
        .toReversed()
        .map(({ job, pod }) => `x{job="${job}",pod="${pod}"}\n`)
        .join("")}`,
    );
    const { stdout } = await rules(
      ["dry-run", "-f", file("rules: []"), "--prune", "--series", listed, "-o", "json"],
      [...aggregator.endpoints],
    );
    const found = JSON.parse(stdout) as Found;
    assert.deepEqual(found.aggregator, { originals: "drop", latenessSeconds: 1, isAssumed: false });
    assert.deepEqual(found.vanishing.toSorted(), sent.toSorted());
    assert.equal(found.series.after, 0);
  });
});
