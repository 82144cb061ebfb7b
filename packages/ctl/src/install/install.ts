/**
 * `quoratectl install`: installs a host's folder, the first time and after each change.
 *
 * Operators run it on all hosts in a loop, so one mistake in the list must not stop them all. It
 * checks everything before it changes anything, waits for each restart, and rolls a failed one
 * back.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { readBytes } from "@quorate/operations";
import { messageOf } from "@quorate/platform";
import { type Role, roles } from "../init/cluster-file.ts";
import { parseRecord } from "../init/folder.ts";
import { type HostRecord, hostRecordSchema } from "../init/install-script.ts";
import { certificatesIn } from "../init/replacement.ts";
import { directoriesOf, programOf, unitOf } from "../init/systemd.ts";
import type { Context } from "../program/context.ts";
import { Failure } from "../program/failure.ts";
import {
  type Change,
  type Files,
  keepingMark,
  needsRestart,
  settingsIn,
  wantedFiles,
} from "./change.ts";
import { isThisMachine, whyNeeded, whyShutOut } from "./guards.ts";

/** Flags of `quoratectl install`. */
export interface InstallFlags {
  readonly etc: string;
  readonly force: boolean;
}

const restartMillis = 300_000;
/** A first start may need other hosts, so it is only watched for an early failure. */
const firstStartMillis = 4_000;

/** Installs and starts the programs of a host. */
export async function install(
  context: Context,
  flags: InstallFlags,
  [folder = ""]: readonly string[],
): Promise<void> {
  const file = join(folder, "host.json");
  const host = parseRecord(file, Buffer.from(await readBytes(file)).toString(), hostRecordSchema);
  // A dropped connection must not prevent a rollback.
  process.on("SIGHUP", () => undefined);
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners("error").on("error", () => undefined);
  try {
    await new Installation(context, flags, folder, host).perform();
  } catch (error) {
    throw new Failure("error", `Cannot install ${identityOf(host)}: ${messageOf(error)}`, error);
  }
}

function identityOf({ name, cluster }: HostRecord): string {
  return `${name} of cluster ${cluster}`;
}

class Installation {
  readonly #context: Context;
  readonly #flags: InstallFlags;
  readonly #folder: string;
  readonly #host: HostRecord;

  constructor(context: Context, flags: InstallFlags, folder: string, host: HostRecord) {
    this.#context = context;
    this.#flags = flags;
    this.#folder = folder;
    this.#host = host;
  }

  async perform(): Promise<void> {
    const host = this.#host;
    if ((await this.#run("id", ["-u"])).text !== "0") throw new Error("expected to run as root");
    await this.#checkHost();
    // The settings of an agent are valid only if its directory exists.
    const services = host.roles.includes("agent") ? [this.#path("services")] : [];
    await this.#must("install", ["-d", "-m", "0755", this.#path(""), ...services]);
    // Without this file, the settings that the host has may be those of another cluster.
    const isInCluster = fs.existsSync(this.#path("host"));
    const changes = host.roles.map((role) => {
      const given = readFiles(join(this.#folder, role));
      const present = readFiles(this.#path(role));
      if (!("settings.yaml" in given)) throw new Error(`its folder lacks ${role}/settings.yaml`);
      const files = isInCluster ? keepingMark(given, present) : given;
      return [
        role,
        { present, wanted: wantedFiles(files, present, host.replacement.step) },
      ] as const;
    });
    for (const [role, change] of changes) await this.#check(role, change);
    const absent = roles.filter((role) => !host.roles.includes(role));
    const retired = absent.filter((role) => fs.existsSync(this.#dropIn(role))).toReversed();
    if (retired.includes("member") && (await this.#runs("member"))) {
      throw new Error(
        `its member still runs, and the majority may need it; first: quoratectl member remove ${host.name}`,
      );
    }
    replaceFile(this.#path("authority-step"), `${host.replacement.serial}\n`, 0o644);
    replaceFile(this.#path("host"), `${identityOf(host)}\n`, 0o644);
    for (const role of retired) await this.#retire(role);
    for (const [role, change] of changes) {
      await this.#put(role, change);
      await this.#start(role);
    }
  }

  /**
   * Refuses the folder of another host or cluster, and one that is older than the installed one.
   */
  async #checkHost(): Promise<void> {
    const { name, address, replacement } = this.#host;
    const identity = identityOf(this.#host);
    const file = this.#path("host");
    const { host, "authority-step": serial = "0" } = readFiles(
      this.#path(""),
      /^(host|authority-step)$/,
    );
    if (host === undefined) {
      if (await isThisMachine(this.#host)) return;
      throw new Error(
        `this host has neither that name nor the address ${address}; if it is the right one, write '${identity}' to ${file}`,
      );
    }
    const isNamed = host.startsWith(`${name} of `);
    const isReplaced = roles
      .flatMap((role) => certificatesIn(readFiles(this.#path(role))["ca.crt"]))
      .some(({ fingerprint256 }) => replacement.replaced.includes(fingerprint256));
    if (host.trim() !== identity && !(isNamed && isReplaced)) {
      const road =
        "If the folder of that cluster is lost, take a ca.crt from " +
        `${this.#path("ROLE")}, and run "quoratectl init FILE --replace-authority --former-ca ca.crt". `;
      throw new Error(
        `this host is ${host.trim()}. ${isNamed ? road : ""}If it is to leave that cluster, delete ${file}`,
      );
    }
    if (Number(serial) > replacement.serial)
      throw new Error("this folder is from before a change of the authority; copy the present one");
  }

  async #check(role: Role, change: Change): Promise<void> {
    const unit = unitOf(role);
    const { force } = this.#flags;
    if ((await this.#run("systemctl", ["cat", unit])).code !== 0) {
      throw new Error(
        `${unit}.service is missing; unpack the archive into /usr/local, or install the package`,
      );
    }
    const runs = await this.#runs(role);
    if (runs && !fs.existsSync(this.#path("host")))
      throw new Error(`${unit} already runs with other settings; stop it first`);
    const restarts = runs && (needsRestart(change) || fs.existsSync(this.#path(`${role}.before`)));
    if (!runs || restarts || change.present["settings.yaml"] !== change.wanted["settings.yaml"]) {
      const words = ["validate", "--config-file", join(this.#folder, role, "settings.yaml")];
      const { code, text } = await this.#run(programOf(role), words);
      if (code !== 0) {
        for (const line of text.split("\n")) this.#context.output.note(line);
        throw new Error(
          `the ${role} would not start, so nothing was changed; its settings come from the list of hosts`,
        );
      }
    }
    const shutOut = await whyShutOut(this.#host, change, force);
    if (shutOut !== undefined) throw new Error(shutOut);
    if (role !== "member" || !restarts || force) return;
    const needed = await whyNeeded(this.#host, change.wanted);
    if (needed !== undefined) throw new Error(`${needed}; see quoratectl doctor, or give --force`);
  }

  /** Stops a role that the list no longer has, and deletes its keys. */
  async #retire(role: Role): Promise<void> {
    await this.#must("systemctl", ["disable", "--quiet", "--now", unitOf(role)]);
    for (const path of [this.#path(role), this.#path(`${role}.before`), this.#dropIn(role)])
      fs.rmSync(path, { recursive: true, force: true });
    await this.#must("systemctl", ["daemon-reload"]);
    this.#say(`${unitOf(role)} is no longer in the list, and is disabled; its data stay`);
  }

  async #put(role: Role, change: Change): Promise<void> {
    const unit = unitOf(role);
    const directory = this.#path(role);
    const before = this.#path(`${role}.before`);
    if ((await this.#run("id", [unit])).code !== 0) {
      const account = ["--home-dir", "/nonexistent", "--shell", "/usr/sbin/nologin", unit];
      await this.#must("useradd", ["--system", "--user-group", ...account]);
    }
    for (const path of directoriesOf(settingsIn(change.wanted)).filter(
      (each) => !fs.existsSync(each),
    ))
      await this.#must("install", ["-d", "-m", "0700", "-o", unit, "-g", unit, path]);
    await this.#must("install", ["-d", "-m", "0750", "-g", unit, directory]);
    const changed = Object.entries(change.wanted).filter(
      ([name, text]) => change.present[name] !== text,
    );
    if (changed.some(([name]) => name.endsWith(".key") && name in change.present)) {
      const copy = this.#path(`replaced/${new Date(this.#context.now()).toISOString()}`);
      fs.mkdirSync(copy, { recursive: true, mode: 0o700 });
      await this.#must("cp", ["-a", directory, copy]);
      this.#say(`${unit} gets new keys; its former files are in ${copy}`);
    }
    // This copy also tells the next run that a restart is due, should this one be interrupted.
    if (!fs.existsSync(before) && needsRestart(change) && (await this.#runs(role)))
      await this.#must("cp", ["-a", directory, before]);
    const { gid } = fs.statSync(directory);
    for (const [name, text] of changed) replaceFile(join(directory, name), text, 0o640, gid);
    await this.#loadUnit(role);
  }

  async #loadUnit(role: Role): Promise<void> {
    await this.#must("install", ["-d", "-m", "0755", join(this.#dropIn(role), "..")]);
    await this.#must("install", [
      "-m",
      "0644",
      this.#path(`${role}/unit.conf`),
      this.#dropIn(role),
    ]);
    await this.#must("systemctl", ["daemon-reload"]);
  }

  async #start(role: Role): Promise<void> {
    const unit = unitOf(role);
    const before = this.#path(`${role}.before`);
    const restart = async (millis: number) =>
      (await this.#run("systemctl", ["restart", unit], millis)).code;
    const showLog = async (): Promise<void> => {
      const words = ["--unit", unit, "--lines", "8", "--output", "cat", "--no-pager"];
      for (const line of (await this.#run("journalctl", words)).text.split("\n"))
        this.#context.output.note(line);
    };
    await this.#must("systemctl", ["enable", "--quiet", unit]);
    if (fs.existsSync(before)) {
      this.#say(`${unit} restarts with new settings; if you interrupt this, run it again`);
      if ((await restart(restartMillis)) === 0) return fs.rmSync(before, { recursive: true });
      await showLog();
      await this.#must("cp", ["-a", `${before}/.`, this.#path(role)]);
      await this.#loadUnit(role);
      fs.rmSync(before, { recursive: true });
      if ((await restart(restartMillis)) !== 0)
        throw new Error(`${unit} is not ready, even with its former settings`);
      throw new Error(`${unit} did not become ready, and runs with its former settings again`);
    }
    if (await this.#runs(role)) return this.#say(`${unit} keeps running`);
    const code = await restart(firstStartMillis);
    if (code === 0) return this.#say(`${unit} is ready`);
    if (code === undefined)
      return this.#say(
        `${unit} is starting, and may wait for other hosts; see systemctl status ${unit}`,
      );
    await showLog();
    throw new Error(`${unit} does not start`);
  }

  async #runs(role: Role): Promise<boolean> {
    return (await this.#run("systemctl", ["is-active", "--quiet", unitOf(role)])).code === 0;
  }

  async #must(program: string, words: readonly string[]): Promise<void> {
    const { code, text } = await this.#run(program, words);
    if (code !== 0) throw new Error(`"${[program, ...words].join(" ")}" failed: ${text}`);
  }

  /** @returns The exit code, which is undefined after the time limit, and the output. */
  async #run(program: string, words: readonly string[], limitMillis = restartMillis) {
    const env = this.#context.environment;
    const signal = AbortSignal.timeout(limitMillis);
    // In a session of its own, a child outlasts a dropped connection, too.
    const child = spawn(program, words, {
      env,
      signal,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    try {
      const [out, errors] = await Promise.all([
        textOf(child.stdout),
        textOf(child.stderr),
        once(child, "exit"),
      ]);
      return { code: child.exitCode ?? 1, text: (out + errors).trim() };
    } catch (error) {
      if (signal.aborted) return { code: undefined, text: "it did not end in time" };
      return { code: 1, text: messageOf(error) };
    }
  }

  #say(line: string): void {
    this.#context.output.write(`${line}\n`);
  }

  #path(name: string): string {
    return join(this.#flags.etc, "quorate", name);
  }

  #dropIn(role: Role): string {
    return join(this.#flags.etc, `systemd/system/${unitOf(role)}.service.d/init.conf`);
  }
}

/** The files in a directory, in the order of their names; none if it does not exist. */
function readFiles(directory: string, pattern = /^[^.]/): Files {
  const names = fs.existsSync(directory) ? fs.readdirSync(directory).sort() : [];
  const paths = names
    .filter((name) => pattern.test(name))
    .map((name) => [name, join(directory, name)] as const);
  const files = paths.filter(([, path]) => fs.statSync(path).isFile());
  return Object.fromEntries(files.map(([name, path]) => [name, fs.readFileSync(path, "latin1")]));
}

/**
 * A running program may read the file at any moment, so its group and mode are set before the
 * rename.
 */
function replaceFile(path: string, text: string, mode: number, gid = -1): void {
  const part = `${path}.new`;
  fs.writeFileSync(part, text, { encoding: "latin1", mode: 0o600, flush: true });
  fs.chownSync(part, -1, gid);
  fs.chmodSync(part, mode);
  fs.renameSync(part, path);
}
