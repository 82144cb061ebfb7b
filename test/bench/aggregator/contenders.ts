/** The aggregator and vmagent with the same rule, and a receiver that counts what they send. */
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import protobuf from "protobufjs";
import { uncompressSync } from "snappy";
import { AggregatorProgram } from "../../support/aggregator-program.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";

/** The metric that is summed without the labels of its pod, by the minute. */
export const summed = "http_server_requests_total";
const podLabels = ["instance", "node", "pod"];

/** A program that is measured. */
export interface Contender extends AsyncDisposable {
  readonly url: string;
  readonly otlpPath: string;
  readonly pid: number;
  /** How many samples have reached its rule. */
  aggregated(): Promise<number>;
  /** How many samples its receiver has got. */
  sent(): number;
}

/** The aggregator, which can do more. */
export interface Aggregator extends Contender {
  readonly statsd: { readonly host: string; readonly port: number };
  restart(): Promise<void>;
}

/** @param originals - What becomes of samples that no rule is about. */
export async function startAggregator(originals: "drop" | "send"): Promise<Aggregator> {
  const receiver = await startReceiver();
  // On 127.0.0.1, a free port is reserved by a UDP socket.
  const statsd = { host: "127.0.0.2", port: (await freePorts(1))[0] ?? 0 };
  const rollup = { newName: `${summed}:sum`, excludeBy: podLabels, aggregation: ["Sum"] };
  const targets = [{ pipeline: [{ rollup }], storagePolicies: ["1m:40d"] }];
  const program = await AggregatorProgram.start({
    rules: { rollupRules: [{ name: "without pods", filter: `__name__:${summed}`, targets }] },
    flags: [
      ...[`--remote-write-url=${receiver.url}`, `--originals=${originals}`],
      `--statsd-address=${statsd.host}:${statsd.port}`,
    ],
  });
  return {
    ...{ url: program.url, otlpPath: "/v1/metrics", statsd, sent: receiver.samples },
    get pid() {
      return program.pid;
    },
    aggregated: () => sumOf(program.url, "quorate_aggregator_samples_total"),
    restart: () => program.restart(),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      receiver.close();
    },
  };
}

/** Returns a text such as `vmagent-20260101-000000-tags-v1.154.1`. */
export async function vmagentVersion(binary: string): Promise<string> {
  const { stdout, stderr } = await ChildProgram.run(binary, ["-version"]);
  return (stdout + stderr).trim() || "vmagent of an unknown version";
}

export async function startVmagent(binary: string): Promise<Contender> {
  const receiver = await startReceiver();
  const directory = await mkdtemp(join(tmpdir(), "quorate-bench-"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const without = [...podLabels, "service.instance.id"];
  // It keeps series as long as the aggregator does.
  const rule = { match: summed, interval: "1m", staleness_interval: "1h", without };
  await writeFile(join(directory, "rules.yml"), JSON.stringify([{ ...rule, outputs: ["total"] }]));
  const program = new ChildProgram(binary, [
    ...[`-httpListenAddr=${address}`, `-remoteWrite.url=${receiver.url}`],
    "-remoteWrite.forcePromProto",
    `-remoteWrite.streamAggr.config=${join(directory, "rules.yml")}`,
    `-remoteWrite.tmpDataPath=${join(directory, "data")}`,
  ]);
  const url = `http://${address}`;
  await until(120_000, "vmagent", () => fetch(`${url}/health`).catch(() => undefined));
  return {
    ...{ url, otlpPath: "/opentelemetry/v1/metrics", pid: program.pid, sent: receiver.samples },
    aggregated: () => sumOf(url, "vm_streamaggr_matched_samples_total"),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      receiver.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Sums all series of a metric that a program shows about itself. */
async function sumOf(url: string, metric: string): Promise<number> {
  const lines = (await (await fetch(`${url}/metrics`)).text()).split("\n");
  return lines
    .filter((line) => line.startsWith(metric))
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

async function startReceiver(): Promise<{ url: string; samples(): number; close(): void }> {
  let samples = 0;
  const server = createServer((request, response) => {
    request.toArray().then(
      (chunks) => {
        samples += countSamples(uncompressSync(Buffer.concat(chunks)) as Buffer);
        response.writeHead(204).end();
      },
      () => response.destroy(),
    );
  });
  await once(server.unref().listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/api/v1/write`;
  return { url, samples: () => samples, close: () => server.close() };
}

function countSamples(request: Uint8Array): number {
  const reader = new protobuf.Reader(request);
  let samples = 0;
  while (reader.pos < reader.len) {
    const isSeries = reader.uint32() === 0x0a;
    const end = reader.uint32() + reader.pos;
    while (isSeries && reader.pos < end) {
      const tag = reader.uint32();
      if (tag === 0x12) samples += 1;
      reader.skipType(tag & 7);
    }
    reader.pos = end;
  }
  return samples;
}
