/**
 * What turns a host's folder into running programs. The units are those of the release, so that an
 * upgrade improves them; a drop-in gives each its settings and a system user of its own.
 */
import { dirname } from "node:path";
import type { Host, ProgramSettings, Role } from "./cluster-file.ts";
import { markingStepOf, stateSetting } from "./founded.ts";
import { settingsDirectory, stateDirectories } from "./settings.ts";

/** The name of a role's unit, and of its system user. */
export function unitOf(role: Role): string {
  return role === "member" ? "quorate" : `quorate-${role}`;
}

/** The drop-in for the unit of a host's role. */
export function dropInOf(host: Host, role: Role, settings: ProgramSettings): string {
  const file = `${settingsDirectory}/${role}/settings.yaml`;
  const marksFounding = role === "member" && !(stateSetting in (host.settings.member ?? {}));
  const directories = directoriesOf(settings);
  const lines = [
    "[Service]",
    "EnvironmentFile=",
    "ExecStart=",
    `ExecStart=${programOf(role)} --config-file ${file}`,
    ...(marksFounding ? [markingStepOf(file)] : []),
    `User=${unitOf(role)}`,
    `Group=${unitOf(role)}`,
    ...directories.map((path) => `ReadWritePaths=${path}`),
    // The unit's own value hides /home, whatever ReadWritePaths says.
    ...(directories.some((path) => path.startsWith("/home/")) ? ["ProtectHome=read-only"] : []),
    ...(hasPrivilegedPort(settings)
      ? ["CapabilityBoundingSet=CAP_NET_BIND_SERVICE", "AmbientCapabilities=CAP_NET_BIND_SERVICE"]
      : []),
  ];
  return `${lines.join("\n")}\n`;
}

/** The command that a role runs. */
export function programOf(role: Role): string {
  return unitOf(role === "router" ? "aggregator" : role);
}

/** The directories that a program writes to, and that its unit does not provide. */
export function directoriesOf(settings: ProgramSettings): readonly string[] {
  const provided: readonly string[] = Object.values(stateDirectories);
  const log = settings["audit-log"];
  const paths = [
    ...["data-dir", "wal-dir", "backup-dir"].map((name) => settings[name]),
    typeof log === "string" ? dirname(log) : undefined,
  ];
  return paths
    .filter((path) => typeof path === "string")
    .filter((path) => !provided.some((each) => `${path}/`.startsWith(`${each}/`)));
}

/** Whether a program listens on a port below 1024, as DNS on 53 does. */
function hasPrivilegedPort(settings: ProgramSettings): boolean {
  return Object.entries(settings)
    .filter(([name]) => /^listen-|^(dns|http|otlp|statsd).*-address$/.test(name))
    .flatMap(([, value]) => String(value).split(","))
    .map((address) => Number(/:(\d+)\/?$/.exec(address.trim())?.[1]))
    .some((port) => port > 0 && port < 1_024);
}
