/** Which version of remote write a receiver gets, and what arrives with it. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { BatchSelection, readBatch } from "@quorate/samples";
import { uncompressSync } from "snappy";
import { until } from "../../../../test/support/deadline.ts";
import { encode } from "../../../samples/test/messages.ts";
import { normalForm } from "../../../samples/test/normal-form.ts";
import { type Receiver, RemoteWriter } from "../../src/index.ts";
import { dependencies } from "./harness.ts";
import { decodeRequest, encodeRequest } from "./messages.ts";

const never = new AbortController().signal;
const written = { "x-prometheus-remote-write-samples-written": "1" };
const labels = [{ name: "__name__", value: "a" }];
const plain = encodeRequest({ timeseries: [{ labels, samples: [{ timestamp: 9 }] }] });

/** The pass-through part of an OTLP request with a counter that began at 5 ms. */
function counter(): Uint8Array {
  const exemplars = [{ asInt: "1", timeUnixNano: "8000000", traceId: Buffer.alloc(16, 1) }];
  const dataPoints = [
    { startTimeUnixNano: "5000000", timeUnixNano: "9000000", asInt: "3", exemplars },
  ];
  const sum = { aggregationTemporality: 2, isMonotonic: true, dataPoints };
  const bytes = encode("ExportMetricsServiceRequest", {
    resourceMetrics: [{ scopeMetrics: [{ metrics: [{ name: "a", description: "Help", sum }] }] }],
  });
  const selection = new BatchSelection(
    readBatch({ format: "otlp", source: "", receivedMillis: 9, bytes }),
    true,
  );
  selection.keepSample(0, 0);
  return selection.finish()?.bytes ?? assert.fail();
}

async function start(t: TestContext, settings: Partial<Receiver> = {}) {
  const state = { nowMillis: 0, status: 204, headers: {} };
  const got: { version: number; body: Buffer }[] = [];
  const server = createServer((request, response) => {
    void request.toArray().then((chunks) => {
      const version = request.headers["content-type"]?.includes(".v2.") === true ? 2 : 1;
      got.push({ version, body: uncompressSync(Buffer.concat(chunks)) as Buffer });
      if (version === 1) response.writeHead(204).end();
      else response.writeHead(state.status, state.headers).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = { wallMillis: () => 9, monotonicMillis: () => state.nowMillis };
  const writer = new RemoteWriter({ ...settings, url }, { ...dependencies(), clock });
  t.after(() => {
    writer.close();
    server.close();
  });
  /** Sends a request with one sample. @returns The versions in which the receiver got it. */
  const send = async (body: Uint8Array, signal = never): Promise<string> => {
    got.length = 0;
    const flush = { windowMillis: 0, endMillis: 9, requests: [body], samples: 1 };
    assert.equal((await writer.send(flush, signal)).accepted, 1);
    return got.map(({ version }) => version).join();
  };
  return { state, got, writer, send };
}

test("start times, exemplars and metadata arrive by 2.0, and other requests stay 1.0", async (t) => {
  const { state, got, send } = await start(t);
  state.headers = written;
  assert.equal(await send(plain), "1");
  assert.equal(await send(counter()), "2");
  const arrived = normalForm("prometheus-2", got[0]?.body ?? assert.fail());
  const sent = normalForm("prometheus-1", counter());
  assert.deepEqual(arrived, {
    ...sent,
    series: sent.series.map((series) => ({ ...series, kind: "counter", startMillis: 5 })),
  });
  // 2.0 has no series without samples.
  const lone = encodeRequest({ timeseries: [{ labels, exemplars: [{ labels }] }] });
  assert.equal(await send(Buffer.concat([counter(), lone])), "2,1");
  assert.deepEqual(got[1]?.body, Buffer.from(lone));
});

test("a receiver that is replaced by one without 2.0 gets 1.0, until it is upgraded", async (t) => {
  const none = { "x-prometheus-remote-write-samples-written": "0" };
  for (const [status, headers] of [
    [204, {}],
    [204, none],
    [400, {}],
    [400, none],
    [415, {}],
    [500, {}],
  ] as const) {
    const { state, got, writer, send } = await start(t);
    state.headers = written;
    assert.deepEqual([await send(counter()), writer.status.protocol], ["2", "2.0"]);
    Object.assign(state, { status, headers });
    assert.match(await send(counter()), /^(2,)+1$/);
    assert.deepEqual([await send(counter()), writer.status.protocol], ["1", "1.0"]);
    const { samples = [] } = decodeRequest(got[0]?.body ?? assert.fail()).timeseries?.[0] ?? {};
    assert.deepEqual(samples.map(Object.keys), [["bits", "timestamp"]]);
    Object.assign(state, { nowMillis: 300_000, status: 204, headers: written });
    assert.deepEqual([await send(counter()), writer.status.protocol], ["2", "2.0"]);
  }
});

test("a protocol that is set is the only one used, and samples wait until 2.0 is confirmed", async (t) => {
  const first = await start(t, { protocol: "1.0" });
  first.state.headers = written;
  assert.equal(await first.send(counter()), "1");
  const { state, writer, send } = await start(t, { protocol: "2.0" });
  const sending = send(plain);
  const { reason } = await until(60_000, "an error", async () => writer.status.lastError);
  assert.match(reason, /does not confirm remote write 2.0/);
  state.headers = written;
  assert.match(await sending, /^(2,)+2$/);
});

test("custom buckets go out as 2.0, or else with a warning", async (t) => {
  const { state, writer, send } = await start(t);
  const histograms = [{ schema: -53, timestamp: 9, customValues: [1] }];
  const request = encodeRequest({ timeseries: [{ labels, histograms }] });
  state.headers = { "x-prometheus-remote-write-histograms-written": "1" };
  assert.deepEqual([await send(request), writer.status.warnings], ["2", []]);
  state.headers = {};
  assert.equal(await send(request), "2,1");
  assert.match(writer.status.warnings.join(), /^Histograms with custom buckets/);
});

test("a receiver takes companions once it has responded, unless it is VictoriaMetrics", async (t) => {
  const { state, writer, send } = await start(t);
  const takes = [writer.takesCompanions];
  for (const more of [{}, { "X-Server-Hostname": "vminsert-0" }]) {
    state.headers = { ...written, ...more };
    await send(counter());
    takes.push(writer.takesCompanions);
  }
  assert.deepEqual(takes, [false, true, false]);
});
