/** Budgets on real processes: the series that a receiver gets stay the same whoever sends them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "@quorate/client";
import { addInstances, type AggregatorStatus, PlacementStore } from "@quorate/placement";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels, readInput, unpack } from "@quorate/samples";
import { batchOf } from "../../packages/aggregator/test/aggregate/harness.ts";
import { ChildProgram } from "../support/child-program.ts";
import { until } from "../support/deadline.ts";
import { freePorts } from "../support/free-port.ts";
import { startMemberInProcess } from "../support/member-in-process.ts";

const waitMillis = 120_000;
const users = (job: string, count: number): string[] =>
  Array.from({ length: count }, (_, user) => `visits{job="${job}",user="${user}"}`);
const exploded = users("web", 2_000);
const quiet = users("shop", 200);

async function post(url: string, series: readonly string[], seconds: number) {
  const headers = { "content-encoding": "identity", "content-type": "application/x-protobuf" };
  const body = batchOf(series.map((each) => [each, seconds, 1])).bytes;
  const response = await fetch(`${url}/api/v1/write`, { method: "POST", headers, body });
  return { status: response.status, text: await response.text() };
}

async function statusOf(url: string): Promise<AggregatorStatus> {
  return (await (await fetch(`${url}/status`)).json()) as AggregatorStatus;
}

test("a pool keeps its series through a failover, a restart and a move of shards", async (t) => {
  await using cluster = await startMemberInProcess();
  await using client = connect({ endpoints: cluster.endpoints });
  const run = (name: string, ...flags: string[]) => {
    const program = join(import.meta.dirname, "../../node_modules/.bin", name);
    const words = [program, `--endpoints=${cluster.endpoints.join()}`, ...flags];
    const child = new ChildProgram(process.execPath, words, { timeoutMillis: 4 * waitMillis });
    t.after(() => child[Symbol.asyncDispose]());
    return child;
  };
  const file = join(cluster.directory, "budgets.yaml");
  await writeFile(file, "budgets: [{ name: jobs, per: job, share: 200 }]");
  const applied = await run(
    "quoratectl",
    "rules",
    "apply",
    "-f",
    file,
    "--propagation-delay=1ms",
  ).end();
  assert.match(applied.stdout, /\+ budget rule "jobs".*a share of 200 series for each job/s);

  /** The series that the receiver has got, by the second of their sample. */
  const received = new Map<number, Set<string>>();
  const receiver = createServer(async (request, response) => {
    const bytes = unpack(await buffer(request), "snappy", 2 ** 24);
    let id = "";
    readInput(
      { format: "prometheus-1", source: "", receivedMillis: 0, bytes },
      {
        series: (key) => (id = prometheusMetric(decodeLabels(key)).id),
        sample: (at) => received.set(at / 1_000, (received.get(at / 1_000) ?? new Set()).add(id)),
        histogram: () => {},
      },
    );
    response.writeHead(204).end();
  }).listen(0, "127.0.0.1");
  await once(receiver, "listening");
  t.after(() => receiver.close().closeAllConnections());

  const ports = await freePorts(4);
  const [router = "", a = "", b = "", c = ""] = ports.map((port) => `http://127.0.0.1:${port}`);
  const start = async (id: string, url: string) => {
    const child = run(
      "quorate-aggregator",
      ...[`--id=${id}`, `--listen-url=${url}`, `--data-dir=${cluster.directory}/${id}`],
      ...["--originals=send", "--lateness=2s", "--leader-ttl=5s"],
      `--remote-write-url=http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    );
    await child.errorOutput(/"serving"/);
    return child;
  };
  const leading = (url: string) =>
    until(
      waitMillis,
      "a leader",
      async () => (await statusOf(url)).state === "leader" || undefined,
    );
  let last = 0;
  /** Sends all series, and waits for those of the quiet job. @returns The second of the samples. */
  const scrape = async (url: string, series: readonly string[]) => {
    const seconds = (last = Math.max(last + 1, Math.floor(Date.now() / 1_000)));
    const { text } = await until(waitMillis, "a response", async () => {
      const response = await post(url, [...series, ...quiet], seconds);
      return response.status === 503 ? undefined : response;
    });
    assert.match(text, /new series visits.*the budget "jobs" for job="web" has no room/);
    const hasAll = () => quiet.every((id) => received.get(seconds)?.has(id));
    await until(waitMillis, "the quiet job", async () => hasAll() || undefined);
    return seconds;
  };
  const known = new Set([...exploded.slice(0, 200), ...quiet]);
  const keepsKnown = async (url: string, when: string) => {
    const seconds = await scrape(url, exploded.toReversed());
    const hasAll = () => [...known].every((id) => received.get(seconds)?.has(id));
    await until(waitMillis, `the known series ${when}`, async () => hasAll() || undefined);
    return received.get(seconds)?.size ?? 0;
  };

  const first = await start("a", a);
  await leading(a);
  const second = await start("b", b);
  await scrape(a, exploded);
  // The follower gets the series in another order, and so at first admits other ones.
  await until(waitMillis, "the leader's choice", async () => {
    const { text } = await post(b, exploded.toReversed(), last);
    return text.includes('user="1999"') || undefined;
  });
  await first[Symbol.asyncDispose]();
  await leading(b);
  assert.equal(await keepsKnown(b, "after a failover"), known.size);

  second.signal("SIGTERM");
  await second.end();
  await Promise.all([
    start("b", b),
    run("quorate-aggregator", "--role=router", `--listen-url=${router}`).errorOutput(/"serving"/),
  ]);
  assert.equal(await keepsKnown(router, "after a restart"), known.size);

  const placements = new PlacementStore(client, { leadMillis: 10_000 });
  await placements.create([{ id: "b", url: b, isolationGroup: "b" }], { replicas: 1 });
  await start("c", c);
  const { placement } = await placements.change((present, times) =>
    addInstances(present, [{ id: "c", url: c, isolationGroup: "c" }], {
      ...times,
      windowMillis: 1_000,
    }),
  );
  const cutovers = placement.instances.flatMap(({ shards }) =>
    shards.map((each) => each.cutoverMillis),
  );
  await until(waitMillis, "the move", async () => {
    const hasCopied = ((await statusOf(c)).budgets ?? []).some(({ series }) => series > 0);
    return (hasCopied && Date.now() > Math.max(...cutovers) + 1_000) || undefined;
  });
  // Each shard set may now go a little above its half of the share.
  assert.ok((await keepsKnown(router, "after a move")) < known.size + 130);

  const usage = await run("quoratectl", "aggregator", "budgets").end();
  assert.match(usage.stdout, /^jobs +web +\d+ +200 .* rejects visits by user$/m);
  assert.match(usage.stdout, /^jobs +shop +200 +200 +100% +- +0 +ok$/m);
  assert.match(
    await (await fetch(`${c}/metrics`)).text(),
    /^quorate_aggregator_budget_exceeded\{budget="jobs",label="user",metric="visits",pool="web"\} 1$/m,
  );
});
