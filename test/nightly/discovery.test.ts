/** A hundred services on real agents and members that are killed, paused and cut off (H1 to H4). */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type * as clientPackage from "@quorate/client";
import type * as recipesPackage from "@quorate/recipes";
import { ChildProgram } from "../support/child-program.ts";
import { ClusterProcesses } from "../support/cluster-processes.ts";
import { until, within } from "../support/deadline.ts";
import { buildRelease } from "../support/earlier-release.ts";
import { freePorts } from "../support/free-port.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const program = fileURLToPath(new URL("../../node_modules/.bin/quorate-agent", import.meta.url));
/** The TTL of checks and of nodes; a probe's interval is shorter. */
const ttlSeconds = 10;
const withinMillis = (ttlSeconds + 5) * 1_000;
const names = Array.from({ length: 10 }, (_, place) => `s${place}`);

/** An agent, which reaches the members through proxies of its own. */
class Host implements AsyncDisposable {
  /** Whether it runs and reaches the store; else its instances count as dead. */
  isPresent = true;
  agent: ChildProgram | undefined;
  readonly proxies: readonly TcpProxy[];
  readonly url: string;
  readonly #flags: readonly string[];
  #dnsPort = 0;

  constructor(name: string, proxies: readonly TcpProxy[], [http]: readonly number[]) {
    this.proxies = proxies;
    this.url = `http://127.0.0.1:${http}`;
    this.#flags = [
      `--endpoints=${proxies.map(({ endpoint }) => endpoint).join(",")}`,
      ...[`--node=${name}`, "--advertise-address=127.0.0.1", `--node-ttl=${ttlSeconds}s`],
      ...[`--http-address=127.0.0.1:${http}`, "--dns-address=127.0.0.1:0"],
    ];
  }

  static async start(name: string, { members }: ClusterProcesses): Promise<Host> {
    const proxies = await Promise.all(members.map(({ clientPort }) => TcpProxy.start(clientPort)));
    const host = new Host(name, proxies, await freePorts(1));
    await host.restart().catch(async (error: unknown) => {
      await host[Symbol.asyncDispose]();
      throw error;
    });
    return host;
  }

  async restart(): Promise<void> {
    await this.agent?.[Symbol.asyncDispose]();
    this.agent = new ChildProgram(process.execPath, [program, ...this.#flags]);
    const started = /"dnsPort":(\d+)\D/;
    this.#dnsPort = Number(started.exec(await this.agent.errorOutput(started))?.[1]);
  }

  async call(method: string, path: string, body: string | null = null): Promise<string> {
    const url = this.url + path;
    const response = await within(withinMillis, url, fetch(url, { method, body }));
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return text;
  }

  /** The ports of the instances that it offers in each way. */
  async offered(): Promise<Record<string, number[]>> {
    const resolver = new Resolver({ timeout: 5_000, tries: 1 });
    resolver.setServers([`127.0.0.1:${this.#dnsPort}`]);
    const [dns, http] = await Promise.all([
      Promise.all(names.map((name) => resolver.resolveSrv(`${name}.service.consul`))),
      Promise.all(names.map((name) => this.call("GET", `/v1/health/service/${name}?passing`))),
    ]);
    const entries = http.flatMap((text) => JSON.parse(text) as { Service: { Port: number } }[]);
    const groups = JSON.parse(await this.call("GET", "/sd")) as { targets: string[] }[];
    return {
      dns: sorted(dns.flat().map(({ port }) => port)),
      http: sorted(entries.map(({ Service }) => Service.Port)),
      sd: sorted(groups.flatMap(({ targets }) => targets.map(portOf))),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.agent?.[Symbol.asyncDispose]();
    for (const proxy of this.proxies) await proxy[Symbol.asyncDispose]();
  }
}

/** A service that lives while it listens. */
interface Service {
  readonly host: Host;
  readonly port: number;
  readonly server: Server;
}

/** Registers once. Every second one is probed, the others send heartbeats. */
async function startService(host: Host, place: number): Promise<Service> {
  const server = createServer((socket) => socket.on("error", () => undefined).end());
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = server.address() as { port: number };
  const isProbed = place % 2 === 0;
  const check = isProbed ? { TCP: `127.0.0.1:${port}`, Interval: "5s" } : { TTL: `${ttlSeconds}s` };
  const body = { ID: `i${place}`, Name: names[Math.floor(place / 10)], Port: port, Check: check };
  await host.call("PUT", "/v1/agent/service/register", JSON.stringify(body));
  const beat = (): void => {
    if (!server.listening) return;
    host.call("PUT", `/v1/agent/check/pass/service:i${place}`).catch(() => undefined);
    setTimeout(beat, 2_000).unref();
  };
  if (!isProbed) beat();
  return { host, port, server };
}

function sorted(ports: readonly number[]): number[] {
  return ports.toSorted((one, other) => one - other);
}

function portOf(address: string): number {
  return Number(address.split(":")[1]);
}

function livingOf(services: readonly Service[]): number[] {
  const living = services.filter(({ host, server }) => host.isPresent && server.listening);
  return sorted(living.map(({ port }) => port));
}

async function assertTruth(services: readonly Service[]): Promise<void> {
  const truth = livingOf(services);
  for (const host of new Set(services.map((service) => service.host)))
    if (host.isPresent)
      assert.deepEqual(await host.offered(), { dns: truth, http: truth, sd: truth });
}

/** @returns How long it took until all agents that are present agreed with the truth. */
async function untilTruth(services: readonly Service[]): Promise<number> {
  const startMillis = performance.now();
  for (;;) {
    try {
      await assertTruth(services);
      return Math.round(performance.now() - startMillis);
    } catch (error) {
      if (performance.now() - startMillis > withinMillis) throw error;
      await pause(250);
    }
  }
}

async function staysTrue(what: string, services: readonly Service[]): Promise<void> {
  const endMillis = performance.now() + withinMillis;
  for (; performance.now() < endMillis; await pause(1_000))
    await assertTruth(services).catch((cause: unknown) => {
      throw new Error(`Wrong although only ${what}`, { cause });
    });
}

test("DNS, HTTP and http_sd offer the living services and no others", async (context) => {
  await using cluster = await ClusterProcesses.start(3);
  await using a = await Host.start("a", cluster);
  await using b = await Host.start("b", cluster);
  await using c = await Host.start("c", cluster);
  const services: Service[] = [];
  for (let place = 0; place < 100; place += 1)
    services.push(await startService([a, b][place % 3] ?? c, place));
  const after = async (what: string): Promise<void> =>
    context.diagnostic(`${what}: true after ${await untilTruth(services)} ms`);
  await after("registered");

  for (const { server } of services.filter((_, place) => place % 7 === 0)) server.close();
  await after("services died");

  await a.restart();
  await staysTrue("an agent has restarted", services);

  await Promise.all(cluster.members.map((member) => member.kill()));
  await staysTrue("the store is away", services);
  assert.ok(Number((await fetch(`${a.url}/sd`)).headers.get("age")) >= ttlSeconds);
  await cluster.startAll();
  await staysTrue("the store was away", services);

  await cluster.member(0).pause();
  await staysTrue("a member is paused", services);
  cluster.member(0).resume();

  const absences = [
    ["killed", a, () => a.agent?.signal("SIGKILL"), () => a.restart()],
    ["paused", b, () => b.agent?.signal("SIGSTOP"), () => b.agent?.signal("SIGCONT")],
    [
      "cut off",
      c,
      () => c.proxies.map((proxy) => proxy.hold()),
      () => c.proxies.map((proxy) => proxy.release()),
    ],
  ] as const;
  for (const [how, host, leave, comeBack] of absences) {
    leave();
    host.isPresent = false;
    await after(`an agent was ${how}`);
    await comeBack();
    host.isPresent = true;
    await after("it came back");
  }
});

test("Registry of 0.6.0 finds an agent's healthy instances and no others", async () => {
  const release = `${await buildRelease("d54901d7")}/../../packages`;
  const { connect } = (await import(`${release}/client/dist/index.js`)) as typeof clientPackage;
  const { Registry } = (await import(`${release}/recipes/dist/index.js`)) as typeof recipesPackage;
  await using cluster = await ClusterProcesses.start(1);
  await using host = await Host.start("a", cluster);
  await using client = connect({ endpoints: cluster.endpoints });
  const services = await Promise.all([0, 1, 2, 3].map((place) => startService(host, place)));
  const untilFound = async (): Promise<void> => {
    const living = livingOf(services).join();
    await until(withinMillis, `the instances at ${living}`, async () => {
      const { instances } = await new Registry(client).resolve("s0");
      return sorted(instances.map(({ address }) => portOf(address))).join() === living || undefined;
    });
  };
  await untilFound();
  for (const { server } of services.slice(2)) server.close();
  await untilFound();
  host.agent?.signal("SIGKILL");
  host.isPresent = false;
  await untilFound();
});
