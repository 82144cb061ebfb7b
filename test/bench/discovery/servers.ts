/** A member with an agent, and a Consul server: each on disk, on loopback, and empty. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ChildProgram } from "../../support/child-program.ts";
import { until } from "../../support/deadline.ts";
import { freePorts } from "../../support/free-port.ts";

/** What serves Consul's API and DNS. */
export interface DiscoveryServer extends AsyncDisposable {
  readonly httpPort: number;
  readonly dnsPort: number;
  /** The address of our member. */
  readonly endpoint: string;
  /** All its processes; the first serves the API. */
  readonly pids: readonly number[];
}

/** What else a {@link DiscoveryServer} is started with. */
interface ServerOptions {
  /** The directory of our commands. @default this checkout's */
  readonly release?: string;
  /** Whether tokens are checked. Callers without one may still do everything. */
  readonly hasTokens?: boolean;
}

/** The program that is compared with. */
export const consulBinary: string = process.env["CONSUL_BINARY"] ?? "consul";
const ownRelease = join(import.meta.dirname, "../../../node_modules/.bin");

/** Returns a text such as `Consul v1.7.3`. */
export async function consulVersion(): Promise<string> {
  const { stdout } = await ChildProgram.run(consulBinary, ["version"], {
    environment: { CHECKPOINT_DISABLE: "1" },
  }).catch((cause: unknown) => {
    throw new Error("Cannot run Consul: install it, or name its file in CONSUL_BINARY", { cause });
  });
  return stdout.split("\n")[0] ?? "";
}

/** Resolves when the server takes registrations. */
export async function startDiscoveryServer(
  kind: "quorate" | "consul",
  hasDataDirectory = false,
  { release = ownRelease, hasTokens = false }: ServerOptions = {},
): Promise<DiscoveryServer> {
  const directory = mkdtempSync(join(tmpdir(), "quorate-bench-"));
  const [http = 0, third] = await freePorts(2);
  const [dns, fourth] = await Promise.all([freePortOfBoth(), freePortOfBoth()]);
  const children = [];
  if (kind === "consul") {
    const config = {
      ...{
        server: true,
        bootstrap: true,
        data_dir: directory,
        bind_addr: "127.0.0.1",
        log_level: "err",
      },
      ports: { http, dns, server: third, serf_lan: fourth, serf_wan: -1, grpc: -1 },
      ...{
        disable_update_check: true,
        acl: { enabled: hasTokens, default_policy: "allow" },
        limits: { http_max_conns_per_client: 4_000 },
        performance: { raft_multiplier: 1 },
      },
    };
    writeFileSync(join(directory, "consul.json"), JSON.stringify(config));
    children.push(
      new ChildProgram(consulBinary, ["agent", `-config-file=${directory}/consul.json`]),
    );
  } else {
    const url = `http://127.0.0.1:${third}`;
    const agent = [
      join(release, "quorate-agent"),
      ...(hasTokens ? ["--acl-default-policy=allow"] : []),
      `--endpoints=${url}`,
      "--advertise-address=127.0.0.1",
      ...(hasDataDirectory ? [`--data-dir=${directory}/agent`] : []),
      `--http-address=127.0.0.1:${http}`,
      `--dns-address=127.0.0.1:${dns}`,
    ];
    const member = [
      join(release, "quorate"),
      `--data-dir=${directory}/member`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=http://127.0.0.1:${fourth}`,
    ];
    children.push(
      new ChildProgram(process.execPath, agent),
      new ChildProgram(process.execPath, member),
    );
  }
  await until(60_000, `the start of ${kind}`, async () => {
    const response = await fetch(`http://127.0.0.1:${http}/v1/catalog/nodes`).catch(
      () => undefined,
    );
    return (await response?.text())?.includes('"Node"') === true || undefined;
  });
  const started: readonly ChildProgram[] = children;
  return {
    httpPort: http,
    dnsPort: dns,
    endpoint: `127.0.0.1:${third}`,
    pids: started.map(({ pid }) => pid),
    [Symbol.asyncDispose]: async () => {
      await Promise.all(started.map((child) => child[Symbol.asyncDispose]()));
      rmSync(directory, { recursive: true });
    },
  };
}

/**
 * DNS and Consul's gossip need one port for UDP and TCP; those of `freePorts` are taken for UDP.
 */
async function freePortOfBoth(): Promise<number> {
  for (;;) {
    const tcp = createServer().listen(0, "127.0.0.1");
    await once(tcp, "listening");
    const { port } = tcp.address() as AddressInfo;
    const udp = createSocket("udp4").bind(port, "127.0.0.1");
    const isFree = await once(udp, "listening").then(
      () => true,
      () => false,
    );
    udp.close();
    await once(tcp.close(), "close");
    if (isFree) return port;
  }
}
