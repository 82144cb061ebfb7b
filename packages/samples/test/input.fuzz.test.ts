import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { compressSync } from "snappy";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { growsLinearly } from "../../../test/support/growth.ts";
import { fc } from "../../../test/support/property.ts";
import { InputError } from "../src/input-error.ts";
import { readInput } from "../src/read-input.ts";
import type { InputFormat } from "../src/sample-sink.ts";
import { unpack } from "../src/unpack.ts";
import {
  classifyResponse,
  partialOutcome,
  writtenOf,
} from "../../aggregator/src/remote-write/response.ts";
import { encode } from "./messages.ts";
import { read } from "./read.ts";
import { shapes } from "./shapes.ts";

const isRefusal = (error: unknown): boolean =>
  error instanceof InputError && [400, 413].includes(error.status) && error.message.length < 1_000;

function count(format: InputFormat, bytes: Uint8Array, isConfirmed = false): number {
  const sink = { series: () => undefined, sample: () => undefined, histogram: () => undefined };
  return readInput({ format, bytes, source: "", receivedMillis: 0 }, sink, { isConfirmed }).samples;
}

const samples = [{ value: 1, timestamp: 1_767_225_600_000 }];
const histograms = [
  { countInt: 3, positiveSpans: [{ offset: 1, length: 2 }], positiveDeltas: [1, 1] },
];
const attributes = [
  { key: "service.name", value: { stringValue: "cart" } },
  { key: "a.b", value: { arrayValue: { values: [{ intValue: "7" }, { boolValue: true }] } } },
];
const point = { attributes, timeUnixNano: "1767225601999999999", count: "3", sum: 2 };
const sums = (more: object): object => ({
  aggregationTemporality: 2,
  dataPoints: [{ ...point, ...more }],
});
const otlpOf = (metrics: readonly object[]): object => ({
  resourceMetrics: [{ resource: { attributes }, scopeMetrics: [{ metrics }] }],
});
const otlp = otlpOf([
  { name: "a", unit: "By/s", sum: sums({ asDouble: 1 }) },
  { name: "b", histogram: sums({ bucketCounts: ["1", "2"], explicitBounds: [0.5] }) },
  {
    name: "c",
    exponentialHistogram: sums({ scale: 9, positive: { offset: -1, bucketCounts: ["3"] } }),
  },
  { name: "d", summary: sums({ quantileValues: [{ quantile: 0.5, value: 1 }] }) },
]);
const labels = [
  { name: "__name__", value: "up" },
  { name: "job", value: "é" },
];
const m3 = [{ tags: { __name__: "up" }, timestamp: "2018-08-22T15:33:25Z", value: 1 }];

const sound: readonly (readonly [InputFormat, Uint8Array])[] = [
  [
    "prometheus-1",
    encode("WriteRequest", {
      timeseries: [
        { labels, samples },
        { labels, histograms },
      ],
    }),
  ],
  [
    "prometheus-2",
    encode("Request", {
      symbols: ["", "__name__", "up", "job", "é"],
      timeseries: [
        { labelsRefs: [1, 2, 3, 4], samples, metadata: { type: 1 } },
        { labelsRefs: [1, 2], histograms },
      ],
    }),
  ],
  ["otlp", encode("ExportMetricsServiceRequest", otlp)],
  ["otlp-json", Buffer.from(JSON.stringify(otlp))],
  ["m3", Buffer.from(JSON.stringify(m3))],
  [
    "statsd",
    Buffer.from("a.b:1|c|@0.1\nb:2:3|ms|#c:d,e|T1767225600\r\nc[d=e].f:1.5e3|g:+1|g\ng,h=i:j|s"),
  ],
];

function checkRefusedOrRead(format: InputFormat, bytes: Uint8Array | string): void {
  const series: string[] = [];
  try {
    read(format, bytes, series);
  } catch (error) {
    assert.ok(isRefusal(error), String(error));
    assert.deepEqual(series, []);
  }
}

const damages = fc.array(fuzzDamage, { minLength: 1, maxLength: 3 });

for (const [format, bytes] of sound) {
  fuzz(
    `damaged ${format} is read, or refused as a whole`,
    { inputs: damages, runs: 500 },
    (drawn) => {
      checkRefusedOrRead(format, drawn.reduce(damage, bytes));
    },
  );
  growsLinearly(`${format} takes linear time and memory`, {
    shapes: shapes[format],
    read: (input) => count(format, input),
    isRefusal,
    // When timings are compared, inputs must be large enough that JIT compilation hardly counts.
    size: process.env["QUORATE_FUZZ_SECONDS"] === undefined ? 2 ** 16 : 490_000,
  });
}

// Random damage rarely leaves valid JSON, so also put well-formed values of the wrong type into
// requests.
const wrongValues = fc.tuple(fc.boolean(), fc.nat(), fc.jsonValue({ maxDepth: 2 }));
fuzz(
  "JSON with any value in any place is read or refused",
  { inputs: wrongValues, runs: 1_000 },
  ([isM3, place, wrong]) => {
    let at = 1 + (place % (isM3 ? 5 : 120));
    const text = JSON.stringify(isM3 ? m3 : otlp, (_name, value: unknown) =>
      at-- === 0 ? wrong : value,
    );
    checkRefusedOrRead(isM3 ? "m3" : "otlp-json", text);
  },
);

test("a small request that expands beyond the limits is rejected", () => {
  for (const [format, shape, size, limit] of [
    ["prometheus-1", "empty series", 6e5, "250000 series"],
    ["prometheus-1", "empty samples", 5e6, "2000000 samples"],
    ["prometheus-1", "empty labels", 1e5, "10000 labels in one series"],
    ["prometheus-1", "buckets", 5e6, "4000000 buckets"],
    ["prometheus-2", "a long symbol in many series", 1e5, "67108864 bytes of labels"],
    ["prometheus-2", "a long help of many families", 2e5, "67108864 bytes of metadata"],
    ["prometheus-2", "empty exemplars", 3e6, "1000000 exemplars"],
    ["otlp", "buckets", 3e6, "2000000 protobuf messages"],
    ["otlp", "quantiles of a point with many attributes", 1e5, "4000000 labels"],
    ["otlp-json", "nested attributes", 1e4, "100 levels"],
    ["otlp-json", "empty points", 8e5, "250000 values in one JSON list"],
    ["m3", "empty objects", 4e6, "2000000 JSON values"],
    ["m3", "members", 2e5, "10000 members"],
  ] as const) {
    const bytes = shapes[format][shape]?.(size) ?? assert.fail(shape);
    assert.throws(
      () => count(format, bytes),
      { status: 413, message: new RegExp(`more than ${limit}`) },
      shape,
    );
  }
});

test("a request is not read beyond the first limit that it exceeds", () => {
  for (const [format, shape] of [
    ["prometheus-1", "empty labels"],
    ["prometheus-2", "empty series"],
    ["prometheus-2", "empty exemplars"],
    ["otlp", "empty metrics"],
    ["otlp", "empty points"],
  ] as const) {
    const bytes = shapes[format][shape]?.(4.1e6) ?? assert.fail(shape);
    // The last fields are now invalid.
    bytes.fill(0xff, bytes.length - 4);
    assert.throws(() => count(format, bytes), { status: 413 }, shape);
  }
});

test("too many OTLP resources are refused before the first one is read", () => {
  const invalid = shapes.otlp["a long name"]?.(100_000) ?? assert.fail();
  const many = shapes.otlp["resources with a point"]?.(2e6) ?? assert.fail();
  assert.throws(() => count("otlp", invalid), /bytes in the name/);
  assert.throws(() => count("otlp", Buffer.concat([invalid, many])), /250000 OTLP resources/);
});

test("a request that was already acknowledged is read again without limits", () => {
  const bytes = shapes["prometheus-1"]["empty samples"]?.(5e6) ?? assert.fail();
  assert.equal(count("prometheus-1", bytes, true), 2_500_000);
});

const text = Buffer.from("up{job=a} 1\n".repeat(50));
const packed = fc.constantFrom(
  ["gzip", gzipSync(text)] as const,
  ["snappy", compressSync(text)] as const,
);
fuzz(
  "damaged compression is undone within the limit, or refused",
  { inputs: fc.tuple(packed, damages), runs: 500 },
  ([[encoding, bytes], drawn]) => {
    try {
      assert.ok(unpack(drawn.reduce(damage, bytes), encoding, 1_000).length <= 1_000);
    } catch (error) {
      assert.ok(isRefusal(error), String(error));
    }
  },
);

const emptyGzip = gzipSync("");
growsLinearly("decompression takes linear time and memory", {
  shapes: {
    "gzip of zeros": (size) => ["gzip", gzipSync(Buffer.alloc(size * 16))] as const,
    "empty members of gzip": (size) =>
      ["gzip", Buffer.alloc(size - (size % emptyGzip.length), emptyGzip)] as const,
    "snappy of zeros": (size) => ["snappy", compressSync(Buffer.alloc(size * 16))] as const,
  } as Record<string, (size: number) => readonly [string, Buffer]>,
  read: ([encoding, bytes]) => unpack(bytes, encoding, 2 ** 22),
  isRefusal,
});

const header = fc.option(fc.oneof(fc.string(), fc.integer().map(String), fc.nat(12).map(String)), {
  nil: undefined,
});
const responses = fc.record({
  status: fc.constantFrom(200, 204, 301, 400, 429, 500),
  text: fc
    .array(fc.oneof(fc.string(), fc.constantFrom("out of order", "too old")))
    .map((lines) => lines.join("\n")),
  headers: fc.record({
    "retry-after": header,
    location: header,
    "x-prometheus-remote-write-samples-written": header,
    "x-prometheus-remote-write-histograms-written": header,
  }),
});
fuzz(
  "no response of a receiver gives impossible counts or waits",
  { inputs: responses, runs: 1_000 },
  (response) => {
    const result = classifyResponse(response, 0);
    if (result.kind === "failed") assert.ok(result.waitMillis >= 0 && result.waitMillis <= 600_000);
    const partial = partialOutcome(response, 10 - (writtenOf(response) ?? 10));
    const counts = partial.kind === "rejected" ? [...(partial.counts?.values() ?? [])] : [];
    assert.ok(counts.every(Number.isInteger) && counts.reduce((a, b) => a + b, 0) <= 10);
  },
);

growsLinearly("responses of receivers take linear time and memory", {
  shapes: {
    "empty lines": (size) => "\n".repeat(size),
    "one line of near misses": (size) => "out of ".repeat(size / 7),
  },
  read: (body) => {
    const response = {
      status: 400,
      headers: { "x-prometheus-remote-write-samples-written": "0" },
      text: body,
    };
    return [classifyResponse(response, 0), partialOutcome(response, 2_000)];
  },
  isRefusal: () => false,
});
