/** Changes that break stored readers are refused, and what else decides when a change holds. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { type Client, connect } from "@quorate/client";
import {
  aggregatorSettings,
  applyFile,
  dryRun,
  parseNamespaceRules,
  saveReaders,
  textSource,
} from "@quorate/operations";
import { RuleStore } from "@quorate/rule-store";
import { allRules, versionsInForce } from "@quorate/rules";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { ruleRouter } from "../src/rules/serve.ts";
import { atStore } from "./at-store.ts";

const panels = [
  "sum by (service) (open)",
  "sum by (pod) (open)",
  'sum(open{service="$service"})',
  'sum(open{pod!="a"})',
  "max(open)",
  "open",
  "absent(open)",
  "sum by (service) (rate(hits_total[5m]))",
  "sum(rate(hits_total[$__rate_interval]))",
  "sum(irate(hits_total[5m]))",
  "sum(hits_total)",
  "histogram_quantile(0.9, sum by (le) (rate(time_bucket[5m])))",
  "other",
];
const alerts = ['sum(rate(hits_total{code=~"5.."}[5m])) > 1', "sum(rate(hits_total[1m])) > 1"];

const series = [
  "# TYPE open gauge",
  ...["a", "b"].flatMap((pod) =>
    ["open{", "other{", 'hits_total{code="200",', 'time_bucket{le="1",'].map(
      (start) => `${start}job="web",instance="${pod}",pod="${pod}",service="shop"} 1`,
    ),
  ),
].join("\n");

function expressionsOf(texts: readonly string[]) {
  return texts.map((text, line) => ({
    file: `${line}.json`,
    line,
    place: "",
    text,
    ...(alerts.includes(text) && { rule: { kind: "alert", name: `A${line}` } as const }),
  }));
}

async function storeReaders(client: Client, texts: readonly string[]): Promise<void> {
  const source = { kind: "files", name: "all", readMillis: 1, problems: [] } as const;
  await saveReaders(client, { ...source, expressions: expressionsOf(texts) });
}

async function setUp() {
  const cluster = await startMemberInProcess();
  const client = connect({ endpoints: cluster.endpoints });
  const { run, ok } = atStore(() => cluster.endpoints.join());
  return {
    client,
    store: new RuleStore(client),
    run,
    ok,
    apply: (rules: string, flags = "") =>
      run(`rules apply -f - --prune ${flags}`.trim(), { input: `rules: [${rules}]` }),
    async [Symbol.asyncDispose]() {
      await client[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

/** The readers that the dry run calls broken on any of some pages of real series. */
async function brokenInDryRun(rules: string, texts: readonly string[], pages: readonly string[]) {
  const names = new Set<string>();
  for (const page of pages) {
    const { expressions } = await dryRun({
      nowMillis: Date.now(),
      prune: true,
      stored: new Map(),
      files: [parseNamespaceRules("default", rules)],
      validation: {},
      settings: await aggregatorSettings({}),
      sources: { texts: [textSource("series", page)] },
      expressions: { expressions: expressionsOf(texts), problems: [], warnings: [] },
      maxIds: 0,
    });
    for (const each of expressions?.broken ?? []) names.add(each.rule?.name ?? each.file);
  }
  return [...names].sort();
}

/** The readers for which a change is refused. Nothing is stored. */
async function refusedReaders(store: RuleStore, rules: string) {
  const file = parseNamespaceRules("default", rules);
  const options = { author: "ann", nowMillis: Date.now(), prune: true };
  const { sideEffects } = await applyFile(store, file, { ...options, isPreview: true });
  const names = sideEffects.flatMap(({ reader }) => reader ?? []);
  if (names.length > 0)
    await assert.rejects(applyFile(store, file, options), /is refused.*set-aside/s, rules);
  return names.sort();
}

/** Two pods' series of each metric, with the metadata given as `name type`. */
function pageOf(...families: readonly string[]): string {
  const suffixes = ['_bucket{le="+Inf",', "_sum{", "_count{"];
  const lines = families.flatMap((family) => {
    const [name, type] = family.split(" ");
    const samples = (type === "histogram" ? suffixes : ["{"]).flatMap((start) =>
      ["a", "b"].map((pod) => `${name}${start}job="web",instance="i",pod="${pod}",service="s"} 1`),
    );
    return [`# TYPE ${family}`, ...samples];
  });
  return lines.join("\n");
}

test("a change is refused for exactly the readers that the dry run calls broken", async () => {
  await using world = await setUp();
  const { store } = world;
  const texts = [...panels, ...alerts];
  await storeReaders(world.client, texts);
  const rules = [
    "match: open, without: [pod], interval: 1m, outputs: [avg]",
    "match: open, without: [pod], interval: 10m",
    "match: open, without: [pod], interval: 1m, type: counter",
    "match: open, without: [pod], interval: 1m, labels: { service: all }",
    "match: open, without: [pod], interval: 1m",
    "match: open, by: [service], interval: 15s, record: sums, dropInputs: true",
    "match: open, outputs: []",
    "match: 'open{pod=\"a\"}', outputs: []",
    "match: hits_total, without: [pod], interval: 15s",
    "match: hits_total, by: [service], interval: 1m",
    "match: hits_total, without: [pod], interval: 2m",
    "match: time_bucket, by: [service], interval: 2m",
    "match: '{__name__=~\"o.+\"}', without: [pod], interval: 1m, type: gauge",
  ];
  const files = [
    ...rules.map((rule) => `rules: [{ ${rule} }]`),
    'mappingRules: [{ name: m, filter: "__name__:op*", dropPolicy: drop_must }]',
    'mappingRules: [{ name: m, filter: "pod:{a,c}", dropPolicy: drop_must }]',
  ];
  for (const text of files) {
    // Without a type in the rule, the sender's metadata may give either.
    const expected = await brokenInDryRun(text, texts, [
      series,
      series.replace("gauge", "counter"),
    ]);
    assert.notDeepEqual(expected, [], text);
    assert.deepEqual(await refusedReaders(store, text), expected, text);
  }
  assert.deepEqual((await store.namespaces()).namespaces, []);
});

test("a reader that only the sender's metadata shows to break is refused", async () => {
  await using world = await setUp();
  for (const [match, reader, name, harmful, harmless] of [
    ["served", "sum(served)", "served", "counter", "gauge"],
    ["queue", "sum(rate(queue[5m]))", "queue", "gauge", "counter"],
    ["jobs_count", "sum(rate(jobs_count[5m]))", "jobs_count", "gauge", "counter"],
    ['{job="web"}', "sum(jobs_count)", "jobs_count", "counter", "gauge"],
    ['{job="web"}', "sum(rate(queue[5m]))", "queue", "gauge", "counter"],
  ] as const) {
    await storeReaders(world.client, [reader]);
    const rule = `match: '${match}', without: [pod], interval: 15s`;
    const file = `rules: [{ ${rule} }]`;
    const broken = await brokenInDryRun(file, [reader], [pageOf(`${name} ${harmful}`)]);
    assert.deepEqual([broken, await refusedReaders(world.store, file)], [["0.json"], ["0.json"]]);
    assert.match(
      (await world.apply(`{ ${rule} }`)).stderr,
      new RegExp(`${name} declares it a ${harmful}.* write "type: ${harmless}"`),
    );
    const typed = `rules: [{ ${rule} }, { name: own, match: ${name}, without: [pod], interval: 15s, type: ${harmless} }]`;
    const mended = match === name ? `rules: [{ ${rule}, type: ${harmless} }]` : typed;
    assert.deepEqual(await refusedReaders(world.store, mended), [], mended);
  }
});

test("a wide rule without a type is refused only for the usual readers that it breaks", async () => {
  await using world = await setUp();
  const texts = [
    "sum by (pod) (container_memory_working_set_bytes)",
    "sum by (service) (connections_open)",
    "connections_open_by_service",
    "sum by (service) (container_memory_working_set_bytes) > 1e9",
    "sum by (instance) (node_memory_MemAvailable_bytes) < 1e8",
    'sum by (instance) (rate(node_cpu_seconds_total{mode!="idle"}[5m])) > 0.9',
    "sum(increase(kube_pod_container_status_restarts_total[1h])) > 5",
    "sum(rate(api_seconds_sum[5m])) / sum(rate(api_seconds_count[5m])) > 1",
    "histogram_quantile(0.99, sum by (le) (rate(api_seconds_bucket[5m]))) > 1",
    "histogram_quantile(0.99, sum(rate(api_native_seconds[5m]))) > 1",
    'absent(up{job="web"})',
  ];
  await storeReaders(world.client, texts);
  const page = pageOf(
    "container_memory_working_set_bytes gauge",
    "connections_open gauge",
    "node_memory_MemAvailable_bytes gauge",
    "node_cpu_seconds_total counter",
    "kube_pod_container_status_restarts_total counter",
    "api_seconds histogram",
    "up untyped",
  );
  const match = '{__name__=~"(api|container|kube|node)_.+|.+_open|up"}';
  const file = `rules: [{ match: '${match}', without: [pod], interval: 15s }]`;
  assert.deepEqual(await brokenInDryRun(file, texts, [page]), ["0.json"]);
  assert.deepEqual(await refusedReaders(world.store, file), ["0.json"]);
});

test("a broken reader blocks neither other changes nor its repair, and can be set aside", async () => {
  await using world = await setUp();
  const { apply, ok } = world;
  const open = (without: string): string =>
    `{ match: open, type: gauge, interval: 1m, without: [${without}] }`;
  assert.equal((await apply(open("pod"))).code, 0);
  await storeReaders(world.client, ["sum by (pod) (open)", "sum by (zone) (open)"]);
  assert.equal((await apply(`${open("node, pod")}, { match: x, outputs: [] }`)).code, 0);
  assert.equal((await apply(open("node"))).code, 0);
  for (const flags of ["--dry-run", ""]) {
    const { code, stderr } = await apply(open("zone"), flags);
    assert.equal(code, 1);
    assert.match(stderr, /needs the label zone.*rules readers set-aside 1\.json --reason/s);
  }
  await ok("rules readers set-aside 1.json --reason unused");
  assert.equal((await apply(open("zone"))).code, 0);
});

test("the stored scrape interval and query offset decide what breaks", async () => {
  await using world = await setUp();
  await storeReaders(world.client, ["sum(rate(hits_total[$__rate_interval]))", alerts[0] ?? ""]);
  const rule = "{ match: hits_total, without: [pod], interval: 1m }";
  assert.match((await world.apply(rule)).stderr, /is refused.*--scrape-interval/s);
  await world.ok("rules readers refresh --scrape-interval 1m");
  await world.ok("rules readers refresh --rule-query-offset 35s");
  const { code, stderr } = await world.apply(rule);
  assert.equal(code, 0, stderr);
});

test("a rule whose results are read can still be rolled back or deleted", async () => {
  await using world = await setUp();
  const { apply, run } = world;
  await apply("{ name: r, match: open, type: gauge, by: [job], interval: 1m, record: sums }");
  await storeReaders(world.client, ['sums{job="web"}']);
  assert.match((await apply("")).stderr, /is refused.*selects nothing/s);
  const undone = await run("rules rollback default");
  assert.deepEqual([undone.code, /That breaks "sums/.test(undone.stderr)], [0, true]);
  await world.ok("rules rollback default");
  assert.match((await run("rules rollback default --to 1")).stderr, /is refused/);
  const deleted = await run("rules delete default r");
  assert.deepEqual([deleted.code, /That breaks "sums/.test(deleted.stderr)], [0, true]);
});

test("both HTTP APIs refuse a change that breaks a stored reader", async (context) => {
  await using world = await setUp();
  await world.ok("rules create default");
  await storeReaders(world.client, ["up"]);
  const server = createServer(ruleRouter(world.store, { allowedHosts: ["*"], corsOrigins: [] }));
  context.after(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const send = async (path: string, body: object): Promise<string> => {
    const headers = { "content-type": "application/json" };
    const init = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
    return `${response.status} ${await response.text()}`;
  };
  const m3 = "/r2/v1/namespaces/default/mapping-rules";
  const drop = (name: string) => ({ name, filter: `__name__:${name}`, dropPolicy: "drop_must" });
  assert.match(await send(m3, drop("up")), /^409 .*set-aside/s);
  assert.match(await send(m3, drop("down")), /^201/);
  const rules = { rules: [{ match: "up", outputs: [] }] };
  assert.match(await send("/api/v1/rules/namespaces/default/apply", rules), /^409 .*set-aside/s);
});

test("a change that is withdrawn or corrected before its cut-over never takes effect", async () => {
  for (const undo of [
    "rules rollback default",
    "rules delete default d",
    "rules delete default --all",
    "",
  ]) {
    await using world = await setUp();
    await world.apply("{ name: first, match: x, outputs: [] }");
    await world.apply(
      "{ name: first, match: x, outputs: [] }, { name: d, match: up, outputs: [] }",
    );
    if (undo !== "") await world.ok(`${undo} --propagation-delay 90s`);
    else await world.apply("{ name: d, match: down, outputs: [] }", "--propagation-delay 90s");
    const { ruleSet } = await world.store.get("default");
    const versions = allRules(ruleSet).flatMap(({ rule }) =>
      versionsInForce([...rule.snapshots], 0n),
    );
    assert.ok(!versions.some(({ filter, tombstoned }) => filter === "up" && !tombstoned), undo);
  }
});

test("only the first rules of a store that no aggregator has used are dated back", async () => {
  for (const key of ["other", "team/shard-sets/0/leader/1", "quorate-aggregator/instances/a1"]) {
    await using world = await setUp();
    await world.client.put(key, "{}");
    const isPast = async (rules: string): Promise<boolean> => {
      assert.equal((await world.apply(rules)).code, 0);
      const { ruleSet } = await world.store.get("default");
      return Number(ruleSet.cutoverNanos / 1_000_000n) < Date.now() - 3_600_000;
    };
    assert.equal(await isPast("{ match: a_total, without: [pod], interval: 1m }"), key === "other");
    assert.equal(await isPast("{ match: b_total, without: [pod], interval: 1m }"), false);
  }
});
