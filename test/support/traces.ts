/** A collector of OpenTelemetry's spans, and what it must receive from the programs. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { Server, ServerCredentials, type handleUnaryCall } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { startAgent } from "./agent-program.ts";
import { ChildProgram } from "./child-program.ts";
import { ClusterProcesses } from "./cluster-processes.ts";
import { until } from "./deadline.ts";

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

/** Receives spans on a free port. `flags` make a program send them there. */
export async function startCollector() {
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
export function pathOf(span: Span, spans: readonly Span[]): string {
  const parent = spans.find(({ id, traceId }) => id === span.parentId && traceId === span.traceId);
  const { "service.instance.id": instance, "error.type": error } = span.attributes;
  const own = [span.name, instance, error].filter((part) => typeof part === "string").join(" ");
  return parent === undefined ? own : `${pathOf(parent, spans)} > ${own}`;
}

/**
 * The member, the agent and the aggregator in a folder of commands send the spans that the manual
 * names.
 */
export async function assertTraces(commands: string): Promise<void> {
  using collector = await startCollector();
  const { spans, received } = collector;
  const command = [join(commands, "quorate")] as const;
  await using store = await ClusterProcesses.start(1, { command, flags: collector.flags });
  const flags = [...collector.flags, `--endpoints=${store.endpoints.join()}`];
  await using aggregator = new ChildProgram(
    join(commands, "quorate-aggregator"),
    [
      ...[...flags, "--id=a1", "--listen-url=http://127.0.0.1:0", "--remote-write-url=none"],
      `--data-dir=${join(store.directory, "aggregator")}`,
    ],
    { timeoutMillis: 300_000 },
  );
  await using agent = await startAgent(
    [...flags, "--node=n1", "--distributed-tracing-sampling-rate=1000000"],
    join(commands, "quorate-agent"),
  );
  const [, url] = /"url":"([^"]+)"/.exec(await aggregator.errorOutput(/"serving".*\n/)) ?? [];

  const traceId = "a".repeat(32);
  const headers = { traceparent: `00-${traceId}-${"b".repeat(16)}-01` };
  await fetch(`${agent.url}/v1/kv/secret-key`, { method: "PUT", body: "secret-value", headers });
  const body = JSON.stringify({ tags: { __name__: "up" }, timestamp: Date.now() / 1e3, value: 1 });
  await fetch(`${url}/api/v1/json/write`, { method: "POST", body, headers });
  const resolver = new Resolver({ timeout: 60_000 });
  resolver.setServers([`127.0.0.1:${agent.dnsPort}`]);
  await assert.rejects(resolver.resolve4("web.service.consul"), { code: "ENOTFOUND" });

  for (const path of [
    /^PUT \/v1\/kv\/\* n1 > (etcdserverpb.KV\/\w+) n1 > \1 > proposal > sync$/,
    /^POST \/api\/v1\/json\/write a1$/,
  ]) {
    const isIt = (span: Span): boolean =>
      span.traceId === traceId && path.test(pathOf(span, spans));
    await until(60_000, String(path), () => Promise.resolve(spans.find(isIt)));
  }
  const { attributes } = await until(60_000, "the span of the DNS query", () =>
    Promise.resolve(spans.find(({ name }) => name === "DNS query")),
  );
  assert.deepEqual(
    ["service.name", "dns.question.name", "dns.response_code"].map((name) => attributes[name]),
    ["quorate-agent", "web.service.consul", "NXDOMAIN"],
  );
  assert.ok(!Buffer.concat(received).includes("secret"), "no keys or values");
}
