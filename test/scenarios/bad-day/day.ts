/** The running platform, and the means by which troubles and witnesses act on it. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { type Client, connect } from "@quorate/client";
import { Tmpfs } from "../../support/tmpfs.ts";
import { startBalancer } from "./balancer.ts";
import { Credentials } from "./credentials.ts";
import { aggregatorUrlOf, clientUrlOf, type Hosts, instanceOf, operator } from "./hosts.ts";
import { install } from "./installer.ts";
import { type Journal, now } from "./journal.ts";
import { type Network, on } from "./network.ts";
import { commandOf, listOf, type Role } from "./platform.ts";
import { currentRelease } from "./prepare.ts";
import { Program, type ProgramOptions } from "./program.ts";

export const diskBytes = 1024 ** 3;
/** Data that nobody touches, so that snapshots and backups have something to carry. */
export const ballastMebibytes = 8;
/** What does not come about within this time fails the day. */
const patienceMillis = 90_000;

export interface DayOptions {
  readonly hosts: Hosts;
  readonly network: Network;
  readonly journal: Journal;
  readonly logFolder: string;
  /** The directory of the commands that all hosts begin with. */
  readonly release: string;
  /** The directory of the `quoratectl` that runs `init`. @default this checkout's */
  readonly initRelease?: string;
  /**
   * Whether hosts install their folders, members save backups often, and `backup.db` is saved
   * before there are users.
   */
  readonly facesDisasters: boolean;
}

export class Day {
  readonly hosts: Hosts;
  readonly network: Network;
  readonly journal: Journal;
  readonly credentials: Credentials;
  /** The client URLs of all members. */
  readonly endpoints: readonly string[];
  readonly facesDisasters: boolean;
  readonly #options: DayOptions;
  readonly #programs = new Map<string, Program>();
  readonly #disks = new Map<string, Tmpfs>();
  readonly #upgraded = new Set<string>();

  constructor(options: DayOptions) {
    ({ hosts: this.hosts, network: this.network, journal: this.journal } = options);
    this.#options = options;
    this.facesDisasters = options.facesDisasters;
    this.credentials = new Credentials(`${tmpdir()}/credentials`, options.initRelease);
    this.endpoints = this.hosts.members.map(clientUrlOf);
  }

  /** Starts the platform, and returns when all of it is ready. */
  async begin(): Promise<void> {
    const { members, clients, aggregators, routers, balanced } = this.hosts;
    await this.credentials.create(listOf(this));
    await Promise.all(members.map((host) => this.#install(host, "member")));
    if (this.facesDisasters)
      await this.quoratectl(["snapshot", "save", this.credentials.file("backup.db")]);
    await using root = this.connect();
    await this.credentials.enableUsers(root);
    await Promise.all(
      Array.from({ length: ballastMebibytes * 2 }, (_, number) => {
        return root.put(`ballast/${number}`, randomBytes(512 * 1024));
      }),
    );
    await Promise.all([
      ...clients.map((host) => this.#install(host, "agent")),
      ...aggregators.map((host) => this.#install(host, "aggregator")),
    ]);
    if (routers.length > 0)
      await this.quoratectl(["aggregator", "placement", "init", ...aggregators.map(instanceOf)]);
    await Promise.all(routers.map((host) => this.#install(host, "router")));
    if (balanced.length > 0) await startBalancer(this);
  }

  /** Starts a further replica, and returns when it is ready. */
  addAggregator(host: string): Promise<void> {
    return this.#install(host, "aggregator");
  }

  /** The member, agent, aggregator or router of a host. */
  programOf(host: string): Program {
    const program = this.#programs.get(host);
    if (program === undefined) throw new Error(`Cannot find a program on "${host}"`);
    return program;
  }

  diskOf(host: string): Tmpfs {
    const disk = this.#disks.get(host) ?? new Tmpfs(diskBytes);
    this.#disks.set(host, disk);
    return disk;
  }

  /** The directory of the commands that are installed on a host. */
  releaseOf(host: string): string {
    return this.#upgraded.has(host) ? currentRelease : this.#options.release;
  }

  /** Installs this checkout on a host, for the next start of its program. */
  upgrade(host: string): void {
    this.#upgraded.add(host);
  }

  /** Sets the wall clock of a host's program, within a second. */
  setClock(host: string, aheadSeconds: number): void {
    const file = `${tmpdir()}/${host}.clock`;
    writeFileSync(`${file}.new`, `${aheadSeconds < 0 ? "" : "+"}${aheadSeconds}`);
    renameSync(`${file}.new`, file);
  }

  /** Starts a program, and starts it again whenever it ends. */
  run(options: ProgramOptions): Program {
    const program = new Program(options, this.journal, this.#options.logFolder);
    program.start();
    return program;
  }

  /** Runs a command to its end, and returns its output. */
  async execute(host: string, command: readonly string[]): Promise<string> {
    const [program = "", ...args] = on(host, command);
    const options = { timeout: patienceMillis, env: { PATH: process.env["PATH"] } };
    return (await promisify(execFile)(program, args, options)).stdout;
  }

  /** Runs `quoratectl` as root on the operator's host. */
  quoratectl(words: readonly string[], members = this.hosts.members): Promise<string> {
    return this.execute(operator, [
      ...[`${currentRelease}/quoratectl`, ...words, "--command-timeout=60s"],
      ...[`--endpoints=${members.map(clientUrlOf).join()}`, ...this.credentials.flagsOf("root")],
    ]);
  }

  /** A client of root on the operator's host. */
  connect(members = this.hosts.members): Client {
    const endpoints = members.map(clientUrlOf);
    const tls = this.credentials.tlsOf("root");
    return connect({ endpoints, tls, defaultDeadlineMillis: 30_000 });
  }

  /** The host that a plan means by a host's name or by `the leader`. */
  async find(who: string): Promise<string> {
    if (who !== "the leader") return who;
    return this.until("a leader", () => {
      return Promise.any(
        this.hosts.members.map(async (host) => {
          await using client = this.connect([host]);
          const { leader, header } = await client.maintenance.status({}, { deadlineMillis: 2_000 });
          if (leader !== header?.memberId) throw new Error(`${host} does not lead`);
          return host;
        }),
      );
    });
  }

  /** Waits until a health route of a host's program succeeds. */
  async probe(host: string, route: "/livez" | "/readyz"): Promise<void> {
    const { name } = this.programOf(host);
    const own = name === "member" ? clientUrlOf(host) : aggregatorUrlOf(host);
    const url = `${name === "agent" ? "http://127.0.0.1:8500" : own}${route}`;
    const retries = ["--retry", "999", "--retry-delay", "1", "--retry-all-errors"];
    await this.fetch(host, url, retries).catch(() => {
      throw new Error(`Waited ${patienceMillis / 1_000} s for ${route} of the ${name} on ${host}`);
    });
  }

  /** Gets a URL from a host, with root's certificate. */
  fetch(host: string, url: string, flags: readonly string[] = []): Promise<string> {
    const curl = ["curl", "--silent", "--fail", "--max-time", "10", ...flags, url];
    const files = this.credentials.flagsOf("root").flatMap((flag) => flag.split("="));
    return this.execute(host, [...curl, ...files]);
  }

  /** Tries until an attempt does not throw. */
  async until<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    for (const end = now() + patienceMillis; ; await pause(400)) {
      try {
        return await attempt();
      } catch (cause) {
        if (now() < end) continue;
        throw new Error(`Waited ${patienceMillis / 1_000} s for ${what}: ${String(cause)}`);
      }
    }
  }

  /**
   * Says that, until the result is disposed of, no service is promised by or to these hosts. The
   * checkers hold all others to their promises, as long as a majority of the members is left.
   */
  impair(hosts: readonly string[], how: Impairment): Disposable {
    for (const host of hosts) this.journal.note(host, "impaired", { how });
    return {
      [Symbol.dispose]: () => {
        for (const host of hosts) this.journal.note(host, "recovered", { how });
      },
    };
  }

  async #install(host: string, name: Role): Promise<void> {
    if (this.facesDisasters) await install(this, host, name);
    this.setClock(host, 0);
    const environment = {
      LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
      FAKETIME_TIMESTAMP_FILE: `${tmpdir()}/${host}.clock`,
      FAKETIME_CACHE_DURATION: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    };
    const command = (): string[] => commandOf(this, host, name);
    this.#programs.set(host, this.run({ host, name, command, environment }));
    await this.probe(host, "/readyz");
  }
}

/**
 * What is wrong with a host. `down`, `paused` and `slow` concern its member, agent or aggregator,
 * and leave its witnesses alone. With `disk full` its program may end. With `over quota` it still
 * serves reads. `in a minority` it still hears its clients, and has to refuse them.
 */
export type Impairment =
  | "down"
  | "paused"
  | "slow"
  | "cut off"
  | "in a minority"
  | "bad link"
  | "disk full"
  | "over quota";
