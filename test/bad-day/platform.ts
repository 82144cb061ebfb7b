/** How the programs are started: with the settings of `quoratectl init`, and before the upgrade with flags. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import type { Day } from "./day.ts";
import {
  addressOf,
  aggregatorUrlOf,
  clientUrlOf,
  type Hosts,
  operator,
  peerUrlOf,
  scraper,
  storage,
} from "./hosts.ts";
import { settingsDirectoryOf } from "./installer.ts";
import { currentRelease } from "./prepare.ts";

/** The shipped quota of 2 GiB would take minutes to fill. */
export const quotaBytes = 32 * 1024 * 1024;

export type Role = "member" | "agent" | "aggregator" | "router";

/** Where the aggregators send their results. */
export function receiverOf({ all }: Hosts) {
  const [host, port] = [all.includes(storage) ? storage : operator, 9090];
  return { host, port, url: `http://${addressOf(host)}:${port}/api/v1/write` };
}

/** The list of hosts for `quoratectl init`. */
export function listOf(day: Day): object {
  const { all, members, clients, routers, balanced } = day.hosts;
  const describe = (host: string): object => {
    const as = (role: Role, settings: object) => {
      // The load balancer is on the operator's host.
      const names = balanced.includes(host) ? [addressOf(operator)] : [];
      return { address: addressOf(host), names, roles: [role], settings: { [role]: settings } };
    };
    if (routers.includes(host)) return as("router", {});
    const data = dataOf(day, host);
    if (members.includes(host))
      return as("member", { "data-dir": data, "backup-dir": backupsOf(day, host) });
    if (clients.includes(host))
      return as("agent", { "data-dir": host === clients.at(-1) ? null : data });
    return as("aggregator", { "data-dir": data });
  };
  const backups = day.facesDisasters ? { "backup-interval": "10s" } : {};
  const explosions = routers.length > 0 ? { explosions: "apply" } : {};
  return {
    receiver: receiverOf(day.hosts).url,
    hosts: Object.fromEntries(
      all
        .filter((host) => host !== scraper && host !== storage)
        .map((host) => [host, describe(host)]),
    ),
    settings: {
      member: { "quota-backend-bytes": quotaBytes, ...backups },
      aggregator: explosions,
      router: explosions,
    },
  };
}

/** The command of a host's program. Unless it is installed, the folder that `init` has made stands for /etc/quorate. */
export function commandOf(day: Day, host: string, role: Role): string[] {
  const name = role === "member" ? "" : role === "agent" ? "-agent" : "-aggregator";
  const program = `${day.releaseOf(host)}/quorate${name}`;
  if (day.facesDisasters)
    return [program, `--config-file=${settingsDirectoryOf(host)}/${role}/settings.yaml`];
  const folder = day.credentials.file(`cluster/hosts/${host}`);
  if (day.releaseOf(host) !== currentRelease)
    return [program, ...earlierFlags(day, host, role, `${folder}/${role}`)];
  return [program, configFlagOf(day, host, role)];
}

/** The flag that gives a host's program the settings of `init`. */
export function configFlagOf(day: Day, host: string, role: Role): string {
  const folder = day.credentials.file(`cluster/hosts/${host}`);
  const settings = readFileSync(`${folder}/${role}/settings.yaml`, "utf8");
  const file = day.credentials.file(`${host}.yaml`);
  writeFileSync(file, settings.replaceAll("/etc/quorate", folder));
  if (role === "agent") mkdirSync(`${folder}/services`, { recursive: true });
  return `--config-file=${file}`;
}

export function initialCluster({ hosts }: Day): string {
  return `--initial-cluster=${hosts.members.map((host) => `${host}=${peerUrlOf(host)}`).join()}`;
}

export function backupsOf(_day: Day, host: string): string {
  return `${tmpdir()}/backups/${host}`;
}

export function dataOf(day: Day, host: string): string {
  return `${day.diskOf(host).path}/data`;
}

/** The release before the upgrade lacks several settings of `init`, but uses its certificates. */
function earlierFlags(day: Day, host: string, role: Role, folder: string): string[] {
  const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map((name) => `${folder}/${name}`);
  if (role === "member") {
    return [
      `--name=${host}`,
      `--data-dir=${dataOf(day, host)}`,
      `--listen-client-urls=${clientUrlOf(host)}`,
      `--advertise-client-urls=${clientUrlOf(host)}`,
      `--listen-peer-urls=${peerUrlOf(host)}`,
      `--initial-advertise-peer-urls=${peerUrlOf(host)}`,
      initialCluster(day),
      `--quota-backend-bytes=${quotaBytes}`,
      ...["--auto-compaction-mode=periodic", "--auto-compaction-retention=1"],
      ...[`--cert-file=${cert}`, `--key-file=${key}`],
      ...["--client-cert-auth", `--trusted-ca-file=${ca}`],
      ...[`--peer-cert-file=${folder}/peer.crt`, `--peer-key-file=${folder}/peer.key`],
      ...["--peer-client-cert-auth", `--peer-trusted-ca-file=${folder}/peer-ca.crt`],
    ];
  }
  const store = [
    `--endpoints=${day.endpoints.join()}`,
    `--cacert=${ca}`,
    `--cert=${cert}`,
    `--key=${key}`,
  ];
  if (role === "agent") {
    return [
      ...[`--node=${host}`, `--advertise-address=${addressOf(host)}`, ...store],
      `--default-token-file=${day.credentials.file("default-token")}`,
      ...["--user=earlier-agent-login", `--password-file=${day.credentials.file("password")}`],
    ];
  }
  return [
    ...[`--id=${host}`, `--listen-url=${aggregatorUrlOf(host)}`, ...store],
    ...[`--tls-cert-file=${cert}`, `--tls-key-file=${key}`, `--tls-client-ca-file=${ca}`],
    ...[`--data-dir=${dataOf(day, host)}`, `--remote-write-url=${receiverOf(day.hosts).url}`],
  ];
}
