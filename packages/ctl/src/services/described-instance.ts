import { isIPv6 } from "node:net";
import { CommandLineError, parseHttpUrl } from "@quorate/program";
import type { ActiveProbe, ServiceDefinition } from "@quorate/registry";
import type { InstanceFlags } from "./flags.ts";

/** The instance that flags describe. */
export interface DescribedInstance {
  readonly id: string;
  /** A host name or an IP address; IPv6 without brackets. */
  readonly host: string;
  /** The port; 0 if the instance has none. */
  readonly port: number;
  readonly hostPort: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly probe: ActiveProbe | undefined;
}

/**
 * Reads the flags of an instance. Its health check calls the same address that clients get.
 *
 * @param defaultHost - The host to use if `--address` is not given.
 * @throws {@link CommandLineError} with every problem.
 */
export function describeInstance(
  service: string,
  flags: InstanceFlags,
  defaultHost: string,
): DescribedInstance {
  const problems: string[] = [];
  const { host, port } = readAddress(flags, defaultHost, problems);
  const hostPort = port === 0 ? host : `${isIPv6(host) ? `[${host}]` : host}:${port}`;
  const meta = flags.meta.map((pair) => {
    const [, name = "", value = ""] = /^([\w-]{1,128})=(.{0,512})$/s.exec(pair) ?? [];
    if (name === "")
      problems.push(`--meta is "${pair}": expected NAME=VALUE, of at most 128 and 512 characters`);
    return [name, value] as const;
  });
  if (flags.id === "") problems.push("--id is empty: expected a name such as web-1");
  const probe = readProbe(flags, port === 0 ? undefined : hostPort, problems);
  if (problems.length > 0) throw new CommandLineError(problems);
  const id = flags.id ?? [service, host, ...(port === 0 ? [] : [port])].join(":");
  return { id, host, port, hostPort, meta: Object.fromEntries(meta), probe };
}

/** An instance as the catalog stores it, without checks. */
export function definitionOf(
  service: string,
  { id, host: address, port, meta }: DescribedInstance,
  { tag: tags, weight = 1 }: InstanceFlags,
): ServiceDefinition {
  const defaults = { weights: { passing: weight, warning: 1 }, taggedAddresses: {}, checks: [] };
  return { service, id, address, port, tags, meta, ...defaults, enableTagOverride: false };
}

function readAddress(
  { address, port }: InstanceFlags,
  defaultHost: string,
  problems: string[],
): { readonly host: string; readonly port: number } {
  if (address === undefined || isIPv6(address)) {
    if (/^[0:]+$/.test(address ?? ""))
      problems.push(`--address is "${address}": expected one that clients can reach`);
    return { host: address ?? defaultHost, port: port ?? 0 };
  }
  const [, bracketed, plain, digits] =
    /^(?:\[(.+)\]|([\w.-]+))(?::([1-9]\d*))?$/.exec(address) ?? [];
  const host = bracketed !== undefined && isIPv6(bracketed) ? bracketed : (plain ?? "");
  if (/^[0.:]*$/.test(host) || Number(digits) > 65_535)
    problems.push(
      `--address is "${address}": expected one that clients can reach, such as 10.0.0.7:8080`,
    );
  if (digits !== undefined && port !== undefined)
    problems.push("--address has a port: expected no --port");
  return { host, port: port ?? Number(digits ?? 0) };
}

function readProbe(
  { http, tcp, grpc }: InstanceFlags,
  address: string | undefined,
  problems: string[],
): DescribedInstance["probe"] {
  const given = [http !== undefined, tcp, grpc].filter(Boolean).length;
  if (given === 0) return undefined;
  if (given > 1)
    problems.push("several checks are given: expected one of --http, --tcp and --grpc");
  const isPath = http?.startsWith("/") ?? true;
  if (isPath && address === undefined) problems.push("--port is missing: the check needs it");
  if (http === undefined)
    return tcp
      ? { kind: "tcp", address: address ?? "" }
      : { kind: "grpc", address: address ?? "", service: "" };
  if (!isPath && parseHttpUrl(http) === undefined)
    problems.push(`--http is "${http}": expected a path such as /healthz, or a URL`);
  const url = isPath ? `http://${address}${http}` : http;
  const tls = { serverName: "", skipVerify: false };
  return { kind: "http", url, method: "GET", headers: {}, body: "", followsRedirects: true, tls };
}
