import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { gzipSync } from "node:zlib";
import { compressSync } from "snappy";
import { responseToFailure, responseToTaken } from "../src/http-response.ts";
import { httpInput, maxInputBytes, type HttpRequest } from "../src/http-input.ts";
import { receivedMillis } from "./read.ts";

const hello = new Uint8Array(Buffer.from("hello ".repeat(100)));

function request(
  path: string,
  headers: Record<string, string>,
  body: Uint8Array = hello,
): HttpRequest {
  return { method: "POST", path, headers, body, source: "10.0.0.7", receivedMillis };
}

describe("httpInput", () => {
  test("detects the format from path and content type, and decompresses the body", () => {
    const type = "application/x-protobuf";
    const snappy = compressSync(hello);
    const cases = [
      [
        "/api/v1/write",
        { "content-type": type, "content-encoding": "snappy" },
        snappy,
        "prometheus-1",
      ],
      ["/api/v1/write?a=b", {}, snappy, "prometheus-1"],
      [
        "/api/v1/prom/remote/write",
        { "content-type": `${type};proto=io.prometheus.write.v2.Request` },
        snappy,
        "prometheus-2",
      ],
      [
        "/api/v1/write/",
        { "content-type": `${type}; proto=prometheus.WriteRequest`, "content-encoding": "gzip" },
        gzipSync(hello),
        "prometheus-1",
      ],
      ["/v1/metrics", { "content-type": type }, hello, "otlp"],
      [
        "/api/v1/otlp/v1/metrics",
        { "content-type": "application/json; charset=utf-8", "content-encoding": "GZIP" },
        gzipSync(hello),
        "otlp-json",
      ],
      ["/api/v1/json/write", {}, hello, "m3"],
    ] as const;
    for (const [path, headers, body, format] of cases) {
      const { compressed, tenant, ...input } = httpInput(request(path, headers, body));
      assert.equal(tenant, undefined);
      assert.ok(compressed === undefined || compressed === body);
      assert.deepEqual(
        { ...input, bytes: Buffer.from(input.bytes).toString() },
        { format, source: "10.0.0.7", receivedMillis, bytes: Buffer.from(hello).toString() },
      );
    }
  });

  test("says what is wrong with a request", () => {
    const otlp = { "content-type": "application/x-protobuf" };
    const zeros = new Uint8Array(maxInputBytes + 1);
    const cases = [
      [request("/write", {}), 404, /"\/write" accepts no samples, expected \/api\/v1\/write, /],
      [{ ...request("/v1/metrics", {}), method: "GET" }, 405, /the method is GET, expected POST/],
      [request("/v1/metrics", {}), 415, /content-type is "", expected application\/x-protobuf or/],
      [request("/api/v1/write", { "content-type": "text/plain" }), 415, /"text\/plain", expected/],
      [request("/v1/metrics", { ...otlp, "content-encoding": "br" }), 415, /"br", expected snappy/],
      [request("/api/v1/write", {}), 400, /600 bytes are not snappy, as content-encoding says/],
      [request("/v1/metrics", { ...otlp, "content-encoding": "gzip" }), 400, /are not gzip/],
      [
        request("/v1/metrics", { ...otlp, "content-encoding": "gzip" }, gzipSync(zeros)),
        413,
        /larger than 67108864 bytes, expected smaller requests/,
      ],
      [request("/v1/metrics", otlp, zeros), 413, /larger than/],
      [
        request("/api/v1/write", {}, Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0x0f)),
        413,
        /larger than/,
      ],
    ] as const;
    for (const [given, status, message] of cases)
      assert.throws(() => httpInput(given), { name: "InputError", status, message });
  });
});

describe("responses", () => {
  const all = { samples: 5, histograms: 1, exemplars: 2, skipped: [] };
  const part = {
    ...all,
    skipped: [{ reason: "invalid-labels", count: 3, example: "No name" }],
  } as const;
  const body = (bytes: string | Uint8Array): string => Buffer.from(bytes).toString("latin1");

  test("tell senders what was accepted and what was skipped", () => {
    const written = {
      "x-prometheus-remote-write-samples-written": "5",
      "x-prometheus-remote-write-histograms-written": "1",
      "x-prometheus-remote-write-exemplars-written": "2",
    };
    const text = "text/plain; charset=utf-8";
    const json = "application/json";
    const protobuf = "application/x-protobuf";
    const left = "No name (3 left out)";
    const cases = [
      ["prometheus-1", all, 204, {}, ""],
      ["prometheus-1", part, 400, { "content-type": text }, `${left}\n`],
      ["prometheus-2", all, 204, written, ""],
      ["prometheus-2", part, 400, { ...written, "content-type": text }, `${left}\n`],
      ["otlp", all, 200, { "content-type": protobuf }, ""],
      ["otlp", part, 200, { "content-type": protobuf }, `\x0a\x18\x08\x03\x12\x14${left}`],
      ["otlp-json", all, 200, { "content-type": json }, "{}"],
      [
        "otlp-json",
        part,
        200,
        { "content-type": json },
        `{"partialSuccess":{"rejectedDataPoints":"3","errorMessage":"${left}"}}`,
      ],
      ["m3", all, 200, { "content-type": json }, ""],
      ["m3", part, 400, { "content-type": json }, `{"status":"error","error":"${left}"}`],
    ] as const;
    for (const [format, counts, status, headers, expected] of cases) {
      const response = responseToTaken(format, counts);
      assert.deepEqual(
        { ...response, body: body(response.body) },
        { status, headers, body: expected },
      );
    }
  });

  test("tell senders whether to retry a failed request", () => {
    const cases = [
      [
        "/api/v1/write",
        {},
        "Cannot read samples: 600 bytes are not snappy, as content-encoding says\n",
      ],
      [
        "/v1/metrics",
        { "content-type": "application/json", "content-encoding": "gzip" },
        '{"code":3,"message":"Cannot read samples: 600 bytes are not gzip, as content-encoding says"}',
      ],
    ] as const;
    for (const [path, headers, expected] of cases) {
      const given = request(path, headers);
      assert.throws(
        () => httpInput(given),
        (error) => {
          const { status, body: text } = responseToFailure(given, error);
          assert.deepEqual([status, text], [400, expected]);
          return true;
        },
      );
    }
    const busy = new Error("full");
    const protobuf = { "content-type": "application/x-protobuf" };
    assert.equal(responseToFailure(request("/api/v1/write", {}), busy).status, 503);
    const response = responseToFailure(request("/v1/metrics", protobuf), busy);
    assert.deepEqual([response.status, body(response.body)], [503, "\x08\x0e\x12\x04full"]);
    const m3 = responseToFailure(request("/api/v1/json/write", {}), busy);
    assert.equal(m3.body, '{"status":"error","error":"full"}');
    assert.deepEqual([response.headers["retry-after"], m3.headers["retry-after"]], ["1", "1"]);
  });
});
