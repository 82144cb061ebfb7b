/**
 * A real router in front of real aggregators: what a sender is told, and what the receiver gets.
 */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { type Client, connect } from "@quorate/client";
import { diagnose, findInstances } from "@quorate/operations";
import { PlacementStore, type RouterStatus } from "@quorate/placement";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges, prometheusMetric } from "@quorate/rules";
import { decodeLabels, readInput, unpack } from "@quorate/samples";
import { startTestCluster } from "@quorate/server";
import { batchOf, type Given } from "../../packages/aggregator/test/aggregate/harness.ts";
import { exportOf } from "../../packages/aggregator/test/input/otlp-export.ts";
import { streamSeries } from "../../packages/operations/src/series/stream-series.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";

const program = join(import.meta.dirname, "../../node_modules/.bin/quorate-aggregator");
const waitMillis = 120_000;
const rules = "rules: [{ match: orders_total, without: [pod], interval: 1s, gaps: keep-total }]";
const shops = Array.from({ length: 12 }, (_, shop) => shop);

async function storeRules(client: Client) {
  const store = new RuleStore(client);
  const change = { author: "test", cutoverNanos: 1n };
  await store.createNamespace("default", change);
  await store.change(
    "default",
    (present) => planChanges(present, parseRules(rules)[0] ?? {}),
    change,
  );
}

async function postTo(url: string, seconds: number) {
  const samples = shops.flatMap((shop): Given[] => [
    [`orders_total{pod="1",shop="${shop}"}`, seconds, 7],
    [`orders_total{pod="2",shop="${shop}"}`, seconds, 7],
    [`up{shop="${shop}"}`, seconds, 1],
  ]);
  const headers = { "content-encoding": "identity", "content-type": "application/x-protobuf" };
  const response = await fetch(`${url}/api/v1/write`, {
    method: "POST",
    headers,
    body: batchOf(samples).bytes,
  });
  return { status: response.status, text: await response.text() };
}

test("a router loses nothing that it has confirmed, and refuses what a shard set cannot take", async (t) => {
  await using cluster = await startTestCluster();
  await using client = connect({ endpoints: cluster.endpoints });
  await storeRules(client);

  const received = new Map<string, Map<number, number>>();
  const receiver = createServer(async (request, response) => {
    if (request.headers["content-type"]?.includes("v2")) return void response.writeHead(415).end();
    const bytes = unpack(await buffer(request), "snappy", 2 ** 24);
    let samples = new Map<number, number>();
    const series = (key: string) => {
      const { id } = prometheusMetric(decodeLabels(key));
      received.set(id, (samples = received.get(id) ?? new Map()));
    };
    const input = { format: "prometheus-1", source: "", receivedMillis: 0, bytes } as const;
    readInput(input, {
      series,
      sample: (at, value) => samples.set(at, value),
      histogram: () => {},
    });
    response.writeHead(204).end();
  }).listen(0, "127.0.0.1");
  await once(receiver, "listening");
  t.after(() => receiver.close().closeAllConnections());

  const [url = "", dropping = "", ...urls] = (await freePorts(5)).map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const running = urls.map((own, at) => ({ id: "abc".charAt(at), url: own, isolationGroup: own }));
  // The second replica of one shard set never starts.
  const absent = { id: "d", url: "http://127.0.0.1:1", isolationGroup: "d" };
  const { placement } = await new PlacementStore(client).create([...running, absent]);
  const run = (...flags: string[]) => {
    const words = [program, `--endpoints=${cluster.endpoints.join()}`, ...flags];
    const child = new ChildProgram(process.execPath, words, { timeoutMillis: 4 * waitMillis });
    t.after(() => child[Symbol.asyncDispose]());
    return child;
  };
  const start = ({ id, url: own }: { id: string; url: string }) =>
    run(
      ...[`--id=${id}`, `--listen-url=${own}`, `--data-dir=${cluster.directory}/${id}`],
      ...["--originals=send", "--lateness=2s", "--leader-ttl=10m"],
      `--remote-write-url=http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    );
  const instances = new Map(running.map((each) => [each.id, start(each)]));
  const router = run("--role=router", `--listen-url=${url}`);
  await router.errorOutput(/"serving"/);
  const drops = ["--role=router", "--id=drops", "--down-shard-set=drop"];
  await run(...drops, `--listen-url=${dropping}`).errorOutput(/"serving"/);
  const routes = async () => ((await (await fetch(`${url}/status`)).json()) as RouterStatus).routes;
  const whenUp = (count: number) =>
    until(waitMillis, "the instances", async () => {
      const up = (await routes()).filter(({ problem }) => problem === undefined);
      return (
        (up.length === count && up.filter(({ isLeading }) => isLeading).length === 2) || undefined
      );
    });
  await whenUp(3);

  const times: number[] = [];
  const write = async () => {
    const seconds = Math.max(Math.floor(Date.now() / 1_000), (times.at(-1) ?? 0) + 1);
    await until(
      waitMillis,
      "a confirmation",
      async () => (await postTo(url, seconds)).status === 204 || undefined,
    );
    times.push(seconds);
  };
  await write();

  // A follower forwards a router's parts while it still copies the state, but can lead only once it
  // is in sync.
  for (const own of urls)
    await until(waitMillis, own, async () => (await fetch(`${own}/readyz`)).ok || undefined);
  // The lease of the leader outlasts the test, so the follower must notice its death by itself.
  const pair = placement.instances.find(({ id }) => id === "d")?.shardSet === 1 ? 2 : 1;
  const leader = (await routes()).find(({ shardSet, isLeading }) => shardSet === pair && isLeading);
  await instances.get(leader?.id ?? "")?.[Symbol.asyncDispose]();
  await write();
  await whenUp(2);

  const single = (await routes()).find(({ shardSet, id }) => shardSet !== pair && id !== "d");
  const stopped = instances.get(single?.id ?? "");
  stopped?.signal("SIGTERM");
  await stopped?.end();
  const refused = await postTo(url, (times.at(-1) ?? 0) + 1);
  assert.equal(refused.status, 503);
  assert.match(refused.text, /all replicas of shard set \d are down \(.*d: /);
  // The operator can choose to give that set's samples up instead.
  const repeat = async () =>
    (await postTo(dropping, times.at(-1) ?? 0)).status === 204 || undefined;
  await until(waitMillis, "a router that drops", repeat);
  const page = await (await fetch(`${dropping}/metrics`)).text();
  assert.match(page, /^quorate_router_undelivered_samples_total [1-9]/m);
  assert.ok(single);
  start(single);
  await write();

  await until(waitMillis, "all samples and totals", async () => {
    const hasAll = (shop: number) =>
      times.every((seconds) => received.get(`up{shop="${shop}"}`)?.has(1_000 * seconds)) &&
      received.has(`orders_total{shop="${shop}"}`);
    return shops.every(hasAll) || undefined;
  });
  assert.equal(received.size, 2 * shops.length);
  const kept = await Promise.all(
    (await routes())
      .filter(({ problem }) => problem === undefined)
      .map(
        async (each) =>
          ((await (await fetch(`${each.url}/status`)).json()) as { series: number }).series,
      ),
  );
  assert.equal(
    kept.reduce((sum, each) => sum + each),
    2 * shops.length,
  );

  // The router has no --originals of its own, and still warns of pods without an instance id.
  for (const [at, pod] of ["a", "b", "a"].entries()) {
    const { bytes: body } = exportOf({ pod }, { seconds: Date.now() / 1_000 + at });
    const headers = { "content-type": "application/json" };
    await (await fetch(`${url}/v1/metrics`, { method: "POST", headers, body })).text();
  }
  await router.errorOutput(/receivers mix their pass-through samples/);
});

test("workers share one port and its metrics, and keep out a replica with another number", async (t) => {
  await using cluster = await startTestCluster();
  await using client = connect({ endpoints: cluster.endpoints });
  await storeRules(client);
  const run = (id: string, ...flags: string[]) => {
    const common = [`--endpoints=${cluster.endpoints.join()}`, "--remote-write-url=none"];
    const own = [`--id=${id}`, `--data-dir=${cluster.directory}/${id}`, ...flags];
    return new ChildProgram(process.execPath, [program, ...common, ...own], {
      timeoutMillis: waitMillis,
    });
  };
  // Workers need consecutive ports, which are free on an address that nobody else uses.
  const url = `http://127.${randomInt(1, 255)}.${randomInt(255)}.1:7206`;
  await using machine = run("a", `--listen-url=${url}`, "--workers=2");
  await machine.errorOutput(/"serving","workers":2/);
  const seconds = Math.floor(Date.now() / 1_000);
  const accepted = async (at: number) => (await postTo(url, at)).status === 204 || undefined;
  await until(waitMillis, "a confirmation", () => accepted(seconds));
  const page = await (await fetch(`${url}/metrics`)).text();
  const kept = [...page.matchAll(/^quorate_aggregator_series\{worker="[12]"\} ([1-9]\d*)$/gm)];
  assert.equal(Number(kept[0]?.[1]) + Number(kept[1]?.[1]), 2 * shops.length);

  await until(
    waitMillis,
    "both shard sets",
    async () => (await findInstances(client)).missing.length === 0 || undefined,
  );
  // One connection reaches one worker, and the list has its series whichever worker is asked.
  const sender = setInterval(() => void accepted(seconds).catch(() => undefined), 200);
  t.after(() => clearInterval(sender));
  for (const port of ["7207", "7208"]) {
    const done = new AbortController();
    const aggregator = { url: url.replace("7206", port), signal: done.signal };
    let missing = 3 * shops.length;
    await streamSeries(
      { aggregator, listenMillis: waitMillis },
      () => --missing === 0 && done.abort(),
    );
    assert.equal(missing, 0);
  }
  clearInterval(sender);

  await using other = run("b", "--listen-url=http://127.0.0.1:0");
  await other.errorOutput(/runs with --workers 2, expected 1/);
  const { findings } = await diagnose(client, { timeoutMillis: waitMillis });
  const refused = findings.find(({ code }) => code === "aggregator-cannot-start");
  assert.match(String(refused?.details), /^"b": .* runs with --workers 2, expected 1/);
  const { checked } = await diagnose(client, { aggregatorUrls: [url], timeoutMillis: waitMillis });
  assert.ok(checked.includes("2 aggregators"), checked.join());
  machine.signal("SIGTERM");
  assert.equal((await machine.end()).code, 0);
  await other.errorOutput(/"serving"/);

  // Without the store, they come back with their rules, their terms and each other's tickets.
  await cluster.member(0).stop();
  await using again = run("a", `--listen-url=${url}`, "--workers=2");
  await again.errorOutput(/"serving","workers":2/);
  await until(waitMillis, "a confirmation", () => accepted(Math.ceil(Date.now() / 1_000)));
});
