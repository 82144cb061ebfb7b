/**
 * `quoratectl rules verify` on two mocks; `interop` has the verdicts, and rule-tools the
 * comparison.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { issue, save } from "../../../test/support/certificates.ts";
import { verificationText } from "../src/rules/verify-text.ts";
import { quoratectl } from "./host.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-verify-"));
after(() => rmSync(folder, { recursive: true }));

/** A status, or one steady series, or no series. */
type Reply = number | { value: number; labels?: object; fromSeconds?: number } | undefined;

/** The reply to `silent METRIC` by which a side has no recent sample of that metric. */
const silent = { value: Number.NaN };

const metrics = "a b c d e f g carts gone same x".split(" ");

/**
 * Verifies the first hour of 1970. The expressions are loaded rules, and alerts if they have a `>`.
 * Each metric has two series on the raw side, and one on the other.
 */
async function verify(
  expressions: readonly string[],
  reply: (query: string, isRaw: boolean) => Reply,
  ...flags: string[]
) {
  const seen = new Set<string>();
  const rules = expressions.map((query, at) => ({
    name: `r${at}`,
    query,
    duration: 300,
    type: query.includes(">") ? "alerting" : "recording",
  }));
  await using server = createServer(({ url = "", method, headers }, response) => {
    const { pathname, searchParams } = new URL(url, "http://127.0.0.1");
    const side = pathname.split("/")[1];
    seen.add(`${method} ${side} ${String(headers["x-scope-orgid"])}`);
    const query = searchParams
      .get("query")
      ?.split("\n")[1]
      // The external label makes no difference here.
      ?.replaceAll(/label_replace\((.*?), "site", "", "site", "eu"\)/g, "$1");
    const succeed = (data: unknown) =>
      void response.end(JSON.stringify({ status: "success", data }));
    if (pathname.endsWith("/values")) return succeed(metrics);
    if (query?.startsWith("count by (__name__)")) {
      const values = [[searchParams.get("end"), side === "raw" ? "2" : "1"]];
      const isSilent = (name: string): boolean =>
        query.includes("last_over_time") && reply(`silent ${name}`, side === "raw") === silent;
      const names = metrics.filter((name) => !isSilent(name));
      return succeed({ result: names.map((__name__) => ({ metric: { __name__ }, values })) });
    }
    const own = query === undefined ? undefined : reply(query, side === "raw");
    if (typeof own === "number")
      return void response
        .writeHead(own)
        .end({ 401: "", 414: "too long" }[own] ?? '{"error":"no"}');
    const values = [];
    for (
      let at = Number(searchParams.get("start"));
      at <= Number(searchParams.get("end"));
      at += 15
    )
      if (at >= (own?.fromSeconds ?? 0)) values.push([at, String(own?.value)]);
    const metric = { ...own?.labels, ...(side !== "raw" && { site: "eu" }) };
    succeed({
      result: own ? [{ metric, values }] : [],
      groups: [{ name: "g", rules }],
      yaml: "global: { external_labels: { site: eu } }",
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const outcome = await quoratectl(
    [
      "rules",
      "verify",
      `--raw=${url}/raw`,
      `--aggregated=${url}/other`,
      "--rate=9999",
      ...flags.map((each) => each.replace("URL", url)),
    ],
    { nowMillis: 3_600_000 },
  );
  return { ...outcome, seen: [...seen] };
}

test("rules verify lists what differs, worst first, and what it could not compare", async () => {
  const values: Record<string, (number | undefined)[]> = {
    same: [5, 5],
    "unparsed(x) default 0": [10, 8],
    "max(carts)": [100, 300],
    "max(carts) > 150": [undefined, 300],
  };
  const { code, stdout, seen } = await verify(
    ["same", "unparsed(x) default 0", "max(carts) > 150", "gone", "rate(x[6h])", '{job="a"}'],
    (query, isRaw) => {
      const value = values[query]?.[isRaw ? 0 : 1];
      return value === undefined ? undefined : { value };
    },
    "--tenant=a",
  );
  const text = stdout.replaceAll(/1970-01-01 | \(loaded by Prometheus\)/g, "");
  assert.match(
    text,
    /^22 series become 11: 11 fewer \(50 %\)\.\n11 changed metrics: 8 proved, 2 h/,
  );
  assert.match(text, /g, r4 is not judged: it needs more than 364 minutes of data/);
  assert.match(text, /Unproved:\n {2}gone: .*\n {4}g, r3 is not judged: it has no data to compare/);
  assert.equal(
    text.slice(text.indexOf("Different:")),
    `Different:
  g, r2
    max(carts) > 150
    fires only on aggregated data: {} from 00:05:00Z to 01:00:00Z
    raw 100, aggregated 300 (67 %): {} from 00:02:00Z to 00:58:00Z
    rule: carts
  g, r1
    unparsed(x) default 0
    raw 10, aggregated 8 (20 %): {} from 00:02:00Z to 00:58:00Z
    rule: x

5 expressions from 00:00:00Z to 01:00:00Z:
1 in agreement, 2 different, 1 without data, 1 not run, 0 failed.
Not run, and no evidence: 1 expression that no rule concerns.
`,
  );
  assert.equal(code, 1);
  assert.deepEqual(seen, ["GET raw a", "GET other undefined"]);
});

test("rules verify finds a lost label that only a variable selects", async () => {
  const { stdout } = await verify(
    ['sum(x{pod=~"$pod"})'],
    (query, isRaw) => {
      if (query.startsWith("topk")) return { value: 1, labels: { pod: "a" } };
      return isRaw || query.includes(".*") ? { value: 1 } : undefined;
    },
    "--output=json",
  );
  const [{ verdict, query }] = JSON.parse(stdout).queries;
  assert.deepEqual([verdict, query], ["differs", 'sum(x{pod="a"})']);
});

test("rules verify passes only if every reader was compared and nothing failed", async () => {
  const one = { value: 1 };
  const young = (_: string, isRaw: boolean): Reply => ({ ...one, fromSeconds: isRaw ? 0 : 1_800 });
  const cases: [Parameters<typeof verify>[1], number, RegExp, ...string[]][] = [
    [() => one, 0, /11 proved/],
    [young, 0, /from 1970-01-01 00:32:00Z/],
    [young, 1, /aggregated nothing/, "--from=0"],
    [(_, isRaw) => ({ value: isRaw ? 10 : 9 }), 0, /7 in agreement/, "--tolerance=11%"],
    [() => ({ ...one, fromSeconds: 3_540 }), 3, /only just begun; wait until 1970-01-01 01:05:00Z/],
    [() => 401, 4, /URL, --token-file or --tenant/],
    [(_, isRaw) => (isRaw ? one : 401), 4, /--aggregated-token-file or --aggregated-tenant/],
    [() => 414, 3, /status 414: too long/],
    [() => undefined, 3, /Cannot prove 7 rules/],
    [(query) => (query === "a" ? 400 : one), 3, /not judged: .*refuses the query: no/],
    [(query, isRaw) => (query === "a" && !isRaw ? 422 : one), 1, /Different:\n.*refuses/],
    [(query) => (/^[b-g]$/.test(query) ? 403 : one), 4, /r6.*too many queries before it/],
    [() => one, 128, /are the same/, "--aggregated=URL/raw"],
    [() => one, 128, /a percentage/, "--tolerance=0.05"],
    [() => one, 128, /longer than 4m/, "--from=3500000"],
  ];
  for (const [reply, expected, message, ...flags] of cases) {
    const { code, stdout, stderr } = await verify("a b c d e f g".split(" "), reply, ...flags);
    assert.match(stdout + stderr, message);
    assert.equal(code, expected, String(message));
  }
});

test("rules verify says which readers it lacks, and then proves nothing", async () => {
  const file = join(folder, "dashboard.json");
  const panel = (expr: string) => JSON.stringify({ title: "d", panels: [{ targets: [{ expr }] }] });
  for (const [text, expected, message] of [
    [undefined, 0, /No dashboards were given/],
    [panel("sum(rate(${metric}[1m]))"), 0, /Names no metric, and so is not checked: d /],
    ["", 3, /dashboard.json: it is empty/],
    ["<!DOCTYPE html><title>Grafana</title>", 3, /it is a web page/],
    ['{"extra":null,"message":"Unauthorized","statusCode":401}', 3, /an error response/],
    ['{"title":"d","panels":[]}', 3, /the given readers have no expression/],
  ] as const) {
    if (text !== undefined) writeFileSync(file, text);
    const flags = text === undefined ? [] : [`--expressions=${file}`];
    const { code, stderr } = await verify(["a"], () => ({ value: 1 }), ...flags);
    assert.match(stderr, message);
    assert.equal(code, expected, String(message));
  }
});

test("rules verify counts an alert of a file once if it is loaded, and twice if it has changed", async () => {
  const file = join(folder, "alerts.yaml");
  const loaded = 'sum by (a) (rate(x{a="1",b="2"}[1m])) / y > 0.5';
  for (const [expr, readers] of [
    [loaded, [1]],
    [`sum(rate(x{b='2', a="1"}[60s])) by(a) # why\n/y > .50\n`, [1]],
    [loaded.replace("0.5", "0.6"), [1, 1]],
    [loaded.replace('"2"', '"3"'), [1, 1]],
  ] as const) {
    const rules = [{ alert: "r0", expr, for: "5m" }];
    writeFileSync(file, JSON.stringify({ groups: [{ name: "g", rules }] }));
    const { stdout } = await verify(
      [loaded],
      () => ({ value: 1 }),
      `--expressions=${file}`,
      "--output=json",
    );
    const counts = JSON.parse(stdout).queries.map((each: { readers: [] }) => each.readers.length);
    assert.deepEqual(counts, readers, expr);
  }
});

test("--cacert serves Prometheus and Grafana in suggest as in verify, also after a redirect", async () => {
  const own = issue("server", { hosts: ["127.0.0.1"], isCa: true });
  await using server = createTlsServer({ cert: own.cert, key: own.key }, ({ url }, response) =>
    response.writeHead(url === "/moved" ? 401 : 307, { location: "/moved" }).end(),
  ).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const cacert = `--cacert=${save(folder, own).certFile}`;
  for (const words of [
    ["suggest", "--ignore-stored", "--unread=aggregate", `--prometheus=${url}`],
    ["verify", `--raw=${url}`, `--aggregated=${url}/other`],
  ])
    for (const grafana of [[], [`--grafana=${url}`]])
      assert.match((await quoratectl(["rules", ...words, ...grafana, cacert])).stderr, /\b401\b/);
});

test("rules verify counts a metric as gone once only the raw side gets its samples", async () => {
  const { code, stdout } = await verify(["a"], (query, isRaw) => {
    const isSilent = query === "silent b" || (query === "silent a" && !isRaw);
    return isSilent ? silent : { value: 1 };
  });
  assert.match(stdout, /Harmful:\n {2}a: 2 series become 0/);
  assert.match(stdout, / b: 2 series become 1/);
  assert.equal(code, 1);
});

test("rules verify counts no metric as gone if the server hides its latest samples", async () => {
  const { stdout } = await verify(["a"], (query, isRaw) =>
    query.startsWith("silent") && !isRaw ? silent : { value: 1 },
  );
  assert.match(stdout, / a: 2 series become 1/);
});

test("rules verify takes no metric for gone that the server hid only from its first query", async () => {
  let asked = 0;
  const { code, stdout } = await verify(["a"], (query, isRaw) => {
    const isHidden = query === "silent a" && !isRaw && (asked += 1) === 1;
    return isHidden ? silent : { value: 1 };
  });
  assert.match(stdout, / a: 2 series become 1/);
  assert.equal(code, 0);
});

test("rules verify calls only a saving of everything 100 %", () => {
  const range = { startMillis: 0, endMillis: 0, stepMillis: 1, delayMillis: 0, tolerance: 0 };
  const empty = { ...range, rules: [], queries: [], serverDifferences: [], warnings: [] };
  const textOf = (saved: number): string =>
    verificationText({ ...empty, saving: { series: 4_650, saved } }, true);
  assert.match(textOf(4_633), /^4650 series become 17: 4633 fewer \(99\.6 %\)/);
  assert.match(textOf(4_650), /\(100 %\)/);
});
