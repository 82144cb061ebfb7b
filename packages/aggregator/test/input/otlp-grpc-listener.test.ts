/** The tests send with OpenTelemetry's SDK, or with grpc-js when they check the response. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Client, credentials, Metadata, status } from "@grpc/grpc-js";
import { OTLPMetricExporter } from "@opentelemetry/exporter-metrics-otlp-grpc";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { MeterProvider, PeriodicExportingMetricReader } from "@opentelemetry/sdk-metrics";
import { NodeClock, noopLogger } from "@quorate/platform";
import type { ListenTls } from "@quorate/program";
import { prometheusMetric } from "@quorate/rules";
import { decodeLabels, type Input, maxInputBytes, readInput } from "@quorate/samples";
import { issue, save } from "../../../../test/support/certificates.ts";
import { within } from "../../../../test/support/deadline.ts";
import { encode } from "../../../samples/test/messages.ts";
import { OtlpGrpcListener } from "../../src/input/otlp-grpc-listener.ts";

type ExporterOptions = NonNullable<ConstructorParameters<typeof OTLPMetricExporter>[0]>;

const authorization = "Bearer secret";

async function listen(context: TestContext, tls?: ListenTls) {
  const state = { inputs: [] as Input[], values: new Map<string, number>(), failures: 0 };
  const listener = new OtlpGrpcListener({ host: "127.0.0.1", port: 0 }, tls, {
    clock: new NodeClock(),
    logger: noopLogger,
    tracer: undefined,
    credentials: { problemOf: (given) => (given === authorization ? undefined : "Who is it?") },
    accept: async (input) => {
      if (state.failures-- > 0) throw new Error("Not ready");
      let id = "";
      const counts = readInput(input, {
        series: (key) => (id = prometheusMetric(decodeLabels(key)).id),
        sample: (_, value) => state.values.set(id, value),
        histogram: () => {},
      });
      state.inputs.push(input);
      return counts;
    },
  });
  context.after(() => listener.close());
  return { state, address: `127.0.0.1:${await listener.start()}` };
}

function metadataOf(headers: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  return metadata;
}

/** Records a counter and a histogram with the SDK, and exports them once. */
async function exportOrders(options: ExporterOptions, routes = 1): Promise<void> {
  const exporter = new OTLPMetricExporter({ metadata: metadataOf({ authorization }), ...options });
  const provider = new MeterProvider({
    resource: resourceFromAttributes({ "service.name": "shop", "k8s.pod.name": "a" }),
    readers: [new PeriodicExportingMetricReader({ exporter })],
  });
  const meter = provider.getMeter("test");
  const orders = meter.createCounter("shop.orders");
  for (let route = 0; route < routes; route++) orders.add(3, { "http.route": route });
  const advice = { explicitBucketBoundaries: [1] };
  meter.createHistogram("shop.wait", { unit: "s", advice }).record(0.5);
  await provider.shutdown();
}

/** Calls Export. @returns The response's bytes as Latin-1, or the error's status and message. */
async function call(address: string, bytes: Uint8Array, headers = {}): Promise<string> {
  const client = new Client(address, credentials.createInsecure());
  const path = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
  const metadata = metadataOf({ authorization, ...headers });
  const decode = (response: Buffer): string => response.toString("latin1");
  const send = (request: Uint8Array): Buffer => Buffer.from(request);
  return new Promise<string>((resolve) =>
    client.makeUnaryRequest(path, send, decode, bytes, metadata, (error, response = "") =>
      resolve(
        error === null
          ? response
          : `${status[error.code]} ${error.details}${retryOf(error.metadata)}`,
      ),
    ),
  ).finally(() => client.close());
}

/** Describes the `RetryInfo` among the details of an error, if it asks for one second. */
function retryOf(metadata: Metadata): string {
  const [details = ""] = metadata.get("grpc-status-details-bin");
  return details.includes("/google.rpc.RetryInfo\x12\x04\x0a\x02\x08\x01") ? ", retry in 1 s" : "";
}

test("the SDK's exporter delivers its metrics, with its tenant", async (context) => {
  const { state, address } = await listen(context);
  const metadata = metadataOf({ authorization, "x-scope-orgid": "team" });
  await exportOrders({ url: `http://${address}`, metadata });
  assert.deepEqual(Object.fromEntries(state.values), {
    'shop_orders_total{http_route="0",job="shop"}': 3,
    'shop_wait_seconds_sum{job="shop"}': 0.5,
    'shop_wait_seconds_count{job="shop"}': 1,
    'shop_wait_seconds_bucket{job="shop",le="1"}': 1,
    'shop_wait_seconds_bucket{job="shop",le="+Inf"}': 1,
    'target_info{job="shop",k8s_pod_name="a"}': 1,
  });
  assert.deepEqual(
    state.inputs.map(({ source, tenant }) => [source, tenant]),
    [["127.0.0.1", "team"]],
  );
});

test("large requests are accepted with gzip and without", async (context) => {
  for (const compression of ["gzip", "none"]) {
    const { state, address } = await listen(context);
    await exportOrders({ url: `http://${address}`, compression } as ExporterOptions, 1_900);
    assert.equal(state.values.size, 1_905, compression);
  }
});

test("with TLS, only senders with a client certificate are accepted", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "otlp-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const ca = issue("ca", { isCa: true });
  const server = save(folder, issue("server", { issuer: ca, hosts: ["localhost"] }));
  const clientCaFile = save(folder, ca).certFile;
  const { state, address } = await listen(context, { ...server, clientCaFile });
  const { key, cert } = issue("sender", { issuer: ca });
  const send = (...pems: readonly string[]): Promise<void> =>
    exportOrders({
      url: `https://${address.replace("127.0.0.1", "localhost")}`,
      credentials: credentials.createSsl(...pems.map((pem) => Buffer.from(pem))),
    });
  await send(ca.cert);
  assert.match(await call(address, new Uint8Array()), /^UNAVAILABLE/);
  assert.equal(state.inputs.length, 0);
  await send(ca.cert, key, cert);
  assert.equal(state.inputs.length, 1);
});

test("a response reports rejected data points, and whether to retry", async (context) => {
  const { state, address } = await listen(context);
  const none = new Uint8Array();
  state.failures = 1;
  assert.equal(await call(address, none), "UNAVAILABLE Not ready, retry in 1 s");
  assert.equal(await call(address, none), "");
  assert.equal(await call(address, none, { authorization: "no" }), "UNAUTHENTICATED Who is it?");
  const tenant = { "x-scope-orgid": "a|b" };
  assert.match(await call(address, none, tenant), /^INVALID_ARGUMENT .*X-Scope-OrgID is "a\|b"/);
  assert.match(await call(address, Buffer.from("hello")), /^INVALID_ARGUMENT Cannot read OTLP/);
  assert.match(await call(address, new Uint8Array(maxInputBytes + 1)), /^RESOURCE_EXHAUSTED/);
  const exponentialHistogram = { aggregationTemporality: 2, dataPoints: [{ scale: -5 }, {}] };
  const partial = encode("ExportMetricsServiceRequest", {
    resourceMetrics: [{ scopeMetrics: [{ metrics: [{ name: "a", exponentialHistogram }] }] }],
  });
  // The response is a `partial_success` whose `rejected_data_points` is 1.
  assert.match(await call(address, partial), /^\n.\x08\x01\x12.A native histogram has schema -5/s);
  assert.equal(state.inputs.length, 2);
});

test("a refusal ends the connection, so that a load balancer can move the sender", async (context) => {
  const { state, address } = await listen(context);
  const session = connect(`http://${address}`);
  context.after(() => session.destroy());
  state.failures = 1;
  const path = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
  const head = {
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  };
  session
    .request({ ...head, authorization })
    .resume()
    .end(Buffer.alloc(5));
  await within(10_000, "GOAWAY", once(session, "goaway"));
});
