/**
 * One host with all roles as `quoratectl init` sets it up, and the ports that only the Helm chart
 * opens.
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import { ChildProgram } from "../../support/child-program.ts";
import { freePorts } from "../../support/free-port.ts";

const programs = join(import.meta.dirname, "../../../node_modules/.bin");

/** The ports by their names in the table, with the protocol of each. */
export const schemes = {
  "member-client": "https",
  "member-peer": "https",
  "member-metrics": "http",
  "member-plain": "http",
  "agent-metrics": "http",
  "agent-http": "https",
  "agent-dns": "dns",
  aggregator: "https",
  router: "https",
  exporter: "http",
} as const;

export type Port = keyof typeof schemes;

/** Texts of the operator that the programs are started with. */
export interface Texts {
  readonly node: string;
  readonly nodeMetadata: string;
  readonly backupCommand: string;
  readonly receiverPassword: string;
}

export class ShippedCluster implements AsyncDisposable {
  readonly #ports: Map<string, number | undefined>;
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-strangers-"));
  readonly #children: ChildProgram[] = [];

  private constructor(ports: readonly number[]) {
    const names = [...Object.keys(schemes), "receiver"];
    this.#ports = new Map(names.map((name, at) => [name, ports[at]]));
  }

  /** Chooses the ports, and starts nothing. */
  static async create(): Promise<ShippedCluster> {
    return new ShippedCluster(await freePorts(Object.keys(schemes).length + 1));
  }

  /** Follows the manual: `init`, the member, `init --users`, and then the other programs. */
  async start(texts: Texts): Promise<void> {
    writeFileSync(this.#path("cluster.yaml"), JSON.stringify(this.#listOf(texts)));
    await this.#succeed(["init", this.#path("cluster.yaml")]);
    mkdirSync(this.#path(`cluster/hosts/${texts.node}/services`));
    await this.#startRole(texts, "member");
    await this.#succeed(["init", this.#path("cluster.yaml"), "--users", "--command-timeout=2m"]);
    const exporter = this.#run("quorate-exporter", [
      `--endpoints=${this.urlOf("member-client")}`,
      `--cacert=${this.#path("cluster/admin/ca.crt")}`,
      `--cert=${this.#path("cluster/admin/tls.crt")}`,
      `--key=${this.#path("cluster/admin/tls.key")}`,
      `--listen-address=${this.addressOf("exporter")}`,
    ]);
    await Promise.all([
      ...["agent", "aggregator", "router"].map((role) => this.#startRole(texts, role)),
      exporter.errorOutput(/"serving"/),
    ]);
  }

  addressOf(port: Port | "receiver"): string {
    return `127.0.0.1:${this.#ports.get(port)}`;
  }

  urlOf(port: Port): string {
    return `${schemes[port]}://${this.addressOf(port)}`;
  }

  /** The text of a file that `init` has written, such as `admin/root-password`. */
  read(name: string): string {
    return readFileSync(this.#path(`cluster/${name}`), "utf8").trim();
  }

  /** Runs `quoratectl` as root. */
  quoratectl(words: readonly string[], input = ""): Promise<void> {
    const profile = `--profile=${this.#path("cluster/admin/profile.yaml")}`;
    return this.#succeed([profile, "--command-timeout=2m", ...words], input);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#children.map((child) => child[Symbol.asyncDispose]()));
    rmSync(this.#directory, { recursive: true });
  }

  #listOf({ node, nodeMetadata, receiverPassword }: Texts): object {
    const ports = {
      client: this.#ports.get("member-client"),
      peer: this.#ports.get("member-peer"),
      aggregator: this.#ports.get("aggregator"),
      router: this.#ports.get("router"),
    };
    const member = {
      "listen-client-urls": `${this.urlOf("member-client")},${this.urlOf("member-plain")}`,
      "listen-metrics-urls": this.urlOf("member-metrics"),
      "bcrypt-cost": 4,
    };
    const agent = {
      "metrics-address": this.addressOf("agent-metrics"),
      "http-address": this.addressOf("agent-http"),
      // `freePorts` holds the UDP port of each number that it gives.
      "dns-address": "127.0.0.1:0",
      // The certificate that `init` gives an agent names no host.
      "tls-cert-file": "/etc/quorate/member/tls.crt",
      "tls-key-file": "/etc/quorate/member/tls.key",
      "node-meta": `rack=${nodeMetadata}`,
      "node-ttl": "1h",
    };
    const roles = ["member", "agent", "aggregator", "router"];
    return {
      receiver: `http://sender:${receiverPassword}@${this.addressOf("receiver")}/api/v1/write`,
      hosts: { [node]: { address: "127.0.0.1", roles, ports, settings: { member, agent } } },
    };
  }

  async #startRole({ node, backupCommand }: Texts, role: string): Promise<void> {
    const folder = this.#path(`cluster/hosts/${node}`);
    const settings = readFileSync(`${folder}/${role}/settings.yaml`, "utf8")
      .replaceAll("/var/lib", this.#directory)
      .replaceAll("/etc/quorate", folder);
    const file = this.#path(`${role}.yaml`);
    writeFileSync(file, settings);
    if (role !== "member") {
      const program = role === "agent" ? "quorate-agent" : "quorate-aggregator";
      const log = await this.#run(program, [`--config-file=${file}`]).errorOutput(/"serving".*\n/);
      if (role === "agent") this.#ports.set("agent-dns", Number(/"dnsPort":(\d+)/.exec(log)?.[1]));
      return;
    }
    // The chart gives members their settings as flags, which `/debug/vars` quotes.
    const flags = Object.entries({ ...parse(settings), "backup-command": backupCommand });
    await this.#run(
      "quorate",
      flags.map(([name, value]) => `--${name}=${String(value)}`),
    ).errorOutput(/ready to serve client requests/);
  }

  async #succeed(words: readonly string[], input = ""): Promise<void> {
    const { code, stderr } = await ChildProgram.run(
      process.execPath,
      [`${programs}/quoratectl`, ...words],
      { input, timeoutMillis: 240_000 },
    );
    assert.equal(code, 0, stderr);
  }

  #run(name: string, words: readonly string[]): ChildProgram {
    const options = { timeoutMillis: 120_000 };
    const child = new ChildProgram(process.execPath, [`${programs}/${name}`, ...words], options);
    this.#children.push(child);
    return child;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
