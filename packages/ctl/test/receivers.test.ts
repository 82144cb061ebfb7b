/** The readers at a receiver, with one mock for a scraper, some stores and a Grafana. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, beforeEach, test } from "node:test";
import { toFields } from "@quorate/platform";
import { startMemberInProcess } from "../../../test/support/member-in-process.ts";
import { atStore } from "./at-store.ts";
import { quoratectl } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quoratectl-"));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const names = ["disk_used", "idle_threads", "local_only", "orders_total", "wait_seconds"];
/** The responses by path. A number is a status. */
const responses = new Map<string, unknown>();
const asked: string[] = [];
const success = (data: unknown): object => ({ status: "success", data });

function rulesOf(...queries: readonly string[]): object {
  const rules = queries.map((query) => ({ name: "Alert", type: "alerting", query }));
  return success({ groups: [{ name: "g", rules }] });
}

function writeTo(...urls: readonly string[]): void {
  const yaml = JSON.stringify({ remote_write: urls.map((url) => ({ url })) });
  responses.set("/scraper/api/v1/status/config", success({ yaml }));
}

function resultOf(query: string): readonly object[] {
  asked.push(query);
  const value = [1_000_000, "1"];
  if (query === "vector(1)") return [{ metric: {}, value }];
  if (query.includes("quorate_aggregator")) return [{ metric: { instance: "127.0.0.1:3" }, value }];
  const name = /\n\{__name__="(\w+)"\}$/.exec(query)?.[1];
  const sample = name === "wait_seconds" ? { histogram: value } : { value };
  return name === undefined ? [] : [{ metric: { __name__: name, job: "a" }, ...sample }];
}

const server = createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url ?? "", "http://mock");
  const { authorization, "x-scope-orgid": tenant } = request.headers;
  const isDenied = pathname.startsWith("/locked") && `${authorization} ${tenant}` !== "Bearer t a";
  const isQuery = /^\/(?:scraper|paid|locked)\/api\/v1\/query$/.test(pathname);
  const own = isQuery
    ? success({ result: resultOf(searchParams.get("query") ?? "") })
    : responses.get(searchParams.get("page") === "2" ? "empty" : pathname);
  const body = isDenied ? 401 : (own ?? 404);
  if (typeof body === "number") response.writeHead(body).end('{"message":"No"}');
  else response.end(JSON.stringify(body));
}).listen(0, "127.0.0.1");
await once(server, "listening");
const base = `http://127.0.0.1:${Reflect.get(Object(server.address()), "port")}`;
const paid = `--receiver=${base}/paid`;

beforeEach(() => {
  responses.clear();
  asked.length = 0;
  responses.set("empty", []);
  responses.set("/scraper/api/v1/label/__name__/values", success(names));
  responses.set("/scraper/api/v1/rules", rulesOf("local_only > 0"));
  responses.set("/paid/api/v1/rules", rulesOf("disk_used > 0.9"));
  writeTo(`${base}/paid/push`);
});

after(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

function dashboardOf(expr: string): string {
  const panels = [{ targets: [{ expr }] }, { datasource: { type: "loki" }, targets: [{ expr }] }];
  return `--expressions=${file("dashboard.json", JSON.stringify({ panels }))}`;
}

const suggest = ["rules", "suggest", `--prometheus=${base}/scraper`];

/** The metrics that `--relabel` keeps beside that of the dashboard, and what it prints. */
async function relabel(
  flags: readonly string[],
  panel = "orders_total",
): Promise<{ readonly kept: readonly string[]; readonly text: string }> {
  const words = [...suggest, "--relabel=prometheus", dashboardOf(panel), ...flags];
  const { stdout: text, stderr, code } = await quoratectl(words);
  assert.equal(code, 0, stderr);
  const patterns = Array.from(text.matchAll(/^ +regex: '(.*)'$/gm), ([, each]) => `^(?:${each})$`);
  const kept = names.filter((name) => name !== panel && !patterns.some((it) => name.match(it)));
  return { kept, text };
}

test("the receiver's rules keep their metrics, and then those of the scraper keep none", async () => {
  const { kept, text } = await relabel([paid]);
  assert.deepEqual(kept, ["disk_used"]);
  assert.doesNotMatch(text, /WARNING: The rules/);
  assert.match(text, /Skipped 1 query in the files/);
});

test("the output begins with a receiver whose rules were not read, without its credentials", async () => {
  writeTo("http://me:s3cret@127.0.0.1:1/push?key=s3cret");
  const warning =
    /^ *# WARNING: The rules of the receiver http:\/\/127.0.0.1:1\/push were not read/;
  const { kept, text } = await relabel([]);
  assert.deepEqual(kept, ["local_only"]);
  assert.match(text, warning);
  assert.doesNotMatch(text, /s3cret/);
  const { stdout } = await quoratectl([...suggest, "--ignore-stored", dashboardOf("orders_total")]);
  assert.match(stdout, warning);
});

const other = "http://127.0.0.1:1/push";
const sights: ReadonlyArray<readonly [string, readonly string[], readonly string[], number]> = [
  ["a cluster that takes writes at another host", [other], [paid], 0],
  ["a second receiver", [`${base}/paid/push`, other], [paid], 1],
  ["a second workspace on the same host", [`${base}/b/push`, `${base}/paid/push`], [paid], 1],
  ["a receiver that is set aside", [other], [`--set-aside=${other}`], 0],
  ["an aggregator on its default port", ["http://127.0.0.1:7206/api/v1/write"], [], 0],
  ["an aggregator that is scraped", ["http://127.0.0.1:3/api/v1/write"], [], 0],
  ["a receiver beside an aggregator and its store", ["http://127.0.0.1:3/", other], [paid], 1],
];
for (const [title, urls, flags, count] of sights)
  test(`${count} receivers are unseen with ${title}`, async () => {
    writeTo(...urls);
    const { text } = await relabel(flags);
    assert.equal(text.match(/WARNING: The rules of/g)?.length ?? 0, count, text);
  });

test("a receiver without a list of rules is unseen, and a wrong address fails", async () => {
  responses.delete("/paid/api/v1/rules");
  assert.match(
    (await relabel([paid])).text,
    /^ *# WARNING: .*paid were not read: it lists no rules/,
  );
  await assert.rejects(relabel([`--receiver=${base}/wrong`]), /expected the API of Prometheus/);
});

test("the receiver has credentials of its own", async () => {
  responses.set("/locked/api/v1/rules", rulesOf("disk_used > 0.9"));
  const locked = `--receiver=${base}/locked`;
  const signIn = [`--receiver-token-file=${file("token", "t")}`, "--receiver-tenant=a"];
  assert.deepEqual((await relabel([locked, ...signIn])).kept, ["disk_used"]);
  await assert.rejects(relabel([locked]), /expected credentials.*--receiver-token-file/);
  await assert.rejects(relabel(signIn), /need --receiver URL/);
});

test("the receiver's rules do not make up for given readers without PromQL", async () => {
  await assert.rejects(relabel([paid], ""), /The given readers have no/);
});

test("a native histogram stays for the readers of the names that a store gives it", async () => {
  for (const panel of ['wait_seconds_bucket{le="1"}', "sum(rate(wait_seconds_count[5m]))"])
    assert.ok((await relabel([paid], panel)).kept.includes("wait_seconds"), panel);
  assert.ok(!(await relabel([paid], "idle_threads_count")).kept.includes("idle_threads"));
});

test("the rules of Grafana's data sources count, and one that fails is named first", async () => {
  const sources = Object.entries({ paid: "/paid", own: "/scraper", dead: "/dead" });
  responses.set("/g/api/search", []);
  responses.set("/g/api/library-elements", { result: { elements: [] } });
  responses.set("/g/api/ruler/grafana/api/v1/rules", {});
  responses.set(
    "/g/api/datasources",
    sources.map(([uid, path]) => ({ uid, name: uid, type: "prometheus", url: base + path })),
  );
  responses.set("/g/api/prometheus/paid/api/v1/rules", rulesOf("disk_used > 0.9"));
  responses.set("/g/api/prometheus/own/api/v1/rules", rulesOf("local_only > 0"));
  responses.set("/g/api/prometheus/dead/api/v1/rules", 502);
  const grafana = `--grafana=${base}/g`;
  const { kept, text } = await relabel([grafana]);
  assert.deepEqual(kept, ["disk_used", "local_only"]);
  assert.match(text, /^ *# WARNING: .*data source "dead" fails/);
  const aside = `--set-aside=${base}/g/connections/datasources/edit/dead`;
  assert.deepEqual((await relabel([grafana, aside])).kept, ["disk_used"]);
});

test("VictoriaMetrics' counts keep what strangers have queried, however many at once", async () => {
  const keptWith = async (ages: readonly number[], ...flags: string[]): Promise<unknown> => {
    const records = names.map((metricName, at) => ({
      metricName,
      lastQueryRequestTimestamp: ages[at] ? Math.round(Date.now() / 1_000) - ages[at] : 0,
    }));
    responses.set("/paid/api/v1/status/metric_names_stats", { status: "success", records });
    return (await relabel([paid, ...flags])).kept;
  };
  const both = ["disk_used", "idle_threads"];
  assert.deepEqual(await keptWith([5, 5, 0, 5, 0]), both, "beside known readers");
  assert.deepEqual(await keptWith([5, 5, 0, 5, 0], "--set-aside=idle_threads"), ["disk_used"]);
  assert.deepEqual(await keptWith([5, 40 * 86_400, 0, 5, 0]), ["disk_used"], "long ago");
  assert.deepEqual(await keptWith([5, 603, 602, 601, 600]), [
    ...both,
    "local_only",
    "wait_seconds",
  ]);
});

test("a server that counts queries gets none for a metric that no known reader names", async () => {
  const records = [{ metricName: "idle_threads", lastQueryRequestTimestamp: Date.now() / 1_000 }];
  responses.set("/scraper/api/v1/status/metric_names_stats", { status: "success", records });
  responses.set("/scraper/api/v1/series", success([{ __name__: "wait_seconds", job: "a" }]));
  const { kept } = await relabel([`--receiver=${base}/scraper`]);
  assert.ok(!kept.includes("wait_seconds"));
  assert.deepEqual(
    names.filter((name) => asked.some((query) => query.includes(name))),
    ["local_only", "orders_total"],
  );
});

test("refresh stores a receiver's rules, even none, and suggest then counts it as seen", async () => {
  await using store = await startMemberInProcess();
  const { ok } = atStore(() => store.endpoints.join());
  for (const queries of [["disk_used > 0.9"], []]) {
    responses.set("/paid/api/v1/rules", rulesOf(...queries));
    assert.match(
      await ok(`rules readers refresh ${paid}`),
      RegExp(`paid +rules +${queries.length} `),
    );
    const advice = await ok([...suggest, dashboardOf("orders_total"), "-o json"].join(" "));
    assert.deepEqual(toFields(JSON.parse(advice))["unseen"], []);
  }
});
