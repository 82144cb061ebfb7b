/**
 * What turns a host's folder into running programs. The units are those of the release, so that an
 * upgrade improves them; a drop-in gives each its settings and a system user of its own.
 */
import { dirname } from "node:path";
import type { Host, ProgramSettings, Role } from "./cluster-file.ts";
import { settingsDirectory, stateDirectories } from "./settings.ts";

/** The name of a role's unit, and of its system user. */
function unitOf(role: Role): string {
  return role === "member" ? "quorate" : `quorate-${role}`;
}

/** The drop-in for a role's unit. */
export function dropInOf(role: Role, settings: ProgramSettings): string {
  const lines = [
    "[Service]",
    "EnvironmentFile=",
    "ExecStart=",
    `ExecStart=${programOf(role)} --config-file ${settingsDirectory}/${role}/settings.yaml`,
    `User=${unitOf(role)}`,
    `Group=${unitOf(role)}`,
    ...directoriesOf(settings).map((path) => `ReadWritePaths=${path}`),
  ];
  return `${lines.join("\n")}\n`;
}

/** The script that installs a host's folder, the first time and after each change. */
export function installScriptOf(
  clusterId: string,
  host: Host,
  settingsOf: (role: Role) => ProgramSettings,
): string {
  const eachRole = (line: (role: Role) => string): string => host.roles.map(line).join("\n");
  return `#!/bin/sh
# Installs and starts the programs of the host "${host.name}". Run it there as root, also after each change.
set -eu
cd "$(dirname "$0")"
etc=${settingsDirectory}
units=/etc/systemd/system
identity='${host.name} of cluster ${clusterId}'

fail() {
  echo "Cannot install $identity: $1" >&2
  exit 1
}

# Argument: a unit.
check() {
  if [ ! -f "$etc/host" ] && systemctl is-active --quiet "$1"; then
    fail "$1 already runs with other settings; stop it first"
  fi
  for directory in /usr/local/lib/systemd/system /usr/lib/systemd/system /lib/systemd/system; do
    if [ -f "$directory/$1.service" ]; then return; fi
  done
  fail "$1.service is missing; unpack the archive into /usr/local, or install the package"
}

# Prints a file without its list of members, for which no program needs a restart.
without_members() {
  [ ! -f "$1" ] || sed -E '/^(endpoints|join):/,/^[a-z]/{/^(endpoints:|join:| )/d;}' "$1"
}

# Arguments: the role, its unit and user, and further directories that it writes to.
put() {
  role=$1 unit=$2
  shift 2
  id "$unit" >/dev/null 2>&1 ||
    useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin "$unit"
  for directory; do [ -d "$directory" ] || install -d -m 0700 -o "$unit" -g "$unit" "$directory"; done
  install -d -m 0750 -g "$unit" "$etc/$role"
  for file in "$role"/*; do
    if cmp -s "$file" "$etc/$file"; then continue; fi
    case \${file#*/} in
      # A running program reads these again by itself.
      tls.* | peer.* | sender-tokens) ;;
      *) [ "$(without_members "$file")" = "$(without_members "$etc/$file")" ] || touch "$etc/$role/.restart" ;;
    esac
    install -m 0640 -g "$unit" "$file" "$etc/$file.new"
    mv "$etc/$file.new" "$etc/$file"
  done
  install -d -m 0755 "$units/$unit.service.d"
  install -m 0644 "$role/unit.conf" "$units/$unit.service.d/init.conf"
}

# Arguments: the role, and its unit. A restart is waited for, so that hosts can be changed in turn.
start() {
  systemctl enable --quiet "$2"
  if ! systemctl is-active --quiet "$2"; then
    systemctl restart --no-block "$2"
    echo "$2 is starting; see journalctl --unit $2"
  elif [ -f "$etc/$1/.restart" ]; then
    echo "$2 restarts with new settings"
    timeout 300 systemctl restart "$2" || fail "$2 is not ready; see journalctl --unit $2"
  else
    echo "$2 keeps running"
  fi
  rm -f "$etc/$1/.restart"
}

[ "$(id -u)" = 0 ] || fail "expected to run as root"
if [ -f "$etc/host" ] && [ "$(cat "$etc/host")" != "$identity" ]; then
  fail "this host is $(cat "$etc/host"); if that is wrong, delete $etc/host"
fi
${eachRole((role) => `check ${unitOf(role)}`)}
install -d -m 0755 "$etc"${host.roles.includes("agent") ? ' "$etc/services"' : ""}
echo "$identity" >"$etc/host"
${eachRole((role) => ["put", role, unitOf(role), ...directoriesOf(settingsOf(role))].join(" "))}
systemctl daemon-reload
${eachRole((role) => `start ${role} ${unitOf(role)}`)}
`;
}

function programOf(role: Role): string {
  return unitOf(role === "router" ? "aggregator" : role);
}

/** The directories that a program writes to, and that its unit does not provide. */
function directoriesOf(settings: ProgramSettings): readonly string[] {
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
