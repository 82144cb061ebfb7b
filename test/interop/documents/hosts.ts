/**
 * Hosts for the manual's commands, each a directory. Stand-ins for `scp`, `ssh` and `systemctl` map
 * the paths of a host into its directory, and {@link Hosts} runs the units that they have started.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { ChildProgram, type ProgramEnd } from "../../support/child-program.ts";
import { freePorts } from "../../support/free-port.ts";
import { root } from "../../support/documents.ts";

export const waitMillis = 120_000;

const localize = String.raw`s#\([ =]\)\(/etc/\|/var/lib/\)#\1$ROOT\2#g`;

const standIns = {
  scp: `ROOT=$BASE/\${3%:}
    cp -R "$2" "$ROOT"
    find "$ROOT/\${3%:}" -type f ! -name '*.crt' ! -name '*.key' -exec sed -i "${localize}" {} +`,
  ssh: `if [ "$1" = -t ]; then shift; fi
    export ROOT=$BASE/$1 && cd "$ROOT" && shift
    eval "$(echo "$*" | sed "${localize}; s/127.0.0.1 -p 8600/127.0.0.2 -p $(cat dns-port)/; s/:8500/:$(cat http-port)/")"`,
  sudo: 'exec "$@"',
  id: '[ "$1" = -u ] && echo 0',
  useradd: ":",
  install: String.raw`PATH=/usr/bin:/bin exec install $(echo "$*" | sed 's/ -[og] [^ ]*//g')`,
  systemctl: `for unit; do :; done
    case $1 in
      is-active) test -f "$ROOT/$unit.active" ;;
      restart) touch "$ROOT/$unit.active" && echo "\${ROOT##*/} $unit" >>"$BASE/restarts" ;;
    esac`,
};

interface Listed {
  readonly ports: Readonly<Record<"client" | "peer" | "aggregator" | "router", number | undefined>>;
  readonly settings: object;
}

export class Hosts implements AsyncDisposable {
  /** The operator's working directory. */
  readonly directory: string = mkdtempSync(join(tmpdir(), "quorate-production-"));
  readonly #listed = new Map<string, Listed>();
  readonly #units = new Map<string, ChildProgram>();
  #exports = "";

  constructor() {
    mkdirSync(join(this.directory, "bin"));
    for (const [name, script] of Object.entries(standIns))
      writeFileSync(join(this.directory, "bin", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Saves a list of hosts, with free ports of this machine in place of their addresses. */
  async saveList(text: string, more: object): Promise<void> {
    const list = { ...parse(text), ...more };
    for (const name of Object.keys(list.hosts)) {
      const listed = this.#listed.get(name) ?? (await this.#create(name));
      list.hosts[name] = { ...list.hosts[name], ...listed, address: "127.0.0.1" };
    }
    writeFileSync(join(this.directory, "cluster.yaml"), stringify(list));
  }

  portsOf(host: string): Listed["ports"] {
    return this.#listed.get(host)?.ports ?? assert.fail(`no host ${host}`);
  }

  /** Runs commands on the operator's machine. Later commands see what they export. */
  shell(script: string): Promise<ProgramEnd> {
    const whole = `cd ${this.directory}\n${this.#exports}\n${script}`;
    this.#exports += (script.match(/^export .*\n/gm) ?? []).join("");
    return ChildProgram.run("bash", ["--norc", "-euo", "pipefail", "-c", whole], {
      environment: {
        BASE: this.directory,
        PATH: `${this.directory}/bin:${root}node_modules/.bin:${process.env["PATH"]}`,
        QUORATECTL_COMMAND_TIMEOUT: "1m",
      },
      timeoutMillis: 2 * waitMillis,
    });
  }

  /**
   * Starts the units that `systemctl` was told to. @returns Each as `HOST UNIT`.
   *
   * @param signal - Ends those that run.
   */
  async startUnits(signal: NodeJS.Signals = "SIGKILL"): Promise<readonly string[]> {
    const file = join(this.directory, "restarts");
    const units = existsSync(file) ? readFileSync(file, "utf8").trim().split("\n") : [];
    rmSync(file, { force: true });
    for (const unit of units) {
      this.#units.get(unit)?.signal(signal);
      await this.#units.get(unit)?.end();
      await this.restart(unit);
    }
    return units;
  }

  /** Kills a unit, named as `HOST UNIT`, and runs the commands of its drop-in. */
  async restart(name: string, meanwhile?: () => unknown): Promise<ChildProgram> {
    await this.#units.get(name)?.[Symbol.asyncDispose]();
    await meanwhile?.();
    const [host = "", unit] = name.split(" ");
    const dropIn = join(this.directory, host, `etc/systemd/system/${unit}.service.d/init.conf`);
    const text = readFileSync(dropIn, "utf8");
    const [program, ...flags] = /^ExecStart=(.+)/m.exec(text)?.[1]?.split(" ") ?? [];
    const started = new ChildProgram(`${root}node_modules/.bin/${program}`, flags, {
      timeoutMillis: waitMillis,
    });
    this.#units.set(name, started);
    // A member tells systemd that it is ready just before it logs that. One that waits never does.
    const next = /^ExecStartPost=[-+]*(.+)/m.exec(text)?.[1];
    if (next !== undefined)
      void started.errorOutput(/ready to serve client requests/).then(
        () => execSync(next),
        () => undefined,
      );
    return started;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const unit of this.#units.values()) await unit[Symbol.asyncDispose]();
    rmSync(this.directory, { recursive: true, maxRetries: 5 });
  }

  async #create(name: string): Promise<Listed> {
    const [client, peer, aggregator, router, dns, http, metrics] = await freePorts(7);
    mkdirSync(join(this.directory, name, "etc/systemd/system"), { recursive: true });
    writeFileSync(join(this.directory, name, "dns-port"), String(dns));
    writeFileSync(join(this.directory, name, "http-port"), String(http));
    // `freePorts` holds the UDP port on 127.0.0.1.
    const agent = {
      "http-address": `127.0.0.1:${http}`,
      "dns-address": `127.0.0.2:${dns}`,
      "metrics-address": `127.0.0.1:${metrics}`,
    };
    const listed = { ports: { client, peer, aggregator, router }, settings: { agent } };
    this.#listed.set(name, listed);
    return listed;
  }
}
