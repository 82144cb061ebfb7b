import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { NodeTimers } from "@quorate/platform";
import { decodeLabels, encodeLabels } from "@quorate/samples";
import { convertedPolicy, defaultDestination } from "../../src/model/destination.ts";
import { passThroughWindow } from "../../src/model/flush.ts";
import { decodeQueued, encodeQueued } from "../../src/model/queued-request.ts";
import { LayoutWatch } from "../../src/remote-write/layout-watch.ts";
import { RemoteWriter } from "../../src/remote-write/remote-writer.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { rulesOf } from "../aggregate/rules-of.ts";
import { dependencies, minute, MockReceiver } from "./harness.ts";

const rules = rulesOf(`rules:
  - { match: load, without: [pod], interval: 1m, type: gauge }
  - { match: wait_sum, without: [pod], interval: 1m, type: counter }
  - { match: heat, without: [pod], interval: 1m, type: gauge, record: "\${name}_\${output}" }`);
const looping = "remote_write:\n- url: http://aggregator:7206/api/v1/write\n";

/**
 * Starts a Prometheus' stand-in and its writer, which know that some Prometheus has written.
 *
 * @param isDown - Whether it fails a request with this method.
 */
async function begin(t: TestContext, yaml: string, isDown = (_method: string): boolean => false) {
  const mock = new MockReceiver();
  mock.intercept = ({ method = "" }, response) => {
    if (isDown(method)) response.writeHead(503).end();
    else if (method === "GET") response.end(JSON.stringify({ data: { yaml } }));
    return response.writableEnded;
  };
  const receiver = { url: await mock.start() };
  const given = dependencies();
  const layout = new LayoutWatch([receiver], {
    clock: given.clock,
    timers: new NodeTimers(),
    logger: given.logger,
    urls: { follow: (onNew) => onNew(), has: ({ host }) => host === "aggregator:7206" },
    rules: () => new Map([["default", rules]]),
    onChange: () => undefined,
  });
  const writer = new RemoteWriter(receiver, { ...given, layout });
  t.after(() => {
    layout.close();
    writer.close();
    mock.stop();
  });
  layout.start();
  /** Sends series such as `load site=a`. @returns Those that have arrived. */
  const send = async (
    windowMillis: number,
    series: readonly string[],
    storagePolicies: string[] = [],
    prometheusUrl?: string,
  ) => {
    const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis: minute });
    for (const text of series) {
      const pairs = `__name__=${text}`.split(" ").map((pair) => pair.split("="));
      const key = encodeLabels(pairs.map(([name = "", value = ""]) => ({ name, value })));
      builder.add(key, minute, 1, { ...defaultDestination, storagePolicies });
    }
    mock.series.clear();
    const flush = builder.finish();
    const requests = flush.requests.map((bytes) =>
      encodeQueued({ ...decodeQueued(bytes), prometheusUrl }),
    );
    await writer.send({ ...flush, requests }, t.signal);
    return [...mock.series.keys()].map((key) =>
      decodeLabels(key)
        .map(({ name, value }) => (name === "__name__" ? value : `${name}=${value}`))
        .join(" "),
    );
  };
  return Object.assign(send, { log: given.logger.records });
}

test("a Prometheus that is also a sender gets only new names, from the first flush on", async (t) => {
  const send = await begin(t, looping);
  assert.deepEqual(await send(minute, ["load", "wait_sum", "heat_sum"]), ["heat_sum"]);
  assert.deepEqual(await send(passThroughWindow, ["up", "heat_sum"]), []);
  assert.deepEqual(await send(minute, ["statsd_total"], [convertedPolicy]), ["statsd_total"]);
});

test("its external labels tell its own series from those of other senders", async (t) => {
  const send = await begin(t, `global:\n  external_labels:\n    site: "1"\n${looping}`);
  assert.deepEqual(await send(passThroughWindow, ["up site=1", "up site=2", "up"]), [
    "up site=2",
    "up",
  ]);
  assert.deepEqual(await send(minute, ["load site=1", "load site=2", "load"]), ["load site=2"]);
});

test("without external labels, it gets the series of senders that cannot be itself", async (t) => {
  const send = await begin(t, looping);
  const from = (url: string | undefined) => send(passThroughWindow, ["up"], [], url);
  assert.deepEqual(await from(""), ["up"]);
  assert.deepEqual(await from("other-name:7206/api/v1/write"), ["up"]);
  assert.deepEqual(await from("aggregator:7206/api/v1/write"), []);
  // Release 0.6.0 did not note the sender.
  assert.deepEqual(await from(undefined), []);
  assert.equal(
    send.log.filter((each) => JSON.stringify(each).includes("external_labels")).length,
    1,
  );
});

test("with external labels, only a Prometheus' series are judged by them", async (t) => {
  const send = await begin(t, `global:\n  external_labels:\n    site: "1"\n${looping}`);
  const from = (url: string) => send(passThroughWindow, ["up site=1", "up site=2"], [], url);
  assert.deepEqual(await from(""), ["up site=1", "up site=2"]);
  assert.deepEqual(await from("former-name:7206/api/v1/write"), ["up site=2"]);
  assert.deepEqual(await from("aggregator:7206/api/v1/write"), ["up site=2"]);
  assert.doesNotMatch(JSON.stringify(send.log), /external_labels/);
});

test("a Prometheus that writes elsewhere gets everything", async (t) => {
  const send = await begin(t, "remote_write:\n- url: http://cloud/api/v1/write\n");
  assert.deepEqual(await send(minute, ["load"]), ["load"]);
  assert.deepEqual(await send(passThroughWindow, ["up"]), ["up"]);
});

test("a receiver that was down is asked before it gets anything", async (t) => {
  let requests = 0;
  const send = await begin(t, looping, () => ++requests < 4);
  assert.deepEqual(await send(minute, ["load", "heat_sum"]), ["heat_sum"]);
});

test("samples do not wait for a configuration that a proxy hides", async (t) => {
  const send = await begin(t, looping, (method) => method === "GET");
  assert.deepEqual(await send(minute, ["load"]), ["load"]);
});
