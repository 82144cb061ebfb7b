/** The work for a sample in the formats that the aggregator must translate. */
import assert from "node:assert/strict";
import { compressSync, uncompressSync } from "snappy";
import { encode } from "../../packages/samples/test/messages.ts";
import { decodeSamples } from "../support/traffic/write-request.ts";
import type { CountedPrograms, Work } from "./counted-programs.ts";
import { send, startAggregator } from "./set-up.ts";

const series = Array.from({ length: 500 }, (_, at) => ({
  code: [200, 204, 400, 404, 500][at % 5] ?? 0,
  method: at % 10 < 5 ? "GET" : "POST",
  route: `/api/orders/${Math.floor(at / 10)}`,
}));

export async function countInputs(programs: CountedPrograms): Promise<Record<string, Work>> {
  using aggregator = await startAggregator(programs, { rules: [] }, ["--originals=send"]);
  const count = async (
    path: string,
    type: string,
    bodyOf: (atMillis: number) => Uint8Array | string,
  ): Promise<Work> => {
    const write = async (): Promise<void> => {
      const body = bodyOf(programs.nowMillis);
      await programs.finish(send("POST", aggregator.url + path, body, { "content-type": type }));
      await programs.pass(2_000);
    };
    await write();
    aggregator.received.length = 0;
    const work = await programs.count(series.length, write);
    const sent = aggregator.received.flatMap((body) =>
      decodeSamples(uncompressSync(body) as Buffer),
    );
    assert.equal(sent.length, series.length, "samples at the receiver");
    return work;
  };
  return {
    "a point of OTLP": await count("/v1/metrics", "application/x-protobuf", (atMillis) =>
      encode("ExportMetricsServiceRequest", otlpOf(atMillis)),
    ),
    "a point of OTLP in JSON": await count("/v1/metrics", "application/json", (atMillis) =>
      JSON.stringify(otlpOf(atMillis)),
    ),
    "a sample of remote write 2.0": await count(
      "/api/v1/write",
      "application/x-protobuf;proto=io.prometheus.write.v2.Request",
      remoteWrite2Of,
    ),
  };
}

/** A counter in the form that Node's exporter gives it. */
function otlpOf(atMillis: number): object {
  const dataPoints = series.map(({ code, method, route }, at) => ({
    attributes: [
      { key: "http.request.method", value: { stringValue: method } },
      { key: "http.response.status_code", value: { intValue: code } },
      { key: "http.route", value: { stringValue: route } },
    ],
    startTimeUnixNano: `${Date.UTC(2029, 0)}000000`,
    timeUnixNano: `${atMillis}000000`,
    asDouble: 1_000 + at,
  }));
  const sum = { aggregationTemporality: 2, isMonotonic: true, dataPoints };
  return { resourceMetrics: [{ scopeMetrics: [{ metrics: [{ name: "requests", sum }] }] }] };
}

function remoteWrite2Of(timestamp: number): Uint8Array {
  const symbols = new Map([["", 0]]);
  const timeseries = series.map(({ code, method, route }, value) => {
    const target = { instance: "10.0.0.7:8080", job: "checkout" };
    const labels = { __name__: "orders_total", code: String(code), ...target, method, route };
    const parts = Object.entries(labels).flat();
    const labelsRefs = parts.map((part) => symbols.getOrInsert(part, symbols.size));
    return { labelsRefs, samples: [{ value, timestamp }], metadata: { type: 1 } };
  });
  return compressSync(encode("Request", { symbols: [...symbols.keys()], timeseries }));
}
