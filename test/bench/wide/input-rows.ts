/** Each format in which samples reach the aggregator. One rule sums them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { zstdCompressSync } from "node:zlib";
import { compressSync, uncompressSync } from "snappy";
import { freePorts } from "../../support/free-port.ts";
import { encodeSamples } from "../../support/traffic/write-request.ts";
import { podLabels, summed } from "../aggregator/contenders.ts";
import { requestSeries, SeriesLoad } from "../aggregator/series-load.ts";
import { version2 } from "./encodings.ts";
import { deliver, loadOf, type Relay, requestSteps, startRelay } from "./relay.ts";
import { calls, type Heading, type Row, type Setting, stage, times } from "./stage.ts";

interface Inputs extends Relay {
  readonly load: SeriesLoad;
  readonly statsdPort: number;
  readonly grpcPort: number;
}

/** Sends one request of a scrape. */
type Sender = (request: number, scrape: number) => Promise<unknown>;

/** On 127.0.0.1, a free port is reserved by a UDP socket. */
const statsdHost = "127.0.0.2";
/** The usual limit of StatsD's clients, which fits a frame of Ethernet. */
const datagramBytes = 1_432;
const burstDatagrams = 64;

async function start(setting: Setting, stack: AsyncDisposableStack, hasTls = false) {
  const [statsdPort = 0, grpcPort = 0] = await freePorts(2);
  const rule = {
    match: `{__name__=~"${summed}.*"}`,
    interval: "1m",
    without: [...podLabels, "service.instance.id"],
  };
  const ours = {
    rules: { rules: [rule] },
    flags: [
      `--statsd-address=${statsdHost}:${statsdPort}`,
      `--otlp-grpc-address=127.0.0.1:${grpcPort}`,
    ],
  };
  const theirs = { rules: [{ ...rule, outputs: ["total"] }] };
  const { isOurs } = setting;
  const relay = await startRelay(isOurs, stack, { ...(isOurs ? ours : theirs), hasTls });
  return { ...relay, load: loadOf(setting), statsdPort, grpcPort };
}

function version1({ write, load }: Inputs): Sender {
  return (request, scrape) => write(load.remoteWrite(request, scrape));
}

function otlp({ url, isOurs, load }: Inputs, format: "x-protobuf" | "json" = "x-protobuf"): Sender {
  const path = `${url}${isOurs ? "" : "/opentelemetry"}/v1/metrics`;
  return (request, scrape) => {
    const body = format === "json" ? load.otlpJson(request, scrape) : load.otlp(request, scrape);
    return deliver(path, body, { "content-type": `application/${format}` });
  };
}

function otlpByGrpc({ stack, grpcPort, load }: Inputs): Sender {
  const session = stack.adopt(connectHttp2(`http://127.0.0.1:${grpcPort}`), (own) => own.destroy());
  session.on("error", () => undefined);
  return async (request, scrape) => {
    const message = load.otlp(request, scrape);
    const head = Buffer.alloc(5);
    head.writeUInt32BE(message.length, 1);
    const stream = session.request({
      ":method": "POST",
      ":path": "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
      ...{ "content-type": "application/grpc", te: "trailers" },
    });
    stream.resume().end(Buffer.concat([head, message]));
    const [trailers] = await once(stream, "trailers");
    assert.equal(trailers["grpc-status"], "0");
  };
}

/** Each transport has its own series, which no other row has fed. */
function statsdBodies({ requests }: SeriesLoad, transport: string): Uint8Array[] {
  const own = new SeriesLoad(`${summed}_by_statsd_${transport}`, requests * requestSeries);
  return times(requests, (request) => own.statsd(request));
}

function statsd({ stack, statsdPort, load }: Inputs): Sender {
  const socket = stack.adopt(connect(statsdPort, statsdHost), (own) => void own.destroy());
  socket.on("error", () => undefined);
  const bodies = statsdBodies(load, "tcp");
  return (request) => new Promise((resolve) => socket.write(bodies[request] ?? "", resolve));
}

/** Sends bursts that fit Linux's default receive buffer, each when the last has been read. */
function statsdByUdp({ stack, statsdPort, load }: Inputs): Sender {
  const socket = stack.use(createSocket("udp4"));
  const send = (datagram: Uint8Array) =>
    new Promise((resolve) => socket.send(datagram, statsdPort, statsdHost, resolve));
  const requests = statsdBodies(load, "udp").map((body) => [...datagramsOf(body)]);
  return async (request) => {
    const datagrams = requests[request] ?? [];
    for (let at = 0; at < datagrams.length; at += burstDatagrams) {
      await Promise.all(datagrams.slice(at, at + burstDatagrams).map(send));
      while (await hasUnreadDatagrams(statsdPort)) await pause(1);
    }
  };
}

/** Packs whole lines into datagrams, as StatsD's clients do. */
function* datagramsOf(lines: Uint8Array): Generator<Uint8Array> {
  for (let begin = 0, end = 0; begin < lines.length; begin = end) {
    end = lines.lastIndexOf(0x0a, begin + datagramBytes - 1) + 1;
    assert.ok(end > begin, "a line is longer than a datagram");
    yield lines.subarray(begin, end);
  }
}

/** Asks the kernel, since a question to the aggregator would count as its work. */
async function hasUnreadDatagrams(port: number): Promise<boolean> {
  const host = Buffer.from(statsdHost.split(".").map(Number)).readUInt32LE();
  const address = `${host.toString(16).padStart(8, "0")}:${port.toString(16).padStart(4, "0")}`;
  const table = await readFile("/proc/net/udp", "latin1");
  const unread = new RegExp(`: ${address} \\S+ \\S+ \\w+:(\\w+)`, "i").exec(table)?.[1];
  return Number.parseInt(unread ?? "0", 16) > 0;
}

/** Checks that the samples from now on are summed, and do not just pass through. */
function checkOfRule({ receivers }: Inputs): (samples: number) => Promise<void> {
  const sent = (): number => receivers[0]?.samples ?? 0;
  const sentBefore = sent();
  return async (samples) => assert.ok(sent() - sentBefore < samples / 2, "no rule took them");
}

/** @param theirs - What the peer gets, if it lacks the format. */
function row(heading: Omit<Heading, "unit">, ours: (to: Inputs) => Sender, theirs = ours) {
  const work: Row<Inputs>["work"] = async (inputs, setting) => {
    const sender = (setting.isOurs ? ours : theirs)(inputs);
    const { requests } = inputs.load;
    const before = await inputs.aggregated();
    return {
      check: checkOfRule(inputs),
      step: (at) => sender(at % requests, Math.floor(at / requests)).then(() => requestSeries),
      settle: (samples) => inputs.untilAggregated(before + samples),
      steps: requestSteps(setting),
    };
  };
  return { ...heading, unit: "sample", work };
}

/** M3's JSON has one sample in a request. The peer gets as many requests of remote write. */
const m3Json: Row<Inputs> = {
  ...{ name: "input-m3-json", unit: "sample", beside: "vmagent, one sample in a request" },
  work: async (inputs, { isOurs }) => {
    const { url, write, load, aggregated, untilAggregated } = inputs;
    // The format has no types, so only the suffix tells that this is a counter.
    const name = `${summed}_by_json_total`;
    const series = times(load.requests, (request) => load.labelsOf(request)).flat();
    const before = await aggregated();
    return {
      ...calls((value) => {
        const labels = { ...series[value % series.length], __name__: name };
        const atMillis = Date.now();
        if (!isOurs)
          return write(compressSync(Buffer.from(encodeSamples([{ labels, atMillis, value }]))));
        const sample = { tags: labels, timestamp: String(atMillis / 1_000), value };
        return deliver(`${url}/api/v1/json/write`, Buffer.from(JSON.stringify(sample)), {});
      }),
      check: checkOfRule(inputs),
      settle: (samples) => untilAggregated(before + samples),
    };
  },
};

const besideVersion1 = "vmagent, remote write 1.0";

const rows = [
  row({ name: "input-remote-write-1" }, version1),
  row(
    { name: "input-remote-write-2", beside: besideVersion1 },
    ({ write, load }) => {
      const encoders = times(load.requests, (request) => version2(load.labelsOf(request)));
      const type = "application/x-protobuf;proto=io.prometheus.write.v2.Request";
      return (request, scrape) =>
        write(encoders[request]?.(scrape) ?? assert.fail(), { "content-type": type });
    },
    version1,
  ),
  row({ name: "input-zstd" }, ({ write, load }) => (request, scrape) => {
    const plain = uncompressSync(Buffer.from(load.remoteWrite(request, scrape)));
    const headers = { "content-encoding": "zstd", "x-victoriametrics-remote-write-version": "1" };
    return write(zstdCompressSync(plain), headers);
  }),
  row(
    { name: "input-tenants", beside: "vmagent, no tenants" },
    ({ write, load }) =>
      (request, scrape) =>
        write(load.remoteWrite(request, scrape), { "x-scope-orgid": `team-${request % 4}` }),
    version1,
  ),
  row({ name: "input-otlp-protobuf" }, otlp),
  row({ name: "input-otlp-grpc", beside: "vmagent, OTLP by HTTP" }, otlpByGrpc, otlp),
  row({ name: "input-statsd", beside: besideVersion1 }, statsd, version1),
  row({ name: "input-statsd-udp", beside: besideVersion1 }, statsdByUdp, version1),
  m3Json,
];

const size = 4_000;

/** The stages of the aggregator's inputs. */
export const inputStages = [
  stage({ beside: "vmagent", size, start, rows }),
  stage({
    ...{ beside: "vmagent", size },
    start: (setting, stack) => start(setting, stack, true),
    rows: [row({ name: "input-tls" }, version1)],
  }),
  stage({
    ...{ beside: "our own protobuf", size },
    start: (setting, stack) => start({ ...setting, isOurs: true }, stack),
    rows: [row({ name: "input-otlp-json", required: 1.5 }, (to) => otlp(to, "json"), otlp)],
  }),
];
