import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { parseExpressions, readExpressions } from "../src/advice/read-expressions.ts";
import { listingComment } from "../src/series/prometheus.ts";

test("readExpressions reads query logs and what is compressed, and names what it cannot read", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-expressions-"));
  t.after(() => rm(folder, { recursive: true }));
  const entry = (query: string): string =>
    `${JSON.stringify({ params: { query, step: 0 }, padding: "x".repeat(10_000) })}\n`;
  const files = {
    "board.yaml": `spec: { gzipJson: ${gzipSync('{"expr": "a"}').toString("base64")} }`,
    "cut.json.gz": gzipSync("{}").subarray(0, 12),
    // More than is parsed as a whole.
    "query.log": `${entry("b").repeat(4_000)}${entry("c")}{"params":{"que`,
    "query.log.1.gz": gzipSync(`${entry("d")}rubbish\n${entry("b")}${entry(`${listingComment}e`)}`),
    "README.md": "expr: no",
    "scaler.yaml": "query: sum(f)",
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
  const { expressions, problems, warnings } = await readExpressions([folder]);
  assert.deepEqual(
    expressions.map(({ line, text }) => `${line} ${text}`),
    ["1 a", "1 b", "4001 c", "1 d"],
  );
  assert.deepEqual(
    problems.map((problem) => problem.slice(folder.length + 1).split(" ")[0]),
    ["cut.json.gz:", "query.log.1.gz:2:"],
  );
  assert.match(warnings.join(), /^No expression was taken from \S+README.md, \S+scaler.yaml\.$/);
});

test("a file that cannot be opened fails the reading, unless it may be lacking", async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "quorate-expressions-"));
  t.after(() => rm(folder, { recursive: true }));
  await mkdir(join(folder, "a.rules"));
  await symlink("nowhere", join(folder, "b.yaml"));
  await assert.rejects(readExpressions([folder]), /b\.yaml: .*\n.*set-aside/);
  const { problems } = await readExpressions([folder], (file) => file.endsWith("b.yaml"));
  assert.match(problems.join(), /b\.yaml: /);
});

test("the logs of query frontends are read among their other lines, the most frequent query first", async () => {
  const head = "level=info ts=2026-01-31T12:00:00.1Z caller=handler.go:430";
  const json = { ts: "2026-01-31T12:00:00Z", caller: "handler.go:430", param_query: "c" };
  const lines = [
    `${head} msg="server listening, not param_query=no"`,
    `${head} msg="query stats" status_code=200 param_query=a status=success`,
    String.raw`${head} msg="slow query detected" param_query="sum(b{x=\"\\\\d\"})\n> 0" param_time=1`,
    `${head} msg="query stats" status_code=400 param_query="sum("`,
    `${head} msg="query stats" param_query="sum(cut`,
    `2026-01-31T12:00:00Z stderr F ${JSON.stringify(json)}`,
    JSON.stringify({ log: `${head} param_query=c\n`, stream: "stderr" }),
  ];
  const { expressions, problems } = await parseExpressions([
    { name: "frontend.log", text: lines.join("\n") },
    { name: "quiet.log", text: `${head} msg=started` },
  ]);
  assert.deepEqual(
    expressions.map(({ text }) => text),
    ["c", "a", 'sum(b{x="\\\\d"})\n> 0'],
  );
  assert.deepEqual(problems, [
    "frontend.log:5: no entry of a query log (1 such line)",
    "quiet.log: a log without queries",
  ]);
});

test("every logged request that selects series becomes a query, which counts if it recurs", async () => {
  const line = (path: string, parameters: string, message = "query stats"): string =>
    `ts=2026-01-31T12:00:00Z caller=handler.go:430 msg="${message}" path=/api/v1/${path} ${parameters}`;
  const lines = [
    line("label/pod/values", String.raw`param_match[]="a{x=\"},\",y=\"1\"},b"`),
    line("labels", "param_match[]=c"),
    'msg="slow query detected" path=/api/v1/series param_match[]=d',
    line("cardinality/label_values", "param_label_names[]=node,zone param_selector=e"),
    line("read", String.raw`param_matchers_0="__name__=\"f\"" param_matchers_1="{__name__=\"g\"}"`),
    line("query", "param_query=h"),
    line("query", "param_query=h", "slow query detected"),
    line("query_range", "param_query=h"),
    line("query", String.raw`param_query="rate(i{pod=\"a\"}[1m])"`),
    line("query", String.raw`param_query="rate(i{pod=\"b\"}[5m])"`),
  ];
  const { expressions } = await parseExpressions([
    { name: "frontend.log", text: lines.join("\n") },
  ]);
  assert.deepEqual(
    expressions.map(({ text, isLoggedOnce }) => (isLoggedOnce ? text : `${text} recurs`)),
    [
      "h",
      'group by (pod) (a{x="},",y="1"})',
      "group by (pod) (b)",
      "group by () (c)",
      "group without () (d)",
      "group by (node, zone) (e)",
      '{__name__="f"}',
      '{__name__="g"}',
      'rate(i{pod="a"}[1m]) recurs',
      'rate(i{pod="b"}[5m]) recurs',
    ],
  );
});

test("the log of a container with Prometheus 3 has its own lines among the queries", async () => {
  const time = "2026-01-31T12:00:00.000Z";
  const own = `time=${time} level=INFO source=main.go:1 msg="Server is ready"`;
  const json = JSON.stringify({ time, level: "INFO", source: "head.go:2", msg: "Head GC" });
  const entry = JSON.stringify({ time, msg: "promql query logged", params: { query: "sum(a)" } });
  const prefixes = ["", `${time} `, `${time} stderr F `, "prometheus-1  | ", "[pod/p-0/main] "];
  const logs = prefixes.map((prefix) => [own, json, entry, own].map((line) => prefix + line));
  const parts = [`${time} stdout P ${entry.slice(0, 50)}`, `${time} stdout F ${entry.slice(50)}`];
  logs.push([own, own, ...parts.toSpliced(1, 0, `${time} stderr F ${own}`), own]);
  for (const lines of logs) {
    const text = lines.join("\n");
    const { expressions, problems } = await parseExpressions([{ name: "container.log", text }]);
    assert.deepEqual([expressions.map((each) => each.text), problems], [["sum(a)"], []], text);
  }
});
