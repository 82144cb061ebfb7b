/** Spans of real programs, as a collector receives them. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { connect } from "@quorate/client";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { assertTraces, pathOf, startCollector } from "../support/traces.ts";

async function post(
  endpoint: string,
  path: string,
  body: object,
  traceparent?: string,
): Promise<Response> {
  const headers = traceparent === undefined ? {} : { traceparent };
  return await fetch(`http://${endpoint}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers,
  });
}

test("a trace goes from the client through a follower to the leader", async () => {
  using collector = await startCollector();
  const flags = [...collector.flags, "--distributed-tracing-service-name=store"];
  await using cluster = await ClusterProcesses.create(2, { flags, electionMillis: 10_000 });
  await Promise.all(
    cluster.members.map((member, index) =>
      member.start({ flags: [`--distributed-tracing-instance-id=${index}`] }),
    ),
  );
  const status = await post(cluster.member(0).endpoint, "maintenance/status", {});
  const { leader: leaderId, header } = JSON.parse(await status.text());
  const [leader, follower] = leaderId === header.member_id ? [0, 1] : [1, 0];
  const exporter = new OTLPTraceExporter({ url: `http://${collector.address}` });
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  await using client = connect({
    endpoints: [cluster.member(follower).endpoint],
    tracer: provider.getTracer("test"),
  });

  await client.put("secret-key", "secret-value", { deadlineMillis: 60_000 });

  const { spans, received } = collector;
  await until(60_000, "all spans", () => Promise.resolve(spans.length >= 7 || undefined));
  await provider.shutdown();
  const call = `etcdserverpb.KV/Put > etcdserverpb.KV/Put ${follower}`;
  const proposal = `${call} > proposal ${follower}`;
  assert.deepEqual(spans.map((span) => pathOf(span, spans)).sort(), [
    "etcdserverpb.KV/Put",
    call,
    proposal,
    ...["apply 0", "apply 1", "sync 0", "sync 1"].map((name) => `${proposal} > ${name}`),
  ]);
  assert.deepEqual(
    spans
      .filter(({ attributes }) => attributes["quorate.member.is_leader"] === true)
      .map(({ name, attributes: all }) => [name, all["service.name"], all["service.instance.id"]]),
    ["sync", "apply"].map((name) => [name, "store", String(leader)]),
  );
  assert.ok(!Buffer.concat(received).includes("secret"), "no keys or values");
});

test("a member samples as its callers say, else at its rate, and sends all spans when it stops", async () => {
  using collector = await startCollector();
  const flags = [...collector.flags, "--distributed-tracing-sampling-rate=1000000"];
  await using cluster = await ClusterProcesses.start(1, { flags });
  const { endpoint } = cluster.member(0);
  const traceId = "a".repeat(32);
  const parentId = "b".repeat(16);
  await post(endpoint, "lease/grant", { TTL: 60 }, `00-${traceId}-${parentId}-01`);
  await post(endpoint, "kv/put", { key: "YQ==" }, `00-${traceId}-${parentId}-00`);
  await post(endpoint, "kv/range", { key: "YQ==", revision: 99 }, "malformed");
  await post(endpoint, "lock/lock", { name: "YQ==", lease: 7 });
  await (await post(endpoint, "lease/keepalive", { ID: 7 })).text();
  await cluster.member(0).stop();

  const { spans } = collector;
  const write = (call: string): string[] =>
    ["", " > proposal", " > proposal > apply", " > proposal > sync"].map((rest) => call + rest);
  assert.deepEqual(spans.map((span) => pathOf(span, spans)).sort(), [
    "etcdserverpb.KV/Range OUT_OF_RANGE",
    ...write("etcdserverpb.Lease/LeaseGrant"),
    "etcdserverpb.Lease/LeaseKeepAlive",
    ...write("v3lockpb.Lock/Lock UNKNOWN"),
  ]);
  const grant = spans.find(({ name }) => name.endsWith("LeaseGrant"));
  assert.deepEqual([grant?.traceId, grant?.parentId], [traceId, parentId]);
});

test("agents and aggregators trace their requests with the flags of a member", () =>
  assertTraces(join(import.meta.dirname, "../../node_modules/.bin")));

// The bundle has its own copy of @opentelemetry/api.
test("an SDK that NODE_OPTIONS loads gets an aggregator's spans", async () => {
  await using store = await ClusterProcesses.start(1);
  const sdk = `
    import { trace } from "${import.meta.resolve("@opentelemetry/api")}";
    import { TracerProvider } from "${import.meta.resolve("@opentelemetry/sdk-trace")}";
    const processor = { onStart() {}, onEnd: (span) => console.log(span.name) };
    trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));`;
  const file = join(store.directory, "sdk.mjs");
  await writeFile(file, sdk);
  await using aggregator = new ChildProgram(
    join(import.meta.dirname, "../../dist/bin/quorate-aggregator.js"),
    [
      `--endpoints=${store.endpoints.join()}`,
      "--listen-url=http://127.0.0.1:0",
      "--remote-write-url=none",
      `--data-dir=${join(store.directory, "aggregator")}`,
    ],
    { timeoutMillis: 300_000, environment: { NODE_OPTIONS: `--import=${file}` } },
  );
  const [, url] = /"url":"([^"]+)"/.exec(await aggregator.errorOutput(/"serving".*\n/)) ?? [];
  const body = JSON.stringify({ tags: { __name__: "up" }, timestamp: Date.now() / 1e3, value: 1 });
  await fetch(`${url}/api/v1/json/write`, { method: "POST", body });
  await aggregator.output(/POST \/api\/v1\/json\/write/);
});
