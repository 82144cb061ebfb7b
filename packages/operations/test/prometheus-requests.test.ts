import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { gzipSync } from "node:zlib";
import type { PlacedExpression } from "@quorate/rule-tools";
import { parseSelector, prometheusMetric } from "@quorate/rules";
import { partsOf } from "../src/series/metric-parts.ts";
import { selectorOfName } from "../src/series/prometheus-forms.ts";
import { loadedRules } from "../src/advice/loaded-rules.ts";
import { findReaders, suggest } from "../src/advice/suggest.ts";
import { request } from "../src/index.ts";
import { ask } from "../src/series/prometheus.ts";
import { textSource } from "../src/series/read-series.ts";
import { type RemoteSource, requestTo } from "../src/series/remote-source.ts";
import { streamSeries } from "../src/series/stream-series.ts";

type Response = readonly [status: number, body: unknown];

const success = (data: unknown, more = {}): Response => [200, { status: "success", data, ...more }];
const now = success({ result: [{ value: [4_000, "1"] }] });

/** A server that compresses its responses, and the URLs that it is asked for. */
async function serve(
  context: TestContext,
  respond: (path: string, query: string) => Response,
): Promise<{ source: RemoteSource; asked: URL[] }> {
  const asked: URL[] = [];
  const server = createServer(({ url: target = "" }, response) => {
    const url = new URL(target, "http://server");
    asked.push(url);
    const query = url.searchParams.get("query")?.replace(/^#.*\n/, "") ?? "";
    const [status, body] = respond(url.pathname.replace("/api/v1/", ""), query);
    response.writeHead(status, { "content-encoding": "gzip" }).end(gzipSync(JSON.stringify(body)));
  }).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { source: { url, signal: context.signal }, asked };
}

test("a partial list of series fails, and a remark on the query does not", async (context) => {
  let more = {};
  const { source } = await serve(context, (path, query) => {
    if (query === "vector(1)") return now;
    if (path.endsWith("/values")) return success(["a", "b", "c"]);
    const result = [{ metric: { __name__: "a" } }];
    return success({ result }, query.includes('"a"') ? more : {});
  });
  const read = (): ReturnType<typeof streamSeries> =>
    streamSeries({ prometheus: source }, () => {});
  for (more of [{ isPartial: true }, { warnings: ["PromQL info: odd", "a store is away"] }])
    await assert.rejects(read(), { code: "unreachable", message: /its response is partial/ });
  more = {
    isPartial: false,
    warnings: ["PromQL info: odd", "PromQL warning: odder", "not implemented"],
  };
  assert.deepEqual((await read()).gaps, []);
});

test("a series counts once, within a metric of Prometheus and across sources", async (context) => {
  const { source } = await serve(context, (path, query) => {
    if (query === "vector(1)") return now;
    if (path.endsWith("/values")) return success(["a", "b"]);
    const metric = { __name__: query.includes('"a"') ? "a" : "b", job: "j" };
    return success({ result: [{ metric }, { metric }] });
  });
  const alone = await streamSeries({ prometheus: source, limit: 2 }, () => {});
  assert.deepEqual([alone.count, alone.gaps], [2, []]);
  const cut = await streamSeries({ prometheus: source, limit: 1 }, () => {});
  assert.deepEqual([cut.count, cut.gaps], [1, ["Only the first 1 series are looked at."]]);
  const texts = [textSource("text", 'a{job="j"} 1\n')];
  assert.equal((await streamSeries({ prometheus: source, texts }, () => {})).count, 2);
});

test("a query that has timed out is not sent again", async (context) => {
  const timeouts: Response[] = [
    [503, { errorType: "timeout", error: "too slow" }],
    [500, { errorType: "internal", error: "context deadline exceeded" }],
    [504, "a gateway's page"],
  ];
  for (const timeout of timeouts) {
    const { source, asked } = await serve(context, () => timeout);
    await assert.rejects(ask(source, "query", []), { code: "bad-response", message: /timed out/ });
    assert.equal(asked.length, 1);
  }
});

test("a query is sent again if the server was only away", async (context) => {
  const responses: Response[] = [[503, "Service Unavailable"]];
  const { source } = await serve(context, () => responses.pop() ?? now);
  assert.equal((await ask(source, "query", []))["status"], "success");
});

test("a response that is still coming at the time limit is not fetched again", async (context) => {
  const server = createServer((_, response) => void response.write("{")).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const retries: string[] = [];
  const onProgress = (line: string): void => void retries.push(line);
  const sent = requestTo({ url, signal: context.signal, onProgress }, "api/v1/query", [], 300);
  await assert.rejects(request(sent), /has not responded in time/);
  assert.deepEqual(retries, []);
});

test("a query escapes the replacement character, which PromQL takes for invalid text", () => {
  const source = { url: "http://server", signal: new AbortController().signal };
  const { url } = requestTo(source, "api/v1/query", [["query", 'x{path="/caf\ufffd"}']], 1);
  assert.equal(url.searchParams.get("query"), String.raw`x{path="/caf\ufffd"}`);
});

test("a large metric is read in parts that have each series once", async (context) => {
  const pods = Array.from({ length: 600 }, (_, at) => `shop.(${at})|"é\\`);
  const all = ["", ...pods].flatMap((pod) =>
    Array.from({ length: 20 }, (_, at) => ({ __name__: "x", h: `${at}`, ...(pod && { pod }) })),
  );
  const metrics = all.map((labels) =>
    prometheusMetric(Object.entries(labels).map(([name, value]) => ({ name, value }))),
  );
  const selected: number[] = [];
  const select = (selector: string): readonly unknown[] => {
    const parsed = parseSelector(selector);
    const found = metrics.flatMap((each, at) => (parsed.matches(each) ? { metric: all[at] } : []));
    selected.push(found.length);
    return found;
  };
  const data: Record<string, unknown> = {
    "status/tsdb": { seriesCountByMetricName: [{ name: "x", value: all.length }] },
    labels: ["__name__", "h", "pod"],
    "label/__name__/values": ["x"],
    "label/h/values": [...new Set(all.map(({ h }) => h))],
    "label/pod/values": pods,
  };
  const { source, asked } = await serve(context, (path, query) => {
    if (query === "vector(1)") return now;
    if (path !== "query") return success(data[path]);
    const selector = /\{.*\}/.exec(query)?.[0] ?? "";
    return success({ result: select(selector) });
  });
  const found = await streamSeries({ prometheus: source }, () => {});
  assert.equal(found.count, all.length);
  assert.equal(
    selected.reduce((sum, each) => sum + each),
    all.length,
  );
  assert.equal((await found.cadencesOf(["x"])).size, 1);
  assert.ok(Math.max(...selected) <= 5_000, `a query selects ${Math.max(...selected)} series`);
  assert.ok(asked.every(({ href }) => href.length < 4_000));
});

test("long values with ids take few parts, and a value that begins others is in just one", async () => {
  const ids = Array.from({ length: 30_000 }, (_, at) =>
    createHash("md5").update(`${at}`).digest("hex"),
  );
  const paths = ["/", "/😀", "/😀/", "/😀/a\nb", ...ids.map((id) => `/😀/${id}/orders`)];
  const parts = await partsOf(paths.length, async (path) => (path === "labels" ? ["path"] : paths));
  assert.ok(parts.length <= 12, `${parts.length} parts`);
  const selectors = parts.map((part) => parseSelector(selectorOfName("x", part)));
  for (const value of paths.slice(0, 500)) {
    const metric = prometheusMetric([
      { name: "__name__", value: "x" },
      { name: "path", value },
    ]);
    assert.equal(selectors.filter((each) => each.matches(metric)).length, 1, value);
  }
  // In Prometheus 2, a dot matches a line break only where a flag says so.
  const patterns = parts.flat().map(({ value }) => value.replaceAll("(?s:.*)", ""));
  assert.ok(patterns.every((pattern) => !pattern.includes(".*")));
});

for (const [name, status, listing] of [
  ["cuts its list of values", { totalSeries: 6_000 }, success(["a", "b"])],
  ["does not list labels", {}, [404, "not found"]],
] as const)
  test(`a large metric is read whole from a server that ${name}`, async (context) => {
    const result = ["a", "b", "c"].map((id) => ({ metric: { __name__: "x", a: id } }));
    const sizes = { ...status, seriesCountByMetricName: [{ name: "x", value: 6_000 }] };
    const { source } = await serve(context, (path, query) => {
      if (query === "vector(1)") return now;
      if (path === "query") return success({ result: query.includes("a=") ? [] : result });
      if (path === "label/__name__/values") return success(["x"]);
      return path.startsWith("label") ? listing : success(sizes);
    });
    assert.equal((await streamSeries({ prometheus: source }, () => {})).count, 3);
  });

const panel: PlacedExpression = { file: "shop.json", line: 1, place: "Shop", text: "sum(x)" };
const alert: PlacedExpression = { ...panel, rule: { kind: "alert", name: "Busy" } };
const inGrafana: PlacedExpression = {
  ...panel,
  rule: { kind: "alert", name: "Busy", evaluator: "grafana" },
};
const refusal: Response = [401, { status: "error", error: "invalid scope requested" }];
const queriesOnly = (path: string): Response => (path === "query" ? now : refusal);

test("without the right to list rules, only rule files stand for them", async (context) => {
  const { source } = await serve(context, queriesOnly);
  await assert.rejects(loadedRules(source), /not the list of rules; give the rule files with/);
  const countsOf = async (given: readonly PlacedExpression[]): Promise<unknown> => {
    const { problems, warnings } = await loadedRules(source, given);
    return { problems: problems.length, warnings: warnings.length };
  };
  assert.deepEqual(await countsOf([panel, inGrafana]), { problems: 1, warnings: 0 });
  assert.deepEqual(await countsOf([panel, alert]), { problems: 0, warnings: 1 });
});

test("credentials that allow nothing still fail", async (context) => {
  const { source } = await serve(context, () => [403, ""]);
  await assert.rejects(loadedRules(source, [alert]), { remedy: "credentials" });
});

test("suggest takes no metric for unread while a server's rules are missing", async (context) => {
  const { source } = await serve(context, queriesOnly);
  const readers = await findReaders({ expressions: [panel], problems: [], warnings: [] }, source);
  assert.match(readers.warnings[0]?.message ?? "", /^Not checked: The alerts and recording rules/);
  const base = {
    readers,
    stored: new Map(),
    settings: { passesOriginals: true, latenessMillis: 15_000 },
    sources: { prometheus: source },
  };
  const usual = { intervalMillis: 60_000, scrapeIntervalMillis: 15_000, keptLabels: [] };
  for (const dropsUnread of [true, false]) {
    const options = { ...usual, leastSaving: 1, dropsUnread, aggregatesUnread: !dropsUnread };
    await assert.rejects(suggest({ ...base, options }), /Cannot tell which metrics are unread/);
  }
});

test("rules are listed without their active alerts", async (context) => {
  const { source, asked } = await serve(context, () => success({ groups: [] }));
  await loadedRules(source);
  assert.equal(asked[0]?.searchParams.get("exclude_alerts"), "true");
});
