/** How the programs and Prometheus are set up: with the files that `quoratectl init` writes. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { parse } from "yaml";
import type { Day } from "./day.ts";
import { addressOf, type Hosts, operator, peerUrlOf, scraper, storage } from "./hosts.ts";
import { settingsDirectoryOf } from "./installer.ts";
import { currentRelease } from "./prepare.ts";

/** The shipped quota of 2 GiB would take minutes to fill. */
export const quotaBytes = 32 * 1024 * 1024;

export type Role = "member" | "agent" | "aggregator" | "router";

/** Where the aggregators send their results. */
export function receiverOf({ all }: Hosts) {
  const host = all.includes(storage) ? storage : operator;
  const port = 9090;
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

/**
 * The command of a host's program. Unless it is installed, the folder that `init` has made stands
 * for /etc/quorate.
 */
export function commandOf(day: Day, host: string, role: Role): string[] {
  const name = role === "member" ? "" : role === "agent" ? "-agent" : "-aggregator";
  const program = `${day.releaseOf(host)}/quorate${name}`;
  if (day.facesDisasters)
    return [program, `--config-file=${settingsDirectoryOf(host)}/${role}/settings.yaml`];
  // Until its upgrade, a host keeps the settings from the `init` of its own release.
  const present = settingsFileOf(day, host);
  if (day.releaseOf(host) !== currentRelease && existsSync(present))
    return [program, `--config-file=${present}`];
  return [program, configFlagOf(day, host, role)];
}

/** The flag that gives a host's program the settings of `init`. */
export function configFlagOf(day: Day, host: string, role: Role): string {
  const folder = day.credentials.file(`cluster/hosts/${host}`);
  const settings = readFileSync(`${folder}/${role}/settings.yaml`, "utf8");
  const file = settingsFileOf(day, host);
  writeFileSync(file, settings.replaceAll("/etc/quorate", folder));
  if (role === "agent") mkdirSync(`${folder}/services`, { recursive: true });
  return `--config-file=${file}`;
}

function settingsFileOf({ credentials }: Day, host: string): string {
  return credentials.file(`${host}.yaml`);
}

/** The configuration that `init` has written for Prometheus. */
export interface PrometheusSettings {
  readonly remote_write: readonly { readonly url: string }[];
  readonly scrape_configs: readonly {
    readonly static_configs?: readonly { readonly targets: readonly string[] }[];
  }[];
}

/** Reads that configuration, and makes its paths absolute. */
export function prometheusSettingsOf({ credentials }: Day): PrometheusSettings {
  const folder = credentials.file("cluster/prometheus");
  const text = readFileSync(`${folder}/prometheus.yaml`, "utf8");
  return parse(text.replaceAll("_file: ", `_file: ${folder}/`)) as PrometheusSettings;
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
