/**
 * `quoratectl rules readers`, with a mock that gives the responses of Grafana's and Prometheus'
 * APIs.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "@quorate/client";
import {
  forgetReaders,
  foundOf,
  loadReaders,
  readExpressions,
  saveReaders,
} from "@quorate/operations";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));
const store = await startMemberInProcess();
const client = connect({ endpoints: store.endpoints });
const { run, ok } = atStore(() => store.endpoints.join());

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const example = join(import.meta.dirname, "../../../examples/rules/dashboards/services.json");
const dashboards = new Map<string, unknown>([
  ["services", JSON.parse(readFileSync(example, "utf8"))],
  ["shared", { title: "Shared", panels: [{ libraryPanel: { uid: "p1", name: "Open" } }] }],
]);
const panels = ["sum(other)", "sum by (zone) (open)"].map((expr, index) => {
  return { uid: `p${index}`, kind: 1, model: { title: "Open", targets: [{ expr }] } };
});
const data = [
  { relativeTimeRange: { from: 600, to: 0 }, model: { expr: "sum(queued)" } },
  { datasourceUid: "l1", model: { expr: 'rate({zone="z1"}[5m])' } },
];
const alert = { expr: "", for: "5m", grafana_alert: { title: "Long", condition: "A", data } };
const rules = [{ name: "Down", type: "alerting", query: "up == 0", duration: 60 }];
/** Responses that take the place of the usual ones, by path. */
const faults = new Map<string, readonly [number, unknown]>();

/** Each page has one item, whatever size is asked for. */
function respond({ pathname, searchParams }: URL): unknown {
  const page = Number(searchParams.get("page"));
  const uids = [...dashboards.keys()].slice(page - 1, page);
  const elements = panels.slice(page - 1, page);
  const responses: Record<string, unknown> = {
    "/g/api/search": uids.map((uid) => ({ uid, type: "dash-db" })),
    "/g/api/datasources": [{ uid: "l1", name: "Logs", type: "loki" }],
    "/g/api/library-elements": { result: { totalCount: panels.length, page, elements } },
    "/g/api/ruler/grafana/api/v1/rules": { Team: [{ name: "queues", rules: [alert] }] },
    "/prometheus/api/v1/rules": { status: "success", data: { groups: [{ name: "g", rules }] } },
  };
  return responses[pathname] ?? { dashboard: dashboards.get(pathname.split("/")[5] ?? "") };
}

const server = createServer((request, response) => {
  const url = new URL(request.url ?? "", "http://mock");
  const isDenied =
    url.pathname.startsWith("/g/") && request.headers.authorization !== "Bearer s3cret";
  const [status, body] = isDenied ? [401, {}] : (faults.get(url.pathname) ?? [200, respond(url)]);
  if (status === 0) request.socket.destroy();
  // An hour is too long to wait, so a failure is final at once.
  else response.writeHead(status, { "retry-after": "3600" }).end(JSON.stringify(body));
}).listen(0, "127.0.0.1");
await once(server, "listening");
const host = `127.0.0.1:${Reflect.get(Object(server.address()), "port")}`;
const grafana = `--grafana http://${host}/g/?key=s3cret --grafana-token-file ${file("token", "s3cret\n")}`;
const refresh = `rules readers refresh ${grafana} --prometheus http://me:s3cret@${host}/prometheus --tenant a`;
const lines = Array.from({ length: 40 }, (_, pod) => `open{zone="z${pod % 2}",pod="p${pod}"}`);
const series = `--series ${file("series.txt", ["# TYPE open gauge", ...lines].join("\n"))}`;

after(async () => {
  server.close();
  client.close();
  await store[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

test("refresh stores all pages of Grafana, a ruler's rules and a query log, without credentials", async () => {
  const log = file("query.log", '{"params":{"query":"sum(asked)"}}\n');
  assert.match(await ok(`${refresh} --expressions ${log}`), /\/g +grafana +\d+ +0 minutes ago/);
  const stored = await loadReaders(client);
  assert.deepEqual(
    stored.sources.map(({ kind, name }) => `${kind} ${name}`),
    [`grafana http://${host}/g`, `query-log ${log}`, `rules http://${host}/prometheus (a)`],
  );
  const exported = (await readExpressions([example])).expressions.map(({ text }) => text);
  const { expressions } = foundOf(stored);
  assert.deepEqual(
    expressions.map(({ text }) => text),
    [...exported, "sum(other)", "sum by (zone) (open)", "sum(queued)", "sum(asked)", "up == 0"],
  );
  const { rule, timing } = expressions.at(-3) ?? {};
  assert.deepEqual([rule?.name, timing], ["Long", { pendingMillis: 300_000 }]);
  assert.doesNotMatch(JSON.stringify(stored), /s3cret/);
  await ok(`rules readers forget ${log}`);
  assert.equal((await run(`rules readers forget ${log}`)).code, 1);
});

test("suggest and dry-run use the stored readers and say their age, unless --grafana replaces them", async () => {
  const stored = await ok(`rules suggest ${series}`);
  assert.match(stored, /Stored readers: \d+ expressions of \S+\/g, read \d+ minutes? ago/);
  assert.match(stored, /without: \[pod\]/);
  const live = await ok(`rules suggest ${series} ${grafana}`);
  assert.match(live, /without: \[pod\]/);
  assert.doesNotMatch(live, /expressions of \S+\/g,/);
  const input = stored.replace("[pod]", "[pod, zone]");
  const { code, stderr } = await run(`rules dry-run -f - ${series} --exit-code`, { input });
  assert.match(stderr, /Stored readers: .*1 expression would break/s);
  assert.equal(code, 1);
});

test("suggest finds the rules of a Prometheus, if they are the only stored readers", async () => {
  const flags = `--prometheus http://${host}/prometheus --environment alone`;
  await ok(`rules readers refresh ${flags}`);
  assert.match(
    (await run(`rules suggest ${flags}`)).stderr,
    /^(?!.*--expressions is missing).*Cannot read from/s,
  );
});

test("refresh names a new dashboard that needs a removed label", async () => {
  await ok("rules apply -f -", {
    input: "rules: [{ match: open, without: [pod], interval: 1m, type: gauge }]",
  });
  assert.doesNotMatch(await ok(refresh), /mend/);
  const targets = [{ expr: "sum by (pod) (open)" }];
  dashboards.set("new", { title: "New", panels: [{ title: "Pods", targets }] });
  assert.match(
    await ok(refresh),
    /removes pod from open\.\n +- "New, Pods" \(\S+\/g\/d\/new\)\n.*\n.* rules mend default open\n/,
  );
});

test("refresh, mend and the doctor name a reader that they cannot check; refresh says when it is gone", async () => {
  dashboards.set("typo", { title: "Typo", panels: [{ targets: [{ expr: "sum(open" }] }] });
  for (const command of [refresh, "rules mend default --dry-run", "doctor"]) {
    const { stdout, stderr } = await run(command);
    assert.match(stdout + stderr, /Typo \(\S+\): it is no PromQL/, command);
  }
  dashboards.delete("typo");
  await ok(`rules readers forget http://${host}/g/?key=s3cret`);
  await ok(refresh);
  dashboards.delete("new");
  assert.match((await run(refresh)).stderr, /\/g" has 1 expression fewer than before/);
});

test("a page of Grafana that cannot be fetched fails the command unless it is set aside, and keeps its expressions", async () => {
  const textsOf = async (): Promise<string[]> =>
    foundOf(await loadReaders(client))
      .expressions.map(({ text }) => text)
      .sort();
  const before = await textsOf();
  const cases = [
    ["dashboards/uid/services", 500, "d/services", /uid\/services: it responds with 500/],
    ["ruler/grafana/api/v1/rules", 403, "alerting/list", /the role Viewer/],
    ["library-elements", 404, "library-panels", /it responds with 404/],
  ] as const;
  const commands = [
    refresh,
    ...["suggest", "dry-run -f -"].map((each) => `rules ${each} ${series} ${grafana}`),
  ];
  const input = "rules: [{ match: open, without: [pod], interval: 1m, type: gauge }]";
  for (const [path, status, page, message] of cases) {
    faults.set(`/g/api/${path}`, [status, "from a proxy"]);
    for (const command of commands) {
      const { code, stderr } = await run(command, { input });
      assert.equal(code, command === refresh ? 1 : 4, `${command} without ${page}`);
      assert.match(stderr, message);
    }
    const setAside = `rules readers set-aside http://${host}/g/${page}`;
    await ok(`${setAside} --reason broken`);
    for (const command of commands) await ok(command, { input });
    await ok(`${setAside} --undo`);
    faults.clear();
    assert.deepEqual(await textsOf(), before);
  }
  faults.set("/g/api/dashboards/uid/services", [0, {}]);
  assert.match((await run(refresh)).stderr, /d\/services: .*ECONNRESET.*Not refreshed/s);
  for (const path of ["dashboards/uid/services", "library-elements"])
    faults.set(`/g/api/${path}`, [404, { message: "Not found" }]);
  assert.match(await ok(refresh), /"p1" is deleted, or hidden/);
  faults.clear();
  assert.deepEqual(await textsOf(), before);
  await ok(refresh);
});

test("a dashboard in schema v2 is fetched, and a reader that is set aside counts no longer", async () => {
  const path = "/apis/dashboard.grafana.app/v2beta1/namespaces/org-2/dashboards/two";
  const query = { kind: "DataQuery", group: "prometheus", spec: { expr: "sum by (pod) (open)" } };
  const logs = { datasource: { uid: "x7" }, expr: '{app="a"} |= "open"' };
  dashboards.set("two", undefined);
  faults.set("/g/api/dashboards/uid/two", [406, { message: `use ${path} instead` }]);
  faults.set(`/g${path}`, [200, { spec: { title: "Two", elements: { a: { query }, logs } } }]);
  const { stdout, stderr } = await run(refresh);
  assert.match(stdout, /removes pod from open\.\n +- "Two"/);
  assert.doesNotMatch(stderr, /Not checked/);
  const setAside = `rules readers set-aside http://${host}/g/d/two/title?orgId=1`;
  assert.match((await run(setAside)).stderr, /expected .* --reason/);
  await ok(`${setAside} --reason unused`);
  assert.match(await ok(refresh), /d\/two\S+ +unused +\S+ +0 minutes ago .*\n$/);
  const input = "rules: [{ match: open, without: [pod], interval: 15s }]";
  assert.match(
    await ok(`rules dry-run -f - ${series} ${grafana} --exit-code`, { input }),
    /\n0 of the/,
  );
  await ok(`${setAside} --undo`);
  assert.match(await ok(refresh), /rules mend/);
  dashboards.delete("two");
  faults.clear();
  await ok(refresh);
});

test("a source that cannot be read keeps the former readers", async () => {
  const before = await loadReaders(client);
  const cases = [
    ["/g/api/search", 403, {}, /the role Viewer/],
    ["/g/api/search", 200, [{ uid: "shared" }], /pages repeat/],
    ["/prometheus/api/v1/rules", 200, { status: "success", warnings: ["a store"] }, /it warns/],
    ["/prometheus/api/v1/rules", 200, { status: "success", data: {} }, /no PromQL/],
  ] as const;
  for (const [path, status, body, message] of cases) {
    faults.set(path, [status, body]);
    const only = path.startsWith("/g/")
      ? ` ${grafana}`
      : ` --prometheus http://${host}/prometheus --tenant a`;
    const { code, stderr } = await run(`rules readers refresh${only}`);
    faults.clear();
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /s3cret/);
    assert.equal(code, 1);
  }
  assert.deepEqual(await loadReaders(client), before);
});

test("past the size of a key a query log keeps its most frequent queries, and another source has parts", async () => {
  const expressions = Array.from({ length: 300 }, (_, line) => {
    return { file: "big", line, place: "", text: randomBytes(4_000).toString("hex") };
  });
  const source = { name: "big", readMillis: 1, expressions, problems: [] };
  const parts = { prefix: "_kv/default_env/quorate-rules/@reader-parts/" };
  for (const readMillis of [1, 2]) {
    const large = { ...source, kind: "files" as const, readMillis };
    await saveReaders(client, large);
    assert.deepEqual((await loadReaders(client)).sources[0], large);
    assert.equal((await client.range(parts, { keysOnly: true })).count, 2);
  }
  const saved = await saveReaders(client, { ...source, kind: "query-log" });
  assert.match(saved.problems.join(), /only the 2\d\d most frequent of 300 queries/);
  assert.deepEqual(saved.expressions, expressions.slice(0, saved.expressions.length));
  assert.ok(await forgetReaders(client, "big"));
  assert.equal((await client.range(parts)).count, 0);
  await client.put("_kv/default_env/quorate-rules/@readers/files/big", "rubbish");
  assert.match(foundOf(await loadReaders(client)).problems.join(), /damaged/);
  await forgetReaders(client, "big");
});

test("a user who may not change rules is told which permission they need", async () => {
  for (const name of ["root", "ann"]) await client.auth.userAdd({ name, password: "secret" });
  await client.auth.userGrantRole({ user: "root", role: "root" });
  await client.auth.authEnable({});
  const { stderr } = await run("rules readers forget big --user=ann:secret");
  assert.match(stderr, /permission denied\nRules need a role that may read the prefix "_kv\/"/);
});
