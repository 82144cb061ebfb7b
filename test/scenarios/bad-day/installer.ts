/**
 * Installs a host's folder with `quoratectl install`, into a directory that stands for its /etc.
 * Stand-ins take the place of systemd and of the commands that make system users.
 */
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import type { Day } from "./day.ts";
import type { Role } from "./platform.ts";
import { currentRelease } from "./prepare.ts";

const standIns = {
  id: '[ "$1" = -u ] && echo 0',
  useradd: ":",
  install: String.raw`PATH=/usr/bin:/bin exec install $(echo "$*" | sed 's/ -[og] [^ ]*//g')`,
  systemctl: `case $1 in
    is-active) test -f "$ROOT/active" ;;
    restart) touch "$ROOT/active" "$ROOT/restart" ;;
  esac`,
};

/** The directory that stands for /etc/quorate on a host. */
export function settingsDirectoryOf(host: string): string {
  return `${rootOf(host)}/etc/quorate`;
}

/** @returns Whether the host's program is to be started, or started again. */
export async function install(day: Day, host: string, role: Role): Promise<boolean> {
  const root = rootOf(host);
  const copy = `${root}/${host}`;
  const bin = `${root}/bin`;
  const restart = `${root}/restart`;
  fs.mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(standIns))
    fs.writeFileSync(`${bin}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  for (const path of [copy, restart]) fs.rmSync(path, { recursive: true, force: true });
  fs.cpSync(day.credentials.file(`cluster/hosts/${host}`), copy, { recursive: true });
  const file = `${copy}/${role}/settings.yaml`;
  const settings = fs.readFileSync(file, "utf8");
  fs.writeFileSync(file, settings.replaceAll("/etc/quorate", settingsDirectoryOf(host)));
  await day.execute(host, [
    ...["env", `ROOT=${root}`, `PATH=${bin}:${currentRelease}:${process.env["PATH"]}`],
    ...["quoratectl", "install", copy, `--etc=${root}/etc`],
  ]);
  return fs.existsSync(restart);
}

function rootOf(host: string): string {
  return `${tmpdir()}/hosts/${host}`;
}
