/**
 * Replicas of the aggregator, with a real Prometheus that takes their results. Whatever happens to
 * them, every window is there once, with the value that follows from what was sent, also while
 * rules and shards change and during an upgrade (R6).
 */
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { encodeLabels, RemoteWriteFlushBuilder } from "@quorate/aggregator";
import {
  addInstances,
  type NewInstance,
  PlacementStore,
  removeInstances,
} from "@quorate/placement";
import { type Client, connect } from "@quorate/client";
import { RuleStore } from "@quorate/rule-store";
import { parseRules, planChanges } from "@quorate/rules";
import { compress } from "snappy";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { freePorts } from "../support/free-port.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const rounds = Number(process.env["QUORATE_ROUNDS"] ?? 60);
const windowMillis = 2_000;
const windowSeconds = windowMillis / 1_000;
const leaderTtlMillis = 2_000;
const waitMillis = 120_000;
const hourMillis = 3_600_000;
const thisRelease = fileURLToPath(new URL("../../node_modules/.bin", import.meta.url));
const pods = [1, 2, 3, 4, 5];
/** When the counters were 0. They are so far ahead that counting a first value would show. */
const zeroSeconds = Math.floor(Date.now() / 1_000) - 100_000;

/** Adds up a metric by some tags, or altogether. */
function ruleFor(metric: string, tags: "route" | "" = "route"): string {
  const newName = tags === "" ? `${metric}:all` : `${metric}:by_${tags}`;
  return `
  - name: ${newName}
    filter: "name:${metric} route:*"
    targets:
      - pipeline: [{ rollup: { newName: "${newName}", tags: [${tags}], aggregation: [Sum] } }]
        storagePolicies: [2s:2d]`;
}

/** An instance, its connection to the store, and what sends samples to it. */
interface Replica {
  readonly id: string;
  readonly url: string;
  readonly prefix: string;
  readonly proxy: TcpProxy;
  /** The directory of the release that it runs when it next starts. */
  programs: string;
  program: ChildProgram;
  sent: Promise<void>;
}

/** What is sent to all instances. */
interface Traffic {
  /** Begins the names of metrics. */
  readonly name: string;
  readonly routes: readonly string[];
  readonly replicas: Replica[];
}

let directory = "";
let cluster: ClusterProcesses;
let prometheus: ChildProgram;
let prometheusUrl = "";
let endpoint = "";
let client: Client;
let rules: RuleStore;
const all: Replica[] = [];
const present: string[] = [];

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "aggregator-"));
  cluster = await ClusterProcesses.start(1);
  const [port = 0] = await freePorts(1);
  prometheusUrl = `http://127.0.0.1:${port}`;
  await writeFile(join(directory, "prometheus.yml"), "{}\n");
  prometheus = new ChildProgram(
    "prometheus",
    [
      `--config.file=${join(directory, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(directory, "tsdb")}`,
      `--web.listen-address=127.0.0.1:${port}`,
      "--web.enable-remote-write-receiver",
    ],
    { timeoutMillis: hourMillis },
  );
  await prometheus.errorOutput(/Server is ready/);
  [endpoint = ""] = cluster.endpoints;
  client = connect({ endpoints: endpoint });
  rules = new RuleStore(client, { propagationDelayMillis: 3_000 });
  await rules.createNamespace("default", { author: "test" });
});
after(async () => {
  for (const { program, proxy } of all) {
    await program[Symbol.asyncDispose]();
    await proxy[Symbol.asyncDispose]();
  }
  client?.close();
  await prometheus?.[Symbol.asyncDispose]();
  await cluster?.close();
  await rm(directory, { recursive: true, force: true });
});

async function startReplicas(
  prefix: string,
  ids: readonly string[],
  programs = thisRelease,
): Promise<Replica[]> {
  const ports = await freePorts(ids.length);
  const replicas = ids.map(async (id, index): Promise<Replica> => {
    const proxy = await TcpProxy.start(Number(endpoint.split(":").at(-1)));
    const place = { id, url: `http://127.0.0.1:${ports[index]}`, prefix, proxy, programs };
    return { ...place, program: start(place), sent: Promise.resolve() };
  });
  const started = await Promise.all(replicas);
  all.push(...started);
  return started;
}

function start({
  id,
  url,
  prefix,
  proxy,
  programs,
}: Omit<Replica, "program" | "sent">): ChildProgram {
  const main = join(programs, "quorate-aggregator");
  const settings = {
    ...{ id, prefix, endpoints: proxy.endpoint, "listen-url": url },
    "data-dir": join(directory, id),
    "remote-write-url": `${prometheusUrl}/api/v1/write`,
    originals: "drop",
    ...{ lateness: "5s", settling: "1ms", "leader-ttl": `${leaderTtlMillis}ms` },
  };
  const flags = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
  const { NODE_EXTRA_CA_CERTS: _, ...environment } = process.env;
  return new ChildProgram(process.execPath, [main, ...flags], {
    timeoutMillis: hourMillis,
    environment: toStrings(environment),
  });
}

function toStrings(values: NodeJS.ProcessEnv): Record<string, string> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, value ?? ""]));
}

function loadOf(pod: number, atSeconds: number): number {
  return pod * (atSeconds % 97);
}

function hitsOf(pod: number, atSeconds: number): number {
  return pod * (atSeconds - zeroSeconds);
}

/** What a scrape at that time gives, as Prometheus sends it. */
async function requestAt({ name, routes }: Traffic, atSeconds: number): Promise<Uint8Array> {
  const endMillis = atSeconds * 1_000;
  const builder = new RemoteWriteFlushBuilder({ windowMillis, endMillis });
  for (const route of routes) {
    for (const pod of pods) {
      for (const [metric, value] of [
        ["hits_total", hitsOf(pod, atSeconds)],
        ["load", loadOf(pod, atSeconds)],
      ] as const) {
        const labels = { __name__: `${name}_${metric}`, pod: String(pod), route };
        const tags = Object.entries(labels).map(([label, text]) => ({ name: label, value: text }));
        builder.add(encodeLabels(tags), endMillis, value);
      }
    }
  }
  return compress(Buffer.from(builder.finish().requests[0] ?? new Uint8Array()));
}

/** Sends to a replica until it takes it, in order, as Prometheus does. */
function send(to: Replica, body: Uint8Array): void {
  const headers = { "content-encoding": "snappy", "content-type": "application/x-protobuf" };
  to.sent = to.sent.then(async () => {
    for (;;) {
      try {
        const signal = AbortSignal.timeout(5_000);
        const response = await fetch(`${to.url}/api/v1/write`, {
          ...{ method: "POST", headers, body, signal },
        });
        const text = await response.text();
        if (response.ok) return;
        assert.equal(response.status, 503, text);
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
      }
      await pause(100);
    }
  });
}

/** Does something bad to a replica, and ends when it is as before. */
const faults: Readonly<Record<string, (to: Replica) => Promise<void>>> = {
  "is killed": async (to) => {
    await to.program[Symbol.asyncDispose]();
    to.program = start(to);
  },
  "is restarted": async (to) => {
    await until(waitMillis, `${to.id} to be ready`, async () => {
      const signal = AbortSignal.timeout(1_000);
      const response = await fetch(`${to.url}/ready`, { signal }).catch(() => undefined);
      return response?.ok === true ? true : undefined;
    });
    to.program.signal("SIGTERM");
    assert.equal((await to.program.end()).code, 0);
    to.program = start(to);
  },
  "is suspended": async (to) => {
    to.program.signal("SIGSTOP");
    await pause(leaderTtlMillis * 2);
    to.program.signal("SIGCONT");
  },
  "loses the store": async (to) => {
    await to.proxy.refuse();
    await pause(leaderTtlMillis * 2);
    await to.proxy.listen();
  },
};

/** @param shardSet - 0 without a placement */
async function leaderOf(replicas: readonly Replica[], shardSet = 0): Promise<Replica> {
  return await until(waitMillis, `a leader of shard set ${shardSet}`, async () => {
    for (const replica of replicas) {
      const signal = AbortSignal.timeout(1_000);
      const response = await fetch(`${replica.url}/status`, { signal }).catch(() => undefined);
      const status: unknown = await response?.json().catch(() => undefined);
      const [state, set]: unknown[] = ["state", "shardSet"].map((name) =>
        Reflect.get(Object(status), name),
      );
      if (state === "leader" && set === shardSet) return replica;
    }
    return undefined;
  });
}

/** Sends a scrape each second until it is stopped. */
class Sending {
  readonly firstSeconds: number = Math.ceil(Date.now() / 1_000);
  #nextSeconds = this.firstSeconds;
  #isOver = false;
  readonly #traffic: Traffic;
  readonly #task: Promise<void>;

  constructor(traffic: Traffic) {
    this.#traffic = traffic;
    this.#task = this.#run();
  }

  /** @returns The end of the last window that is whole. */
  async stop(): Promise<number> {
    this.#isOver = true;
    await this.#task;
    await Promise.all(this.#traffic.replicas.map(({ sent }) => sent));
    return Math.floor((this.#nextSeconds - 1) / windowSeconds) * windowSeconds;
  }

  async #run(): Promise<void> {
    // The last scrape is the first of a window, so that no later window is whole and closes early.
    while (!this.#isOver || this.#nextSeconds % windowSeconds !== 1) {
      await pause(Math.max(0, this.#nextSeconds * 1_000 - Date.now()));
      const body = await requestAt(this.#traffic, this.#nextSeconds);
      for (const replica of this.#traffic.replicas) send(replica, body);
      this.#nextSeconds += 1;
    }
  }
}

/** All samples of a metric at Prometheus, by route and time. */
async function resultsOf(
  metric: string,
): Promise<ReadonlyMap<string, ReadonlyMap<number, number>>> {
  const response = await fetch(`${prometheusUrl}/api/v1/query?query=${metric}[1h]`);
  const body = JSON.parse(await response.text()) as {
    readonly data: {
      readonly result: readonly {
        readonly metric: { readonly route?: string };
        readonly values: readonly (readonly [number, string])[];
      }[];
    };
  };
  return new Map(
    body.data.result.map(({ metric: { route = "" }, values }) => [
      route,
      new Map(values.map(([atSeconds, value]) => [atSeconds, Number(value)])),
    ]),
  );
}

/** Causes a fault around the time at which a window is closed and sent. */
async function fail(round: number, victim: Replica): Promise<void> {
  const names = Object.keys(faults);
  await pause(windowMillis - (Date.now() % windowMillis) + ((round * 137) % 1_000));
  await faults[names[round % names.length] ?? ""]?.(victim);
}

/**
 * Compares what is at Prometheus with what was sent, for all windows that end in a span of time.
 *
 * @returns The number of windows.
 */
async function expectRight(
  { name, routes }: Traffic,
  firstSeconds: number,
  lastSeconds: number,
): Promise<number> {
  const loads = `${name}_load:by_route`;
  const load = await until(waitMillis, `all windows of ${loads}`, async () => {
    const found = await resultsOf(loads);
    return routes.every((route) => found.get(route)?.has(lastSeconds)) ? found : undefined;
  });
  const hits = await resultsOf(`${name}_hits_total:by_route`);
  const sum = (of: typeof loadOf, atSeconds: number): number =>
    pods.reduce((total, pod) => total + of(pod, atSeconds), 0);
  let windows = 0;
  for (const route of routes) {
    for (let at = firstSeconds; at <= lastSeconds; at += windowSeconds) {
      windows += 1;
      assert.equal(load.get(route)?.get(at), sum(loadOf, at - 1), `load of ${route} until ${at}`);
      if (at === firstSeconds) continue;
      const [before = 0, now = Number.NaN] = [at - windowSeconds, at].map((end) =>
        hits.get(route)?.get(end),
      );
      // After a change of its shard, a total begins at 0 again, which counts as a restart.
      const grown = now >= before ? now - before : now;
      const expected = sum(hitsOf, at - 1) - sum(hitsOf, at - 1 - windowSeconds);
      assert.equal(grown, expected, `hits of ${route} until ${at}`);
    }
    const others = [...(load.get(route)?.keys() ?? [])].filter((at) => at % windowSeconds !== 0);
    assert.deepEqual(others, []);
  }
  return windows;
}

/** @returns From when on they hold. */
async function addRules(...added: readonly string[]): Promise<number> {
  present.push(...added);
  const [document = {}] = parseRules(`rollupRules:${present.join("")}\n`);
  const options = { author: "test" };
  const changed = await rules.change(
    "default",
    (ruleSet) => planChanges(ruleSet, document),
    options,
  );
  return Number(changed.ruleSet.cutoverNanos / 1_000_000_000n);
}

test("two replicas, whose leader fails at every instant", async (context) => {
  const replicas = await startReplicas("one/", ["a1", "a2"]);
  const traffic: Traffic = { name: "one", routes: ["/a", "/b"], replicas };
  const fromSeconds = await addRules(ruleFor("one_load"), ruleFor("one_hits_total"));
  const sending = new Sending(traffic);
  for (let round = 0; round < rounds; round += 1) await fail(round, await leaderOf(replicas));
  // Of the window in which everything began, nothing is sent.
  const first = Math.max(fromSeconds, sending.firstSeconds);
  const begin = (Math.floor(first / windowSeconds) + 2) * windowSeconds;
  const windows = await expectRight(traffic, begin, await sending.stop());
  context.diagnostic(`${windows} windows, ${rounds} faults`);
});

test("two shard sets, while rules and shards change and all restart", async (context) => {
  const prefix = "two/";
  const placements = new PlacementStore(client, { prefix, windowMillis });
  const instance = (id: string): NewInstance => ({ id, url: `http://${id}`, isolationGroup: id });
  const ids = ["b1", "b2", "b3", "b4"];
  await placements.create(ids.map(instance), { replicas: 2, windowMillis });
  const replicas = await startReplicas(prefix, ids);
  const routes = Array.from({ length: 12 }, (_, index) => `/${index}`);
  const traffic: Traffic = { name: "two", routes, replicas };
  const fromSeconds = await addRules(ruleFor("two_load"), ruleFor("two_hits_total"));
  const sending = new Sending(traffic);
  const failBoth = async (round: number): Promise<void> => {
    for (const shardSet of [1, 2]) await fail(round, await leaderOf(replicas, shardSet));
  };
  const each = Math.ceil(rounds / 6);
  for (let round = 0; round < each; round += 1) await failBoth(round);
  const laterSeconds = await addRules(ruleFor("two_load", ""));
  replicas.push(...(await startReplicas(prefix, ["b5", "b6"])));
  await placements.change((present, times) =>
    addInstances(present, [instance("b5"), instance("b6")], times),
  );
  for (let round = 0; round < each; round += 1) await failBoth(round);
  await leaderOf(replicas, 3);
  for (const replica of replicas) await faults["is restarted"]?.(replica);
  await placements.change((present, times) => removeInstances(present, ["b1", "b2"], times));
  for (let round = 0; round < each; round += 1) await fail(round, await leaderOf(replicas, 3));
  const first = Math.max(fromSeconds, sending.firstSeconds);
  const begin = (Math.floor(first / windowSeconds) + 2) * windowSeconds;
  const lastSeconds = await sending.stop();
  const windows = await expectRight(traffic, begin, lastSeconds);
  const sums = [...((await resultsOf("two_load:all")).get("") ?? [])];
  // The window of the last scrape closes, too, if this comes later than the lateness.
  const whole = new Map(sums.filter(([at]) => at <= lastSeconds));
  const expected = new Map<number, number>();
  for (let at = laterSeconds + windowSeconds; at <= lastSeconds; at += windowSeconds)
    expected.set(at, routes.length * pods.reduce((sum, pod) => sum + loadOf(pod, at - 1), 0));
  assert.deepEqual(whole, expected, "the later rule holds from its cut-over on");
  context.diagnostic(`${windows + expected.size} windows, ${each * 5} faults`);
});

test("an upgrade of two replicas from bcf8506 leaves no gap and no false growth", async (context) => {
  const replicas = await startReplicas("old/", ["c1", "c2"], await buildRelease("bcf8506"));
  const traffic: Traffic = { name: "old", routes: ["/a", "/b"], replicas };
  const fromSeconds = await addRules(ruleFor("old_load"), ruleFor("old_hits_total"));
  const sending = new Sending(traffic);
  const first = Math.max(fromSeconds, sending.firstSeconds);
  const begin = (Math.floor(first / windowSeconds) + 2) * windowSeconds;
  /** Has one replica send windows of samples that it got from now on. */
  const lead = async (replica: Replica): Promise<void> => {
    await until(waitMillis, `${replica.id} to lead`, async () => {
      const leader = await leaderOf(replicas);
      if (leader === replica) return true;
      await (await fetch(`${leader.url}/resign`, { method: "POST" })).text();
      return await pause(leaderTtlMillis, undefined);
    });
    const nowSeconds = Math.ceil(Date.now() / windowMillis) * windowSeconds;
    await expectRight(traffic, begin, Math.max(begin, nowSeconds) + 2 * windowSeconds);
  };
  const [one, other] = replicas as [Replica, Replica];
  try {
    await lead(one);
    // One leaves its journal behind, and the other a saved state.
    await other.program[Symbol.asyncDispose]();
    one.programs = other.programs = thisRelease;
    await faults["is restarted"]?.(one);
    other.program = start(other);
    for (const replica of [one, other]) await lead(replica);
  } finally {
    await sending.stop();
  }
  context.diagnostic(`${await expectRight(traffic, begin, await sending.stop())} windows`);
});
