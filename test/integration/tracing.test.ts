/** Spans of real members, as a collector receives them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";
import { Server, ServerCredentials, type handleUnaryCall } from "@grpc/grpc-js";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { connect } from "@quorate/client";
import protobuf from "protobufjs";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";

/** The fields of OTLP that these tests read. */
const exportRequest = protobuf
  .parse(`syntax = "proto3";
    message Request { repeated ResourceSpans resource_spans = 1; }
    message ResourceSpans { Resource resource = 1; repeated ScopeSpans scope_spans = 2; }
    message Resource { repeated KeyValue attributes = 1; }
    message ScopeSpans { repeated Span spans = 2; }
    message Span {
      bytes trace_id = 1; bytes span_id = 2; bytes parent_span_id = 4; string name = 5;
      repeated KeyValue attributes = 9;
    }
    message KeyValue { string key = 1; Value value = 2; }
    message Value { oneof value { string text = 1; bool flag = 2; int64 integer = 3; } }`)
  .root.lookupType("Request");

interface Span {
  readonly traceId: string;
  readonly id: string;
  readonly parentId: string;
  readonly name: string;
  /** The span's attributes, together with those of the resource. */
  readonly attributes: Readonly<Record<string, unknown>>;
}

async function startCollector() {
  const spans: Span[] = [];
  const received: Buffer[] = [];
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  const receive: handleUnaryCall<Buffer, Buffer> = ({ request }, respond) => {
    received.push(request);
    const message = exportRequest.toObject(exportRequest.decode(request), { defaults: true });
    for (const { resource, scopeSpans } of message["resourceSpans"]) {
      for (const span of scopeSpans.flatMap((scope: { spans: unknown[] }) => scope.spans)) {
        const pairs = [...resource.attributes, ...span.attributes];
        spans.push({
          traceId: hex(span.traceId),
          id: hex(span.spanId),
          parentId: hex(span.parentSpanId),
          name: span.name,
          attributes: Object.fromEntries(
            pairs.map((pair) => [pair.key, Object.values(pair.value)[0]]),
          ),
        });
      }
    }
    respond(null, Buffer.alloc(0));
  };
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  server.register(
    "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
    receive,
    same,
    same,
    "unary",
  );
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    ServerCredentials.createInsecure(),
  );
  const address = `127.0.0.1:${port}`;
  const flags = ["--enable-distributed-tracing", `--distributed-tracing-address=${address}`];
  return { address, flags, spans, received, [Symbol.dispose]: () => server.forceShutdown() };
}

/** A span with its ancestors, the outermost first. */
function pathOf(span: Span, spans: readonly Span[]): string {
  const parent = spans.find(({ id, traceId }) => id === span.parentId && traceId === span.traceId);
  const { "service.instance.id": instance, "error.type": error } = span.attributes;
  const own = [span.name, instance, error].filter((part) => typeof part === "string").join(" ");
  return parent === undefined ? own : `${pathOf(parent, spans)} > ${own}`;
}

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
  const [traceId, parentId] = ["a".repeat(32), "b".repeat(16)];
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
