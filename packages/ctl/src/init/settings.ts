/** The settings of each program: secure and lasting defaults, overridden by the operator's. */
import { isIP, isIPv6 } from "node:net";
import {
  type Cluster,
  type Host,
  hostsWith,
  type ProgramSettings,
  type Role,
} from "./cluster-file.ts";
import type { Listener } from "./handshake.ts";

/** The directory of a host that holds a folder for each of its roles. */
export const settingsDirectory = "/etc/quorate";

/** The directories that the shipped units create. */
export const stateDirectories = {
  member: "/var/lib/quorate",
  backups: "/var/lib/quorate-backups",
  agent: "/var/lib/quorate-agent",
  aggregator: "/var/lib/quorate-aggregator",
} as const;

/** The port of an agent's metrics. Its API stays on the loopback interface. */
const agentMetricsPort = 8505;

/** An address and a port, as in a URL. */
export function hostPortOf(address: string, port: number | string): string {
  return `${isIPv6(address) ? `[${address}]` : address}:${port}`;
}

/** The URL at which others reach a port of a host. */
export function urlOf({ address, ports }: Host, port: keyof Host["ports"]): string {
  return `https://${hostPortOf(address, ports[port])}`;
}

/** A port of each host that has it. */
export function listenersOf(cluster: Cluster, port: keyof Host["ports"]): readonly Listener[] {
  const hosts = hostsWith(cluster, port === "client" || port === "peer" ? "member" : port);
  return hosts.map((host) => ({ host: host.name, url: urlOf(host, port) }));
}

/** The client URLs of all members. */
export function endpointsOf(cluster: Cluster): readonly string[] {
  return listenersOf(cluster, "client").map(({ url }) => url);
}

/** The settings of one program. The operator removes a default by setting it to null. */
export function settingsOf(cluster: Cluster, host: Host, role: Role): ProgramSettings {
  const all = { ...defaultsOf(cluster, host, role), ...host.settings[role] };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => (value ?? null) !== null));
}

function defaultsOf(cluster: Cluster, host: Host, role: Role): ProgramSettings {
  const file = (name: string): string => `${settingsDirectory}/${role}/${name}`;
  const isNamed = isIP(host.address) === 0;
  const listenUrlOf = (port: keyof Host["ports"]): string =>
    urlOf(isNamed ? { ...host, address: "0.0.0.0" } : host, port);
  if (role === "member") {
    return {
      name: host.name,
      "data-dir": stateDirectories.member,
      "listen-client-urls": listenUrlOf("client"),
      "advertise-client-urls": urlOf(host, "client"),
      "listen-peer-urls": listenUrlOf("peer"),
      "initial-advertise-peer-urls": urlOf(host, "peer"),
      join: hostsWith(cluster, "member").map((each) => urlOf(each, "peer")),
      "cert-file": file("tls.crt"),
      "key-file": file("tls.key"),
      "trusted-ca-file": file("ca.crt"),
      "client-cert-auth": true,
      "require-users": true,
      "peer-cert-file": file("peer.crt"),
      "peer-key-file": file("peer.key"),
      "peer-trusted-ca-file": file("peer-ca.crt"),
      "peer-client-cert-auth": true,
      "auto-compaction-retention": "1h",
      // Otherwise each new leader gives all leases their whole time again.
      "enable-lease-checkpoint": true,
      "backup-dir": stateDirectories.backups,
    };
  }
  const store = {
    endpoints: endpointsOf(cluster),
    cacert: file("ca.crt"),
    cert: file("tls.crt"),
    key: file("tls.key"),
  };
  if (role === "agent") {
    return {
      node: host.name,
      "advertise-address": isNamed ? undefined : host.address,
      "data-dir": stateDirectories.agent,
      "config-dir": `${settingsDirectory}/services`,
      "metrics-address": hostPortOf(isNamed ? "0.0.0.0" : host.address, agentMetricsPort),
      // The agent then checks tokens even before the store has users.
      "acl-default-policy": "deny",
      ...store,
    };
  }
  const ofRouter = role === "router";
  return {
    id: ofRouter && host.roles.includes("aggregator") ? `${host.name}-router` : host.name,
    ...(ofRouter
      ? { role }
      : {
          "data-dir": stateDirectories.aggregator,
          "remote-write-url": cluster.receiver,
        }),
    "listen-url": listenUrlOf(role),
    "advertise-url": urlOf(host, role),
    "tls-cert-file": file("tls.crt"),
    "tls-key-file": file("tls.key"),
    "sender-token-file": file("sender-tokens"),
    ...store,
  };
}
