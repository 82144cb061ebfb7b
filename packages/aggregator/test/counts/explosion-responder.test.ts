import assert from "node:assert/strict";
import { after, beforeEach, test } from "node:test";
import { typeOfName } from "@quorate/planner";
import { connect } from "@quorate/client";
import {
  applyFile,
  forgetReaders,
  parseNamespaceRules,
  saveReaders,
  withAutomaticRules,
} from "@quorate/operations";
import { noopLogger } from "@quorate/platform";
import { RuleStore } from "@quorate/rule-store";
import { definitionsOf, formatRules } from "@quorate/rules";
import { startMemberInProcess } from "../../../../test/support/member-in-process.ts";
import { cellsOf } from "../../src/counts/cells.ts";
import { type Findings, harmToReceivers, respond } from "../../src/counts/explosion-responder.ts";
import { SeriesCounter } from "../../src/counts/series-counter.ts";
import { atStore } from "../../../ctl/test/at-store.ts";
import { batchOf, type Given, Harness } from "../aggregate/harness.ts";
import { atOnce, unionOf } from "./steps.ts";

const cluster = await startMemberInProcess();
const client = connect({ endpoints: cluster.endpoints });
const store = new RuleStore(client);
after(async () => {
  client.close();
  await cluster[Symbol.asyncDispose]();
});
beforeEach(async (t) => {
  // The other files of this process get the hook too.
  if (t.filePath === import.meta.filename) await client.delete({ prefix: "_kv/" });
});

const metrics = new Set(["up", "hits_total", "open", "t_bucket", "t_sum", "t_count"]);

async function explode(
  metric: string,
  {
    label = "user",
    applies = true,
    as = store,
    sinceMillis = 0,
    ...findings
  }: Partial<Findings> & {
    label?: string;
    applies?: boolean;
    as?: RuleStore;
    sinceMillis?: number;
  } = {},
) {
  const growth = {
    metric,
    job: "api",
    labels: [label],
    series: 20_000,
    usualSeries: 200,
    sinceMillis,
  };
  const { namespaces } = await store.namespaces();
  const ruleSets = await Promise.all(
    namespaces.map(async ({ name }) => (await store.get(name)).ruleSet),
  );
  const usual = {
    cells: [],
    metrics,
    protectLabel: [],
    protectMetric: [],
    typeOf: (name: string) => (name === "open" ? "gauge" : typeOfName(name)),
    intervalOf: () => 60_000,
    objectionTo: () => undefined,
  };
  const dependencies = { store: as, logger: noopLogger, ruleSets: () => ruleSets };
  const [explosion] = await respond([growth], { ...usual, ...findings }, { applies }, dependencies);
  assert.ok(explosion);
  return explosion;
}

/** Applies rules as `quoratectl rules apply --prune` does. */
async function apply(rules: string): Promise<void> {
  const [file] = await withAutomaticRules(store, [parseNamespaceRules("default", rules)], () => {});
  assert.ok(file);
  await applyFile(store, file, { author: "ann", prune: true, nowMillis: Date.now() });
}

async function stored(): Promise<readonly string[]> {
  const { aggregationRules = [] } = definitionsOf((await store.get("default")).ruleSet);
  return aggregationRules.map(
    ({ filter, aggregate: { labels, outputs } }) =>
      `${filter} -${labels.join()} ${outputs[0]?.type}`,
  );
}

test("the proposed rules keep the totals of counters, histograms and gauges, and spare other jobs", async () => {
  const proposals = [];
  for (const metric of ["hits_total", "t_bucket", "open"])
    proposals.push((await explode(metric, { applies: false })).rules ?? "");
  assert.deepEqual((await store.namespaces()).namespaces, []);
  const rules = `rules:\n${proposals.map((text) => text.split("rules:\n")[1]).join("")}`;
  const harness = new Harness(rules, { passesOriginals: true, settlingMillis: 1 });
  const names = ["hits_total{", "open{", 't_bucket{le="1",', "t_count{", "t_sum{"];
  for (const seconds of [70, 100]) {
    const samples = names.flatMap((name) =>
      [1, 2, 3].map((user): Given => [`${name}job="api",user="${user}"}`, seconds, 1]),
    );
    harness.add([...samples, ['open{job="db",user="1"}', seconds, 5]]);
  }
  const results = Object.entries(harness.close(120)).filter(([key]) => key.endsWith("120"));
  assert.deepEqual(
    results.map(([key, value]) => [/user/.test(key), value]),
    names.map(() => [false, 3]),
  );
  assert.ok(Object.keys(harness.passed).some((key) => /db.*user/.test(key)));
});

test("a proposed rule states the type, and none is proposed for a sum of unknown type", async () => {
  const proposalFor = (metric: string, type?: "counter" | "gauge") =>
    explode(metric, { applies: false, typeOf: () => type });
  const { rules: counter = "" } = await proposalFor("open", "counter");
  assert.match(counter, /interval: 1m.*outputs: \[total\].*type: counter/s);
  assert.match((await proposalFor("threads_count", "gauge")).rules ?? "", /type: gauge/);
  assert.match((await proposalFor("open_max")).rules ?? "", /outputs: \[max\]/);
  const { state, detail, rules } = await proposalFor("threads_count");
  assert.deepEqual([state, rules], ["manual", undefined]);
  assert.match(detail, /"without: \[user\]", an interval, and "type: counter" or "type: gauge"/);
});

test("one rule replaces those for routes when the other paths explode too", async () => {
  await apply("rules: []");
  const cell = { metric: "hits_total", job: "api", series: 20_000, labels: new Map() };
  const folded = { ...cell, routes: new Map([["path", ["/carts/:id", "/users/:id"]]]) };
  await explode("hits_total", { label: "path", cells: [folded] });
  assert.equal((await stored()).length, 2);
  for (const later of [cell, folded]) {
    const { state } = await explode("hits_total", { label: "path", cells: [later] });
    assert.deepEqual([state, await stored()], ["removed", ['hits_total{job="api"} -path total']]);
  }
});

test("paths with ids get a rule for each route, also for one that appears later, and keep their label", async () => {
  await apply("rules: []");
  const cellsWith = (...prefixes: string[]) => {
    const counter = new SeriesCounter("job");
    const paths = prefixes.flatMap((prefix) =>
      Array.from({ length: 2_000 }, (_, id) => `/${prefix}/${id}`),
    );
    const samples = [...paths, "/users/me"].map((path): Given => [
      `hits_total{job="api",path="${path}"}`,
      1,
      1,
    ]);
    counter.add("", batchOf(samples));
    return [...atOnce(cellsOf(unionOf(counter))).values()];
  };
  for (const prefixes of [["users"], ["users"], ["carts", "users"]]) {
    const { state } = await explode("hits_total", { label: "path", cells: cellsWith(...prefixes) });
    assert.deepEqual([state, (await stored()).length], ["removed", prefixes.length]);
  }
  const { aggregationRules = [] } = definitionsOf((await store.get("default")).ruleSet);
  const harness = new Harness(formatRules({ aggregationRules }), { passesOriginals: true });
  harness.add(
    ["/users/1", "/users/2", "/carts/3", "/users/me"].map((path): Given => [
      `hits_total{job="api",path="${path}"}`,
      70,
      1,
    ]),
  );
  const pathsOf = (results: object) =>
    new Set(Object.keys(results).map((id) => /path=([^}]*)/.exec(id)?.[1]));
  assert.deepEqual(pathsOf(harness.close(120)), new Set(["/users/:id", "/carts/:id"]));
  const passed = Object.entries(harness.passed).filter(([, value]) => value !== "stale");
  assert.deepEqual(pathsOf(Object.fromEntries(passed)), new Set(["/users/me"]));
});

test("instances that answer at once write one rule, and after a rollback none until the next explosion", async () => {
  await apply("rules: []");
  await Promise.all([explode("t_bucket"), explode("t_sum"), explode("t_bucket")]);
  assert.equal((await explode("t_count")).state, "removed");
  assert.equal((await store.get("default")).version, 2);
  await store.rollback("default", { version: 1 }, { author: "ann", scheduled: "replace" });
  assert.equal((await explode("t_bucket")).state, "rolled-back");
  assert.equal((await explode("t_bucket", { label: "session" })).state, "removed");
  const sinceMillis = Date.now() + 600_000;
  assert.equal((await explode("t_bucket", { sinceMillis })).state, "removed");
});

test("stored rules are amended or left out, and the operator's next apply keeps that", async () => {
  const file = (without: string) => `rules:
  - { match: 'hits_total{code="200"}', without: [${without}], interval: 1m }
  - { match: 'hits_total{env="dev"}', outputs: [] }`;
  await apply(file("pod"));
  assert.equal((await explode("hits_total")).state, "removed");
  const answered = [
    'hits_total{code="200"} -pod,user sum',
    'hits_total{env="dev"} - undefined',
    'hits_total{job="api", code!="200", env!="dev"} -user total',
  ];
  assert.deepEqual(await stored(), answered);
  await apply(`${file("pod")}\n  - { match: other, interval: 1m }`);
  assert.deepEqual(await stored(), [...answered, "other - sum"]);
  await apply("rules: [{ match: hits_total, without: [node, user], interval: 1m }]");
  assert.deepEqual(await stored(), ["hits_total -node,user sum"]);
});

test("what is protected, or needs a decision, gets no rule", async () => {
  await apply(
    `rules: [{ match: hits_total, by: [user], interval: 1m }, { match: '{__name__=~"up|open"}', without: [pod], interval: 1m }]`,
  );
  const summary = { metric: "s", job: "api", series: 20_000, labels: new Map([["quantile", 3]]) };
  for (const [explosion, expected] of [
    [await explode("up"), /^protected/],
    [await explode("t_sum", { label: "le" }), /^protected/],
    [await explode("t_sum", { protectLabel: ["user"] }), /^protected/],
    [await explode("t_sum", { protectMetric: ["t_b.*"] }), /^protected/],
    [await explode("hits_total"), /^manual .* on purpose/],
    [await explode("open"), /^manual .* protected metric up/],
    [await explode("s", { cells: [summary] }), /^manual .* summary/],
  ] as const)
    assert.match(`${explosion.state} ${explosion.detail}`, expected);
  assert.equal((await store.get("default")).version, 2);
});

test("a user who may only read rules is told so, and the rule is proposed", async () => {
  await using guarded = await startMemberInProcess();
  for (const line of [
    "user add root:secret",
    "role add root",
    "user grant-role root root",
    "user add aggregator:secret",
    "role add reader",
    "user grant-role aggregator reader",
    "role grant-permission reader read _kv/ --prefix",
    "auth enable",
  ])
    await atStore(() => guarded.endpoints.join()).ok(line);
  await using reader = connect({
    endpoints: guarded.endpoints,
    auth: { user: "aggregator", password: "secret" },
  });
  const { state, detail, rules } = await explode("open", { as: new RuleStore(reader) });
  assert.match(
    `${state} ${detail} ${rules}`,
    /^failed .* may not write rules[^]*without: \[user\]/,
  );
});

test("the rule has the scrape interval, and is not written if it would harm a receiver", async () => {
  const answer = (loops: readonly string[], policy: string) => {
    const layout = {
      loops: loops.map((url) => ({ url })),
    };
    const receivers = [{ originals: true, storagePolicies: [policy] }];
    return explode("hits_total", {
      applies: false,
      intervalOf: () => 2_000,
      objectionTo: (rule) => harmToReceivers(rule, layout, receivers),
    });
  };
  assert.match((await answer([], "2s:1d")).rules ?? "", /interval: 2s/);
  assert.match((await answer([], "1m:1d")).detail, /no storage policy for their interval of 2s/);
  assert.match((await answer(["sender"], "2s:1d")).detail, /sums there would count both/);
});

test("a change that apply would object to is left to the operator", async () => {
  await apply(`rules:
  - { name: a, match: hits_total, without: [pod], record: hits, interval: 1m }
  - { name: b, match: hits_total, without: [pod, user], record: hits, interval: 1m }`);
  assert.equal((await explode("hits_total")).state, "manual");
});

test("a rule that would break a known alert is only proposed, and names the alert", async () => {
  const placed = { file: "alerts.yaml", line: 1, place: "" };
  const expressions = [
    { ...placed, text: "sum by (user) (open) > 9", rule: { kind: "alert", name: "Greedy" } },
    { ...placed, text: "sum(rate(hits_total[5m])) < 1", rule: { kind: "alert", name: "Idle" } },
    { ...placed, text: "sum by (user) (rate(hits_total[5m]))" },
  ] as const;
  await saveReaders(store, { kind: "files", name: "a", readMillis: 1, expressions, problems: [] });
  const { state, detail, rules } = await explode("open");
  assert.match(`${state} ${detail} ${rules}`, /^proposed .* break the alert "Greedy" [^]*\[user\]/);
  assert.equal((await explode("hits_total")).state, "removed");
  assert.deepEqual(await stored(), ['hits_total{job="api"} -user total']);
  await forgetReaders(store, "a");
  assert.equal((await explode("open")).state, "removed");
});
