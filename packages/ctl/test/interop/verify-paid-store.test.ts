/**
 * `quoratectl rules verify` at a store that two clusters share, and that has rules of its own. The
 * raw side is the cluster `eu`. A gateway in front of the store stands for its ruler and its
 * sign-in.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Verification } from "@quorate/operations";
import { Prometheus, remoteWrite } from "../../../../test/support/prometheus.ts";
import { encodeSamples, type Sample } from "../../../../test/support/traffic/write-request.ts";
import { quoratectl } from "../host.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-verify-"));
const scraperRules = join(folder, "scraper.yaml");
const idle = { alert: "Idle", expr: "idle_threads > 99" };
writeFileSync(scraperRules, JSON.stringify({ groups: [{ name: "own", rules: [idle] }] }));
const [raw, store] = await Promise.all([
  Prometheus.start({ global: { external_labels: { cluster: "eu" } }, rule_files: [scraperRules] }),
  Prometheus.start({}),
]);
after(async () => {
  await Promise.all([raw, store].map((each) => each[Symbol.asyncDispose]()));
  rmSync(folder, { recursive: true });
});

const endMillis = 1_800_000;
const samples = { raw: new Array<Sample>(), store: new Array<Sample>() };
for (let atMillis = 0; atMillis <= endMillis; atMillis += 15_000) {
  const add = (labels: Sample["labels"], isSent: boolean, value = atMillis / 1_000): void => {
    samples.raw.push({ labels, atMillis, value });
    if (isSent) samples.store.push({ labels: { cluster: "eu", ...labels }, atMillis, value });
    // The other cluster sends everything, and so does a scraper without external labels.
    if (labels["cluster"] !== undefined) return;
    samples.store.push({ labels: { ...labels, cluster: "us" }, atMillis, value });
    samples.store.push({ labels, atMillis, value });
  };
  add({ __name__: "up" }, true, 1);
  add({ __name__: "shards", cluster: "db" }, true, 1);
  add({ __name__: "idle_threads" }, false, 3);
  add({ __name__: "thinned_total" }, atMillis % 60_000 === 0);
  for (const pod of ["a", "b"]) {
    add({ __name__: "requests_total", code: "200", pod }, false);
    add({ __name__: "requests_total", code: "500", pod }, pod === "a");
  }
  const total = { __name__: "requests_total", cluster: "eu", code: "200" };
  samples.store.push({ labels: total, atMillis, value: atMillis / 500 });
  samples.store.push({ labels: { __name__: "all:up", cluster: "eu" }, atMillis, value: 1 });
}
await remoteWrite(raw.url, encodeSamples(samples.raw));
await remoteWrite(store.url, encodeSamples(samples.store));

const recording = { name: "all:up", type: "recording", query: "sum by (cluster) (up)" };

interface Case {
  readonly panels?: readonly string[];
  /** The rules that the store lists, or the status with which it refuses to. */
  readonly ruler?: readonly object[] | number;
  readonly file?: object;
  readonly flags?: readonly string[];
  readonly range?: readonly [fromMillis: number, toMillis: number];
}

async function verify({ panels = ["up"], ruler = [recording], file, flags = [], range }: Case) {
  const [from, to] = range ?? [0, endMillis];
  await using gateway = createServer(({ url = "", headers }, response) => {
    if (url === "/token")
      return void response
        .setHeader("content-type", "application/json")
        .end('{"access_token":"pass","token_type":"Bearer"}');
    if (headers.authorization !== "Bearer pass") return void response.writeHead(401).end();
    if (!url.startsWith("/api/v1/rules"))
      return void request(store.url + url, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode ?? 500)),
      ).end();
    if (typeof ruler === "number") return void response.writeHead(ruler).end();
    const groups = [{ name: "paid", rules: ruler }];
    response.end(JSON.stringify({ status: "success", data: { groups } }));
  }).listen(0, "127.0.0.1");
  await once(gateway, "listening");
  const url = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`;
  const dashboard = join(folder, "shop.json");
  const targets = panels.map((expr) => ({ expr }));
  writeFileSync(dashboard, JSON.stringify({ title: "shop", panels: [{ targets }] }));
  const { stdout, stderr } = await quoratectl(
    [
      ...["rules", "verify", `--raw=${raw.url}`, `--aggregated=${url}`, "--output=json"],
      ...[`--from=${from}`, `--to=${to}`, "--rate=9999", `--expressions=${dashboard}`],
      `--aggregated-oauth2-token-url=${url}/token`,
      ...["--aggregated-oauth2-client-id=me", "--aggregated-oauth2-client-secret=secret"],
      ...(file === undefined ? [] : ["--file=-"]),
      ...flags.map((each) => each.replace("URL", url)),
    ],
    { input: JSON.stringify(file ?? {}) },
  );
  assert.notEqual(stdout, "", stderr);
  const result = JSON.parse(stdout) as Verification;
  const verdicts = Object.fromEntries(result.rules.map(({ name, verdict }) => [name, verdict]));
  return { ...result, verdicts };
}

test("only the scraper's share of the store counts, in series and in samples", async () => {
  const { saving, verdicts } = await verify({ panels: ["sum(rate(thinned_total[5m]))", "shards"] });
  assert.deepEqual(saving, { series: 8, saved: 3, samples: { before: 32, after: 17 } });
  assert.deepEqual(verdicts, {
    idle_threads: "proved",
    requests_total: "proved",
    thinned_total: "proved",
  });
});

test("a drop answers to the store's rules, and is not proved without them", async () => {
  const alert = { name: "Idle", type: "alerting", query: idle.expr };
  const cases: [Case, verdict: string][] = [
    [{ ruler: [alert] }, "harmful"],
    [{ ruler: 404, flags: ["--set-aside=Idle"] }, "unproved"],
    [{ ruler: 403, flags: ["--set-aside=Idle"] }, "unproved"],
    // A receiver without rules may be a spare one, which tries those of the scraper.
    [{ ruler: [] }, "harmful"],
    [{ ruler: 404, flags: ["--set-aside=URL", "--set-aside=Idle"] }, "proved"],
  ];
  for (const [given, verdict] of cases) {
    const { verdicts, warnings } = await verify(given);
    assert.equal(verdicts["idle_threads"], verdict, JSON.stringify(given));
    if (verdict === "unproved") assert.match(`${warnings[0]}`, /not read.*--set-aside http/);
  }
});

test("a rule answers only for the readers that can select its series or results", async () => {
  const rule = { name: "ok", match: 'requests_total{code="200"}', interval: "15s" };
  const byPod = (matcher: string) => `sum by (pod) (rate(requests_total{${matcher}}[5m]))`;
  for (const [matcher, without, verdict] of [
    ['code="500"', ["pod"], "proved"],
    ['code!="200"', ["pod"], "proved"],
    ['code=~"$code"', ["pod"], "harmful"],
    ['code!="200"', ["pod", "code"], "harmful"],
  ] as const) {
    const file = { rules: [{ ...rule, without }] };
    const { verdicts, queries } = await verify({ panels: [byPod(matcher)], file });
    assert.equal(verdicts["ok"], verdict, `${matcher} without ${without.join()}`);
    if (verdict === "proved") assert.match(`${queries[0]?.serverSetting}`, /no rule matches/);
  }
});

test("thinning is proved by its samples and by its readers' ranges", async () => {
  const others = ["up", "shards", "idle_threads", "requests_total"];
  const rate = (range: string) => `sum(rate(thinned_total[${range}]))`;
  const cases: [panel: string, interval: string, except: string[], verdict: string][] = [
    [rate("5m"), "1m", others, "proved"],
    ["rate(up[1m])", "1m", others, "proved"],
    [rate("1m"), "1m", others, "harmful"],
    [rate("2m"), "1m", others, "harmful"],
    ["count_over_time(thinned_total[6h])", "1m", others, "harmful"],
    [rate("5m"), "1m", [], "unproved"],
    [rate("5m"), "15s", others, "unproved"],
  ];
  for (const [panel, interval, except, verdict] of cases) {
    const { verdicts } = await verify({
      panels: [panel],
      file: { thinning: [{ interval, except }] },
    });
    assert.deepEqual(verdicts, { thinning: verdict }, `${panel} at ${interval}`);
  }
});

test("a thinned series is not taken for missing under a short --delay", async () => {
  const { verdicts, serverDifferences } = await verify({
    file: { thinning: [{ interval: "1m", match: "thinned_total" }] },
    flags: ["--delay=15s"],
    range: [0, endMillis - 15_000],
  });
  assert.ok(serverDifferences.every(({ metric }) => metric !== "thinned_total"));
  assert.deepEqual(verdicts, { thinning: "proved" });
});

test("thinning is not proved if the store lacks all its metrics", async () => {
  const { verdicts } = await verify({
    file: { thinning: [{ interval: "1m", match: "idle_threads" }] },
  });
  assert.deepEqual(verdicts, { thinning: "unproved" });
});

test("a range that begins before the copy is named as the cause of missing series", async () => {
  const upFrom = (fromMillis: number, labels: object): Uint8Array =>
    encodeSamples(
      Array.from({ length: (4_200_000 - fromMillis) / 15_000 + 1 }, (_, step) => ({
        labels: { __name__: "up", ...labels },
        atMillis: fromMillis + step * 15_000,
        value: 1,
      })),
    );
  await remoteWrite(raw.url, upFrom(2_400_000, {}));
  await remoteWrite(store.url, upFrom(3_000_000, { cluster: "eu" }));
  await remoteWrite(raw.url, upFrom(2_400_000, { __name__: "whole" }));
  await remoteWrite(store.url, upFrom(2_400_000, { __name__: "whole", cluster: "eu" }));
  const { serverDifferences } = await verify({
    file: { thinning: [{ interval: "1m" }] },
    range: [2_400_000, 4_200_000],
  });
  assert.match(`${serverDifferences[0]?.setting}`, /^even up is missing.*--from/);
});
