/** A cluster from `quoratectl init`, with its TLS, users and tokens, whose hosts are folders. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { request } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type Client, connect } from "@quorate/client";
import { quoratectl } from "../../../packages/ctl/test/host.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";
import type { Target } from "./churn.ts";

export const waitMillis = 180_000;
const programs = join(import.meta.dirname, "../../../node_modules/.bin");
const hosts = ["one", "two", "three"] as const;
type Host = (typeof hosts)[number];
type Role = "member" | "agent" | "aggregator" | "router";

/** The times and sizes that let things end soon. */
const shortened = {
  member: {
    "auto-compaction-retention": "1m",
    "wal-segment-bytes": 2 ** 20,
  },
  agent: {
    "http-address": "127.0.0.1:0",
    "metrics-address": "127.0.0.1:0",
    "dns-address": "127.0.0.1:0",
    "remove-dead-nodes-after": "1m",
  },
  aggregator: { "series-ttl": "5m", "count-window": "2m" },
};

export class Platform implements AsyncDisposable {
  readonly directory: string = mkdtempSync(join(tmpdir(), "quorate-lives-"));
  readonly list: string = join(this.directory, "cluster.yaml");
  /** The programs that stay, by the names of their data directories. */
  readonly lasting = new Map<string, ChildProgram>();
  /** A client of root. */
  client!: Client;
  readonly #nodeFlags: readonly string[];
  readonly #ports = new Map<Host, Readonly<Record<string, number | undefined>>>();
  readonly #receiver = createServer((incoming, response) =>
    incoming.resume().on("end", () => response.writeHead(204).end()),
  );
  #token = "";

  constructor(nodeFlags: readonly string[] = []) {
    this.#nodeFlags = nodeFlags;
  }

  /** Follows the manual up to the first token, with members on so many hosts. */
  async found(members: number): Promise<void> {
    await once(this.#receiver.listen(0, "127.0.0.1"), "listening");
    const listed: Record<string, object> = {};
    for (const [at, host] of hosts.entries()) {
      const [client, peer, aggregator, router] = await freePorts(4);
      const ports = { client, peer, aggregator, router };
      const roles = [...(at < members ? ["member"] : []), "agent", "aggregator", "router"];
      const settings = host === "two" ? { agent: { "data-dir": null } } : {};
      listed[host] = { address: "127.0.0.1", roles, ports, settings };
      this.#ports.set(host, ports);
    }
    const receiver = `http://127.0.0.1:${(this.#receiver.address() as AddressInfo).port}/write`;
    writeFileSync(this.list, JSON.stringify({ hosts: listed, receiver, settings: shortened }));
    await run(["init", this.list]);
    for (const host of hosts.slice(0, members)) this.#start("member", host);
    await run(["init", this.list, "--users"]);
    const [ca = "", cert = "", key = ""] = ["ca.crt", "tls.crt", "tls.key"].map((name) =>
      this.#read(`admin/${name}`),
    );
    const endpoints = [this.#urlOf("one", "client")];
    this.client = connect({ endpoints, tls: { ca, cert, key }, defaultDeadlineMillis: waitMillis });
    const printed = await this.ctl("token", "create", "--policy=global-management");
    this.#token = printed.match(/^[\da-f-]{36}$/gm)?.at(-1) ?? assert.fail(printed);
    await this.applyRules();
  }

  /** Runs `quoratectl` as root. */
  ctl(...words: readonly string[]): Promise<string> {
    return run([...words, `--profile=${this.directory}/cluster/admin/profile.yaml`]);
  }

  /** Applies a rule that stays, and further rules and budgets. */
  async applyRules(more: readonly object[] = [], budgets: readonly object[] = []): Promise<void> {
    const file = join(this.directory, "rules.json");
    const rule = { name: "requests", match: "requests_total", without: ["pod"], interval: "10s" };
    writeFileSync(file, JSON.stringify({ rules: [rule, ...more], budgets }));
    await this.ctl("rules", "apply", "-f", file, "--prune", "--propagation-delay=5s");
  }

  /**
   * The agent of the host `two` has no data directory.
   * @param node - The name of one that will not stay.
   */
  async startAgent(host: Host, node?: string, ...flags: readonly string[]) {
    const child = this.#start("agent", host, node, `--node=${node ?? host}`, ...flags);
    const output = await child.errorOutput(/"serving".*\n/);
    const portOf = (name: string) => Number(new RegExp(`"${name}":(\\d+)`).exec(output)?.[1]);
    const url = `http://127.0.0.1:${portOf("httpPort")}`;
    const target: Target = { url, dnsPort: portOf("dnsPort"), token: this.#token };
    return { ...target, child };
  }

  /** @param id - The name of one that will not stay. */
  async startAggregator(role: "aggregator" | "router", host: Host, id?: string) {
    const child = this.#start(role, host, id, ...(id === undefined ? [] : [`--id=${id}`]));
    await until(waitMillis, `the ${role} on ${host}`, () =>
      this.ask(role, host, "/readyz").catch(() => undefined),
    );
    return child;
  }

  /** Sends a request to an aggregator or router, as Prometheus does. */
  async ask(role: Role, host: Host, path: string, body?: Uint8Array): Promise<string> {
    const outgoing = request(this.#urlOf(host, role) + path, {
      method: body === undefined ? "GET" : "POST",
      ca: this.#read("prometheus/ca.crt"),
      headers: {
        authorization: `Bearer ${this.#read("prometheus/token").trim()}`,
        ...(body && { "content-encoding": "snappy", "content-type": "application/x-protobuf" }),
      },
      signal: AbortSignal.timeout(waitMillis),
    }).end(body);
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    const said = await text(response);
    assert.ok(Number(response.statusCode) < 300, `${path}: ${response.statusCode} ${said}`);
    return said;
  }

  /** Ends a program that does not stay, and removes its files. */
  async end(child: ChildProgram, signal: NodeJS.Signals, name: string): Promise<void> {
    child.signal(signal);
    await child.end();
    rmSync(join(this.directory, name), { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client?.[Symbol.asyncDispose]();
    for (const child of this.lasting.values()) await child[Symbol.asyncDispose]();
    this.#receiver.close().closeAllConnections();
    rmSync(this.directory, { recursive: true, force: true });
  }

  #start(role: Role, host: Host, name?: string, ...flags: readonly string[]): ChildProgram {
    const own = join(this.directory, name ?? `${role}-${host}`);
    const folder = join(this.directory, "cluster/hosts", host);
    for (const path of [own, `${folder}/services`]) mkdirSync(path, { recursive: true });
    const settings = this.#read(`hosts/${host}/${role}/settings.yaml`);
    writeFileSync(
      `${own}/settings.yaml`,
      settings.replaceAll("/etc/quorate", folder).replaceAll("/var/lib", own),
    );
    const program = join(
      programs,
      role === "member" ? "quorate" : `quorate-${role.replace("router", "aggregator")}`,
    );
    const child = new ChildProgram(
      process.execPath,
      [...this.#nodeFlags, program, `--config-file=${own}/settings.yaml`, ...flags],
      { timeoutMillis: waitMillis, environment: { HEAP_FILE: `${own}/heap` } },
    );
    if (name === undefined) this.lasting.set(`${role}-${host}`, child);
    return child;
  }

  #urlOf(host: Host, port: string): string {
    return `https://127.0.0.1:${this.#ports.get(host)?.[port]}`;
  }

  #read(path: string): string {
    return readFileSync(join(this.directory, "cluster", path), "utf8");
  }
}

async function run(words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await quoratectl([...words, "--command-timeout=2m"]);
  assert.equal(code, 0, `quoratectl ${words.join(" ")}: ${stderr}\n${stdout}`);
  return stdout;
}
