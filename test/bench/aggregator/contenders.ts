/** The aggregator and vmagent with the same rules, each with a receiver of its own. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@quorate/client";
import { PlacementStore } from "@quorate/placement";
import { AggregatorProgram, type AggregatorSetup } from "../../support/aggregator-program.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { untilExactly } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import { Receiver } from "./receiver.ts";

export const vmagent = process.env["VMAGENT_BINARY"];
/** The directory of another release's commands. The mix is compared with it instead of vmagent. */
export const otherRelease = process.env["RELEASE_BIN"];
/** The metric that is summed without the labels of its pod, by the minute. */
export const summed = "http_server_requests_total";
export const podLabels = ["instance", "node", "pod"];
const rollup = { newName: `${summed}:sum`, excludeBy: podLabels, aggregation: ["Sum"] };
const targets = [{ pipeline: [{ rollup }], storagePolicies: ["1m:40d"] }];
const rules = { rollupRules: [{ name: "without pods", filter: `__name__:${summed}`, targets }] };
const vmagentRule = {
  match: summed,
  interval: "1m",
  without: [...podLabels, "service.instance.id"],
};
const shardSetCount = 4;
/** vmagent deduplicates by its own clock, so this is shorter than the minute that it stands for. */
export const dedupMillis = 16_000;

/** A program that is measured. */
export interface Contender extends AsyncDisposable {
  readonly url: string;
  readonly otlpPath: string;
  readonly pid: number;
  /** How many samples have reached its rule, or else the receivers behind a router. */
  aggregated(): Promise<number>;
  /** How many samples its receiver has got. */
  sent(): number;
}

/** The aggregator, which can do more. */
export interface Aggregator extends Contender {
  readonly statsd: { readonly host: string; readonly port: number };
  restart(): Promise<void>;
  /**
   * Starts a router and four shard sets of one replica, with this instance's rules but apart from
   * it.
   */
  startRouter(): Promise<Router>;
}

/** A router. What has reached the rule is counted at the shard sets. */
export interface Router extends Contender {
  readonly shardSets: readonly { readonly url: string; readonly pid: number }[];
}

/** @param originals - What becomes of samples that no rule is about. */
export async function startAggregator(
  originals: "drop" | "send",
  flags: readonly string[] = [],
  own: object = rules,
): Promise<Aggregator> {
  const receiver = await Receiver.start();
  // On 127.0.0.1, a free port is reserved by a UDP socket.
  const statsd = { host: "127.0.0.2", port: (await freePorts(1))[0] ?? 0 };
  const program = await AggregatorProgram.start({
    rules: own,
    flags: [
      ...[`--remote-write-url=${receiver.url}`, `--originals=${originals}`],
      `--statsd-address=${statsd.host}:${statsd.port}`,
      ...flags,
    ],
  });
  return {
    ...{ url: program.url, otlpPath: "/v1/metrics", statsd, sent: () => receiver.samples },
    get pid() {
      return program.pid;
    },
    aggregated: () => sumOf(program.url, "quorate_aggregator_samples_total"),
    restart: () => program.restart(),
    startRouter: () => startRouter(program, receiver.url),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      receiver.close();
    },
  };
}

/** Processes that share a load, and their receiver. */
export interface Layout extends AsyncDisposable {
  readonly name: string;
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  readonly receiver: Receiver;
}

/** The replicas of one shard set. The first one leads. */
export interface Replicas extends Layout {
  /** How many samples have reached the leader's rule, or with `send` the receiver. */
  done(): Promise<number>;
}

export async function startReplicas(
  count: 1 | 2,
  originals: "drop" | "send",
  setup: Partial<Pick<AggregatorSetup, "rules" | "release">> = {},
): Promise<Replicas> {
  const receiver = await Receiver.start();
  const flags = [`--remote-write-url=${receiver.url}`, `--originals=${originals}`];
  const leader = await AggregatorProgram.start({ rules, flags, ...setup });
  const urls = (await freePorts(count - 1)).map((port) => `http://127.0.0.1:${port}`);
  const followers = await Promise.all(urls.map((url) => leader.startOther("b", url, flags)));
  return {
    name: setup.release ?? (count === 1 ? "the aggregator" : "the pair"),
    receiver,
    urls: [leader.url, ...urls],
    pids: [leader, ...followers].map(({ pid }) => pid),
    done: async () =>
      originals === "send"
        ? receiver.samples
        : await sumOf(leader.url, "quorate_aggregator_samples_total"),
    async [Symbol.asyncDispose]() {
      for (const program of [...followers, leader]) await program[Symbol.asyncDispose]();
      receiver.close();
    },
  };
}

async function startRouter(beside: AggregatorProgram, receiverUrl: string): Promise<Router> {
  const prefix = "routed/";
  const [url = "", ...urls] = (await freePorts(1 + shardSetCount)).map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const instances = urls.map((own, at) => ({ id: `s${at}`, url: own, isolationGroup: "a" }));
  await using client = connect({ endpoints: beside.endpoints });
  await new PlacementStore(client, { prefix }).create(instances, { replicas: 1 });
  const flags = [`--prefix=${prefix}`, `--remote-write-url=${receiverUrl}`, "--originals=drop"];
  const shardSets = await Promise.all(
    instances.map((instance) => beside.startOther(instance.id, instance.url, flags)),
  );
  const router = await beside.startOther("router", url, [`--prefix=${prefix}`, "--role=router"]);
  return {
    ...{ url, otlpPath: "/v1/metrics", pid: router.pid, sent: () => 0 },
    shardSets: shardSets.map(({ pid }, at) => ({ url: urls[at] ?? "", pid })),
    aggregated: async () => {
      const each = urls.map((own) => sumOf(own, "quorate_aggregator_samples_total"));
      return (await Promise.all(each)).reduce((sum, samples) => sum + samples);
    },
    async [Symbol.asyncDispose]() {
      for (const program of [router, ...shardSets]) await program[Symbol.asyncDispose]();
    },
  };
}

/** The number of input series that an instance keeps. */
export async function keptSeries(url: string): Promise<number> {
  return ((await (await fetch(`${url}/status`)).json()) as { series: number }).series;
}

/** Returns a text such as `vmagent-20260101-000000-tags-v1.154.1`. */
export async function vmagentVersion(binary: string): Promise<string> {
  const { stdout, stderr } = await ChildProgram.run(binary, ["-version"]);
  return (stdout + stderr).trim() || "vmagent of an unknown version";
}

/**
 * @param role - Whether it has the rule, splits the series among four URLs as a router does, or
 *   keeps one sample in each {@link dedupMillis}.
 */
export async function startVmagent(
  binary: string,
  role: "aggregator" | "router" | "thinner" = "aggregator",
  own: readonly object[] = [vmagentRule],
): Promise<Contender & Layout> {
  const receiver = await Receiver.start();
  const directory = await mkdtemp(join(tmpdir(), "quorate-bench-"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  // It keeps series as long as the aggregator does.
  const totals = own.map((rule) => ({ ...rule, staleness_interval: "1h", outputs: ["total"] }));
  await writeFile(join(directory, "rules.yml"), JSON.stringify(totals));
  const flags = {
    aggregator: [
      `-remoteWrite.url=${receiver.url}`,
      `-remoteWrite.streamAggr.config=${join(directory, "rules.yml")}`,
    ],
    thinner: [`-remoteWrite.url=${receiver.url}`, `-streamAggr.dedupInterval=${dedupMillis}ms`],
    router: [
      ...Array.from({ length: shardSetCount }, (_, at) => `-remoteWrite.url=${receiver.url}?${at}`),
      "-remoteWrite.shardByURL",
      `-remoteWrite.shardByURL.ignoreLabels=${podLabels.join()}`,
    ],
  };
  const program = new ChildProgram(binary, [
    ...[`-httpListenAddr=${address}`, "-remoteWrite.forcePromProto", ...flags[role]],
    `-remoteWrite.tmpDataPath=${join(directory, "data")}`,
  ]);
  const url = `http://${address}`;
  await untilExactly(120_000, "vmagent", () => fetch(`${url}/health`).catch(() => undefined));
  return {
    ...{ name: "vmagent", url, urls: [url], pid: program.pid, pids: [program.pid], receiver },
    otlpPath: "/opentelemetry/v1/metrics",
    sent: () => receiver.samples,
    aggregated: async () =>
      role === "router"
        ? receiver.samples
        : await sumOf(url, "vm_streamaggr_matched_samples_total"),
    async [Symbol.asyncDispose]() {
      await program[Symbol.asyncDispose]();
      receiver.close();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Sums all series of a metric that a program shows about itself. */
async function sumOf(url: string, metric: string): Promise<number> {
  return sumIn(await (await fetch(`${url}/metrics`)).text(), metric);
}

/** Sums all series of a metric in the text of `/metrics`. */
export function sumIn(text: string, metric: string): number {
  return text
    .split("\n")
    .filter((line) => line.startsWith(metric))
    .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}
