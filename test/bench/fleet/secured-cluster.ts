/**
 * Three members with TLS and users. As after `quoratectl init`, each agent is the user that its
 * certificate names.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connectToStore, prefixEnd, type StoreConnection, toBytes } from "@quorate/client";
import { type Issued, issue, save } from "../../support/certificates.ts";
import { ChildProgram } from "../../support/child-program.ts";
import { ClusterProcesses, quorateCommand } from "../../support/cluster-processes.ts";
import { freePorts } from "../../support/free-port.ts";
import { writeProfileSummary } from "../cpu-profile.ts";
import { beginProbes, endProbes, probeArguments } from "../member-probe.ts";

const ctl = join(import.meta.dirname, "../../../packages/ctl/bin/quoratectl.js");
export const rootPassword = "password-of-the-bench";

export class SecuredCluster implements AsyncDisposable {
  readonly directory: string = mkdtempSync(join(tmpdir(), "quorate-fleet-"));
  readonly #authority: Issued = issue("authority", { isCa: true });
  readonly #caFile = save(this.directory, this.#authority).certFile;
  #processes: ClusterProcesses | undefined;
  #metricsUrls: readonly string[] = [];

  get members(): ClusterProcesses["members"] {
    return this.#processes?.members ?? [];
  }

  get pids(): readonly number[] {
    return this.members.flatMap(({ pid }) => pid ?? []);
  }

  /** @returns How the agent of each node reaches the store. */
  async start(nodes: readonly string[]): Promise<readonly StoreConnection[]> {
    const issued = issue("member", { issuer: this.#authority, hosts: ["127.0.0.1"] });
    const { certFile, keyFile } = save(this.directory, issued);
    const [node, program = ""] = quorateCommand;
    this.#processes = await ClusterProcesses.create(3, {
      command: [node, ...probeArguments(this.directory), program],
      ...{ clientScheme: "https", peerScheme: "https" },
      flags: ["--", "--peer-"].flatMap((side) => [
        ...[`${side}cert-file=${certFile}`, `${side}key-file=${keyFile}`],
        ...[`${side}trusted-ca-file=${this.#caFile}`, `${side}client-cert-auth`],
        ...(side === "--peer-" ? ["--peer-cert-allowed-cn=member"] : []),
      ]),
    });
    this.#metricsUrls = (await freePorts(3)).map((port) => `http://127.0.0.1:${port}`);
    await this.startMembers();
    await using client = connectToStore(this.#connectionOf("root"));
    const { auth } = client;
    await auth.roleAdd({ name: "agent" });
    for (const part of ["acl", "catalog", "registry", "history", "consul/sessions"]) {
      const key = toBytes(`/quorate/${part}/`);
      const perm = { permType: part === "acl" ? 0 : 2, key, rangeEnd: prefixEnd(key) };
      await auth.roleGrantPermission({ name: "agent", perm });
    }
    const users = nodes.map((name) => `agent@${name}`);
    const queue = users.values();
    const addUsers = async (): Promise<void> => {
      for (const user of queue) {
        await auth.userAdd({ name: user, options: { noPassword: true } });
        await auth.userGrantRole({ user, role: "agent" });
      }
    };
    await Promise.all(Array.from({ length: 50 }, addUsers));
    await auth.userAdd({ name: "root", password: rootPassword });
    await auth.userGrantRole({ user: "root", role: "root" });
    await auth.authEnable({});
    return users.map((user) => this.#connectionOf(user));
  }

  /** Starts those that do not run. */
  async startMembers(): Promise<void> {
    const flagsOf = (index: number) => [`--listen-metrics-urls=${this.#metricsUrls[index]}`];
    await Promise.all(this.members.map((each, index) => each.start({ flags: flagsOf(index) })));
  }

  /** The series of each member's metrics. */
  async metrics(): Promise<readonly ReadonlyMap<string, number>[]> {
    const read = async (url: string): Promise<ReadonlyMap<string, number>> => {
      const response = await fetch(`${url}/metrics`, { signal: AbortSignal.timeout(60_000) });
      const lines = (await response.text()).matchAll(/^(\w.*) (\S+)$/gm);
      return new Map(Array.from(lines, ([, series = "", value]) => [series, Number(value)]));
    };
    return await Promise.all(this.#metricsUrls.map(read));
  }

  async killLeader(): Promise<void> {
    const index = (await this.metrics()).findIndex((each) => each.get("etcd_server_is_leader"));
    await this.members[index]?.kill();
  }

  async backUp(): Promise<void> {
    await runCtl("save", `${this.directory}/backup.db`, ...flagsOf(this.#connectionOf("root")));
  }

  /** Kills all members, and gives them the data of the backup. */
  async restore(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    const peers = this.members.map(({ name, peerPort }) => [name, `https://127.0.0.1:${peerPort}`]);
    for (const [index, { name, dataDirectory }] of this.members.entries()) {
      rmSync(dataDirectory, { recursive: true });
      await runCtl(
        ...["restore", `${this.directory}/backup.db`, `--data-dir=${dataDirectory}`],
        ...[`--name=${name}`, `--initial-advertise-peer-urls=${peers[index]?.[1]}`],
        `--initial-cluster=${peers.map((peer) => peer.join("=")).join()}`,
        "--bump-revision=1000000000",
      );
    }
  }

  /** Writes a profile of each member into a folder, for the time that some work takes. */
  async profile<Result>(folder: string, work: () => Promise<Result>): Promise<Result> {
    mkdirSync(folder, { recursive: true });
    const paths = this.members.map(({ name }) => `${folder}/${name}.cpuprofile`);
    await beginProbes(this.directory, this.pids, paths);
    const result = await work();
    await endProbes(this.directory, this.pids);
    await Promise.all(paths.map(writeProfileSummary));
    return result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#processes?.close();
    rmSync(this.directory, { recursive: true, force: true });
  }

  #connectionOf(user: string): StoreConnection {
    return {
      endpoints: this.members.map(({ endpoint }) => `https://${endpoint}`),
      ...{ user: undefined, passwordFile: undefined, caFile: this.#caFile },
      ...save(this.directory, issue(user, { issuer: this.#authority })),
    };
  }
}

/** The flags with which a program reaches the store. */
export function flagsOf({ endpoints, caFile, certFile, keyFile }: StoreConnection): string[] {
  const values = { endpoints: endpoints.join(), cacert: caFile, cert: certFile, key: keyFile };
  return Object.entries(values).map(([flag, value]) => `--${flag}=${value}`);
}

async function runCtl(...words: readonly string[]): Promise<void> {
  const command = [ctl, "snapshot", ...words];
  const end = await ChildProgram.run(process.execPath, command, { timeoutMillis: 300_000 });
  if (end.code !== 0) throw new Error(`Cannot run quoratectl snapshot: ${end.stderr}`);
}
