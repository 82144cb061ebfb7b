/** All programs as processes around one member. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect, prefixEnd, toBytes } from "@quorate/client";
import { ChildProgram } from "../../support/child-program.ts";
import { freePorts } from "../../support/free-port.ts";

const root = join(import.meta.dirname, "../../..");
const pem = (name: string): string => join(root, "packages/grpc/test/testdata", `${name}.pem`);

/** What a client trusts, and the certificate of the user `alice`. */
export const tls = {
  ca: readFileSync(pem("ca")),
  cert: readFileSync(pem("client")),
  key: readFileSync(pem("client-key")),
};

/** The password of every user. */
export const password = "s3cret@/:";

/** How the store knows its clients. */
export interface Setup {
  /**
   * `alice` may write all keys, `shop` those of one service, `guest` none; `root` may do
   * everything.
   */
  readonly hasUsers: boolean;
  readonly hasCertificates: boolean;
  /** Whether senders need the password as their token. */
  readonly hasSenders?: boolean;
}

const listeners = [
  "grpc",
  "http",
  "metrics",
  "peer",
  "aggregator",
  "rules",
  "exporter",
  "agent",
] as const;

/** A port of one of the programs. */
export type Listener = (typeof listeners)[number];

/**
 * A member and the programs around it. Those sign in as `alice`, except for an agent with a
 * password.
 */
export class Programs implements AsyncDisposable {
  readonly setup: Setup;
  readonly urls: Readonly<Record<Listener, string>>;
  /** Has the role root, if there are users. */
  readonly client: Client;
  /** The agent's. */
  dnsPort = 0;
  readonly #directory = mkdtempSync(join(tmpdir(), "quorate-access-"));
  readonly #children: ChildProgram[] = [];

  private constructor(setup: Setup, ports: readonly number[]) {
    this.setup = setup;
    const urls = Object.fromEntries(
      listeners.map((name, at) => {
        const isSecure = setup.hasCertificates && /^(grpc|http|peer)$/.test(name);
        // Without certificates, gRPC and HTTP share their port, as is the default.
        const port = ports[name === "http" && !isSecure ? 0 : at];
        return [name, isSecure ? `https://localhost:${port}` : `http://127.0.0.1:${port}`];
      }),
    );
    this.urls = urls as Record<Listener, string>;
    this.client = connect({
      endpoints: this.urls.grpc,
      auth: { user: "root", password },
      defaultDeadlineMillis: 120_000,
      ...(setup.hasCertificates && { tls }),
    });
    writeFileSync(join(this.#directory, "password"), password);
  }

  static async start(setup: Setup): Promise<Programs> {
    const programs = new Programs(setup, await freePorts(listeners.length));
    const { urls, storeFlags } = programs;
    await programs.#startMember();
    if (setup.hasUsers) await programs.#enableUsers();
    const exporter = new URL(urls.exporter).host;
    const rules = new URL(urls.rules).host;
    await Promise.all([
      programs.startAggregator("a1", urls.aggregator),
      programs
        .run("quorate-agent", [
          ...storeFlags.map((flag) => flag.replace("--user=alice", "--user=agent")),
          ...["--node=n", "--node-meta=rack=7", "--node-ttl=1h", "--advertise-address=127.0.0.1"],
          `--http-address=${new URL(urls.agent).host}`,
          "--dns-address=127.0.0.1:0",
        ])
        .errorOutput(/"serving".*\n/)
        .then((log) => (programs.dnsPort = Number(/"dnsPort":(\d+)/.exec(log)?.[1]))),
      programs
        .run("quorate-exporter", [...storeFlags, `--listen-address=${exporter}`])
        .errorOutput(/"serving"/),
      programs
        .run("quoratectl", [...storeFlags, "rules", "serve", `--listen=${rules}`])
        .errorOutput(/Serving/),
    ]);
    return programs;
  }

  /** Flags with which a program is `alice`: by her certificate, or else by her password. */
  get storeFlags(): readonly string[] {
    const identity = this.setup.hasCertificates
      ? [`--cacert=${pem("ca")}`, `--cert=${pem("client")}`, `--key=${pem("client-key")}`]
      : ["--user=alice", `--password-file=${this.#directory}/password`];
    return [`--endpoints=${this.urls.grpc}`, ...identity];
  }

  run(name: string, words: readonly string[]): ChildProgram {
    const program = join(root, "node_modules/.bin", name);
    const child = new ChildProgram(process.execPath, [program, ...words], {
      timeoutMillis: 120_000,
    });
    this.#children.push(child);
    return child;
  }

  /** Returns when it has its state. */
  async startAggregator(id: string, url: string): Promise<void> {
    await this.run("quorate-aggregator", [
      ...this.storeFlags,
      ...[`--id=${id}`, `--listen-url=${url}`, `--data-dir=${this.#directory}/${id}`],
      ...["--remote-write-url=none", "--lateness=100ms"],
      ...(this.setup.hasSenders === true
        ? [`--sender-token-file=${this.#directory}/password`]
        : []),
    ]).errorOutput(/"serving"/);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.close();
    await Promise.all(this.#children.map((child) => child[Symbol.asyncDispose]()));
    rmSync(this.#directory, { recursive: true });
  }

  async #startMember(): Promise<void> {
    const { grpc, http, metrics, peer } = this.urls;
    const secure = ["", "peer-"].flatMap((side) => [
      ...[`--${side}cert-file=${pem("server")}`, `--${side}key-file=${pem("server-key")}`],
      ...[`--${side}trusted-ca-file=${pem("ca")}`, `--${side}client-cert-auth`],
    ]);
    await this.run("quorate", [
      ...[`--data-dir=${this.#directory}/member`, "--bcrypt-cost=4"],
      ...[`--listen-client-urls=${grpc}`, `--advertise-client-urls=${grpc}`],
      ...[`--listen-peer-urls=${peer}`, `--listen-metrics-urls=${metrics}`],
      "--host-whitelist=127.0.0.1",
      // Only the certificate of alice can call, so it stands for that of a peer, too.
      ...(this.setup.hasCertificates
        ? [...secure, "--peer-cert-allowed-cn=alice", `--listen-client-http-urls=${http}`]
        : []),
    ]).errorOutput(/ready to serve client requests/);
  }

  async #enableUsers(): Promise<void> {
    const { auth } = this.client;
    for (const name of ["root", "alice", "guest", "agent", "shop"]) {
      await auth.userAdd({ name, password });
      await auth.roleAdd({ name });
      await auth.userGrantRole({ user: name, role: name });
    }
    const all = Uint8Array.of(0);
    await auth.roleGrantPermission({
      name: "alice",
      perm: { permType: 2, key: all, rangeEnd: all },
    });
    // No more than deploy/manual/access.md says that they need.
    const prefixes = { agent: "/quorate/", shop: "/quorate/catalog/services/shop/" };
    for (const [name, prefix] of Object.entries(prefixes)) {
      const key = toBytes(prefix);
      await auth.roleGrantPermission({
        name,
        perm: { permType: 2, key, rangeEnd: prefixEnd(key) },
      });
    }
    await auth.authEnable({});
  }
}
