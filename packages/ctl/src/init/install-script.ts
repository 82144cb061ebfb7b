/**
 * The script that installs a host's folder, the first time and after each change.
 *
 * Operators run it on all hosts in a loop, so one mistake in the list must not stop them all. It
 * validates before it changes anything, waits for each restart, and rolls a failed one back.
 */
import { isIP } from "node:net";
import { type Host, type ProgramSettings, type Role, roles } from "./cluster-file.ts";
import { settingsDirectory } from "./settings.ts";
import { directoriesOf, programOf, unitOf } from "./systemd.ts";

/** The text of a host's script `install`. */
export function installScriptOf(
  clusterId: string,
  host: Host,
  settingsOf: (role: Role) => ProgramSettings,
): string {
  const absent = roles.filter((role) => !host.roles.includes(role)).toReversed();
  const steps = [
    ...(isIP(host.address) === 0 ? [] : [`check_address ${host.address}`]),
    `install -d -m 0755 "$etc"${host.roles.includes("agent") ? ' "$etc/services"' : ""}`,
    ...host.roles.map((role) => `check ${role} ${unitOf(role)} ${programOf(role)}`),
    'echo "$identity" >"$etc/host"',
    ...absent.map((role) => `retire ${role} ${unitOf(role)}`),
    ...host.roles.flatMap((role) => [
      ["put", role, unitOf(role), ...directoriesOf(settingsOf(role))].join(" "),
      `start ${role} ${unitOf(role)}`,
    ]),
  ];
  return `#!/bin/sh
# Installs and starts the programs of the host "${host.name}". Run it there as root, also after each change.
set -eu
cd "$(dirname "$0")"
# A dropped connection must not prevent a rollback.
trap '' HUP PIPE
# The path that sudo sets may lack the archive's commands.
PATH=$PATH:/usr/local/bin
etc=${settingsDirectory}
units=/etc/systemd/system
flag=\${1-}
name=${host.name}
identity="$name of cluster ${clusterId}"
${functions}
case $flag in "" | --force) ;; *) fail "expected no argument, or --force" ;; esac
[ "$(id -u)" = 0 ] || fail "expected to run as root"
if [ -f "$etc/host" ] && [ "$(cat "$etc/host")" != "$identity" ]; then
  fail "this host is $(cat "$etc/host"); if that is wrong, delete $etc/host"
fi
${steps.join("\n")}
`;
}

const functions = `
fail() {
  echo "Cannot install $identity: $1" >&2
  exit 1
}

runs() {
  systemctl is-active --quiet "$1"
}

# Refuses another host's folder on a new machine. A host behind NAT is recognised by its name.
check_address() {
  if [ -f "$etc/host" ] || ! command -v ip >/dev/null; then return; fi
  case $(uname -n) in "$name" | "$name".*) return ;; esac
  ip route get "$1" 2>/dev/null | grep -q '^local ' ||
    fail "this host has neither that name nor the address $1; if it is the right one, write '$identity' to $etc/host"
}

# Prints a file without its list of members, for which no program needs a restart.
without_members() {
  [ ! -f "$1" ] || sed -E '/^(endpoints|join):/,/^[a-z]/{/^(endpoints:|join:| )/d;}' "$1"
}

# Whether a cluster of three or more has no voter to spare. Smaller ones never have one.
majority_is_bare() {
  quoratectl status --endpoints "$(sed -n 's/^advertise-client-urls: //p' "$etc/member/settings.yaml")" \\
    --cacert "$etc/member/ca.crt" --cert "$etc/member/tls.crt" --key "$etc/member/tls.key" 2>/dev/null |
    grep -Eq ': ([0-9]) of [3-9] voters work, and it needs \\1'
}

# The functions below get a role as their first argument, and its unit and user as the second.

needs_restart() {
  for file in "$1"/*; do
    case \${file#*/} in
      # A running program reads these again by itself.
      tls.* | peer.* | sender-tokens) ;;
      *) [ "$(without_members "$file")" = "$(without_members "$etc/$file")" ] || return 0 ;;
    esac
  done
  return 1
}

# The third argument is the role's command.
check() {
  systemctl cat "$2" >/dev/null 2>&1 ||
    fail "$2.service is missing; unpack the archive into /usr/local, or install the package"
  if [ ! -f "$etc/host" ] && runs "$2"; then fail "$2 already runs with other settings; stop it first"; fi
  if runs "$2" && [ ! -d "$etc/$1.before" ] && ! needs_restart "$1"; then return; fi
  "$3" validate --config-file "$1/settings.yaml" >/dev/null ||
    fail "the $1 would not start, so nothing was changed; its settings come from the list of hosts"
  if [ "$1" = member ] && [ "$flag" != --force ] && runs "$2" && majority_is_bare; then
    fail "a member is down, so restarting this one would stop the cluster; see quoratectl doctor, or give --force"
  fi
}

# Stops a role that the list no longer has, and deletes its keys.
retire() {
  [ -f "$units/$2.service.d/init.conf" ] || return 0
  if [ "$1" = member ] && runs "$2"; then
    fail "its member still runs, and the majority may need it; first: quoratectl member remove $name"
  fi
  systemctl disable --quiet --now "$2"
  rm -rf "\${etc:?}/$1" "$etc/$1.before" "$units/$2.service.d/init.conf"
  systemctl daemon-reload
  echo "$2 is no longer in the list, and is disabled; its data stay"
}

# Further arguments are directories that the role writes to.
put() {
  role=$1 unit=$2
  shift 2
  id "$unit" >/dev/null 2>&1 ||
    useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin "$unit"
  for directory; do [ -d "$directory" ] || install -d -m 0700 -o "$unit" -g "$unit" "$directory"; done
  install -d -m 0750 -g "$unit" "$etc/$role"
  # This copy also tells the next run that a restart is due, should this one be interrupted.
  if [ ! -d "$etc/$role.before" ] && runs "$unit" && needs_restart "$role"; then
    cp -a "$etc/$role" "$etc/$role.before"
  fi
  for file in "$role"/*; do
    if cmp -s "$file" "$etc/$file"; then continue; fi
    install -m 0640 -g "$unit" "$file" "$etc/$file.new"
    mv "$etc/$file.new" "$etc/$file"
  done
  load_unit "$role" "$unit"
}

load_unit() {
  install -d -m 0755 "$units/$2.service.d"
  install -m 0644 "$etc/$1/unit.conf" "$units/$2.service.d/init.conf"
  systemctl daemon-reload
}

show_log() {
  journalctl --unit "$2" --lines 8 --output cat --no-pager >&2 || true
}

roll_back() {
  show_log "$1" "$2"
  cp -a "$etc/$1.before/." "$etc/$1"
  load_unit "$1" "$2"
  rm -r "$etc/$1.before"
  timeout 300 systemctl restart "$2" || fail "$2 is not ready, even with its former settings"
  fail "$2 did not become ready, and runs with its former settings again"
}

start() {
  systemctl enable --quiet "$2"
  if [ -d "$etc/$1.before" ]; then
    echo "$2 restarts with new settings; if you interrupt this, run it again" || true
    timeout 300 systemctl restart "$2" || roll_back "$1" "$2"
    rm -r "$etc/$1.before"
  elif runs "$2"; then
    echo "$2 keeps running"
  # A first start may need other hosts, so it is only watched for an early failure.
  elif timeout 4 systemctl restart "$2"; then
    echo "$2 is ready"
  elif [ $? = 124 ]; then
    echo "$2 is starting, and may wait for other hosts; see systemctl status $2"
  else
    show_log "$1" "$2"
    fail "$2 does not start"
  fi
}
`;
