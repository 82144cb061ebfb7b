import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { GrpcConnection } from "./load/grpc-connection.ts";
import { callOnce } from "./load/call-once.ts";
import type { ClientOptions } from "@quorate/client";
import {
  encodeRangeRequest,
  encodeStatusRequest,
  decodeStatusResponse,
  services,
  type Method,
} from "@quorate/api";
import { within } from "../support/deadline.ts";
import { startEtcdCluster, type EtcdCluster } from "../support/etcd-process.ts";
import { makeSelfSigned } from "../../packages/server/src/tls/self-signed.ts";
import type { StoreKind } from "../support/store.ts";
import { beginProbes, endProbes, probeArguments, type LoopUsage } from "./member-probe.ts";
import {
  cpuSeconds,
  diskBytes,
  forgetPeaks,
  mainThreadWaits,
  memoryOf,
  type Memory,
} from "./process-usage.ts";
import { writeProfileSummary } from "./cpu-profile.ts";
import type { Access } from "./summary.ts";

/** Flags that both stores get beyond addresses and names; all else is at its default. */
export const commonFlags: readonly string[] = [
  // etcd 3.4 and Quorate have different defaults here, and a snapshot costs time.
  ...["--snapshot-count", "10000"],
  ...["--quota-backend-bytes", String(16 * 1024 ** 3)],
];

const startMillis = 120_000;
const certificateMillis = 86_400_000;

/** What the machine spent on a store between two moments. */
export interface Usage extends Memory {
  readonly cpuSeconds: number;
  /** The event loop's usage on the worst member; undefined for etcd. */
  readonly loop: LoopUsage | undefined;
  /**
   * Share of the time in which the thread of the worst member's event loop waited for a processor:
   * part of its stalls are the machine's. Undefined of etcd, which has many threads.
   */
  readonly waitShare: number | undefined;
}

/** How to start a {@link Peer}. */
export interface PeerOptions {
  readonly members: number;
  /**
   * How clients get access: with TLS there is a certificate for this peer, with users a token of
   * root.
   */
  readonly access: Access;
  /** Where CPU profiles of Quorate's members go; undefined for none. */
  readonly profileFolder: string | undefined;
}

/** A running store: the members of one cluster. */
export class Peer {
  readonly kind: StoreKind;
  readonly cluster: EtcdCluster;
  readonly access: Access;
  readonly #certificate: Buffer | undefined;
  /** What comes before `host:port` in endpoints. */
  #prefix: string;
  readonly #probeFolder: string;
  readonly #profileFolder: string | undefined;
  #profiles = 0;

  private constructor(
    kind: StoreKind,
    cluster: EtcdCluster,
    access: Access,
    certificate: Buffer | undefined,
    folders: { readonly probe: string; readonly profile: string | undefined },
  ) {
    this.kind = kind;
    this.cluster = cluster;
    this.access = access;
    this.#certificate = certificate;
    this.#prefix = access === "tls" ? "https://" : "";
    this.#probeFolder = folders.probe;
    this.#profileFolder = kind === "quorate" ? folders.profile : undefined;
  }

  /** Starts a cluster and waits until every member answers a linearizable read. */
  static async start(
    kind: StoreKind,
    { members, access, profileFolder }: PeerOptions,
  ): Promise<Peer> {
    const probe = await mkdtemp(join(tmpdir(), "quorate-probe-"));
    const command = kind === "quorate" ? { command: probedCommand(probe) } : {};
    const certFile = join(probe, "cert.pem");
    const keyFile = join(probe, "key.pem");
    const isTls = access === "tls";
    if (isTls) {
      await makeSelfSigned({
        certFile,
        keyFile,
        hosts: ["127.0.0.1"],
        validMillis: certificateMillis,
      });
    }
    const starting = startEtcdCluster(members, {
      clientScheme: isTls ? "https" : "http",
      flags: [...commonFlags, ...(isTls ? ["--cert-file", certFile, "--key-file", keyFile] : [])],
      ...command,
    });
    const cluster = await within(startMillis, `${kind} to start`, starting);
    const certificate = isTls ? await readFile(certFile) : undefined;
    const peer = new Peer(kind, cluster, access, certificate, { probe, profile: profileFolder });
    await peer.untilReady();
    await peer.setUpAccess();
    return peer;
  }

  /** Enables users on members without data, if the row is measured with them. */
  async setUpAccess(): Promise<void> {
    if (this.access !== "auth") return;
    this.#prefix = `${await enableUsers(this.cluster.endpoints[0] ?? "")}@`;
  }

  /**
   * `host:port` of every member, with `https://` or a token and `@` before it. The leader comes
   * first: one connection goes to the leader.
   */
  async endpoints(): Promise<readonly string[]> {
    const endpoints = this.#endpoints;
    if (endpoints.length === 1) return endpoints;
    const leads = await Promise.all(endpoints.map(isLeader));
    const leader = Math.max(0, leads.indexOf(true));
    return [...endpoints.slice(leader), ...endpoints.slice(0, leader)];
  }

  /** What clients of this project need. */
  get clientOptions(): ClientOptions {
    const { endpoints } = this.cluster;
    if (this.access === "auth") return { endpoints, auth: root };
    if (this.#certificate === undefined) return { endpoints };
    return { endpoints: this.#endpoints, tls: { ca: this.#certificate } };
  }

  /** Resolves when every member has answered a linearizable read. */
  async untilReady(): Promise<void> {
    await Promise.all(this.#endpoints.map(untilServing));
  }

  get #endpoints(): readonly string[] {
    return this.cluster.endpoints.map((each) => `${this.#prefix}${each}`);
  }

  /**
   * Measures what `work` costs the members.
   *
   * @param name - Of CPU profiles, where they are wanted.
   */
  async measure<T>(
    name: string,
    work: () => Promise<T>,
  ): Promise<{ readonly result: T; readonly usage: Usage }> {
    const { pids } = this;
    const profilePaths = this.#profilePaths(name);
    await forgetPeaks(pids);
    const isProbed = this.kind === "quorate";
    if (isProbed) await beginProbes(this.#probeFolder, pids, profilePaths);
    const waitsBefore = await mainThreadWaits(pids);
    const begin = performance.now();
    const before = await cpuSeconds(pids);
    const result = await work();
    const after = await cpuSeconds(pids);
    const seconds = (performance.now() - begin) / 1_000;
    const waits = await mainThreadWaits(pids);
    const waited = Math.max(...waits.map((wait, index) => wait - (waitsBefore[index] ?? 0)));
    const memory = await memoryOf(pids);
    const loop = isProbed ? await endProbes(this.#probeFolder, pids) : undefined;
    for (const path of profilePaths) await writeProfileSummary(path);
    const waitShare = isProbed ? waited / seconds : undefined;
    return { result, usage: { ...memory, cpuSeconds: after - before, loop, waitShare } };
  }

  /** What the members have used since their processes began. */
  async usageSinceStart(): Promise<Usage> {
    const { pids } = this;
    const [cpu, memory] = await Promise.all([cpuSeconds(pids), memoryOf(pids)]);
    return { ...memory, cpuSeconds: cpu, loop: undefined, waitShare: undefined };
  }

  /** Process ids of the members that run. */
  get pids(): readonly number[] {
    return this.cluster.members.flatMap(({ pid }) => pid ?? []);
  }

  /** What all members' data take on the disk. */
  diskBytes(): Promise<number> {
    return diskBytes(this.cluster.directory);
  }

  /** Ends the members and removes their data. */
  async close(): Promise<void> {
    await this.cluster.close();
    await rm(this.#probeFolder, { recursive: true, force: true });
  }

  #profilePaths(name: string): readonly string[] {
    const folder = this.#profileFolder;
    if (folder === undefined) return [];
    this.#profiles += 1;
    const begin = `${folder}/${name}-${this.#profiles}`;
    return this.cluster.members.map((member) =>
      this.cluster.members.length === 1
        ? `${begin}.cpuprofile`
        : `${begin}-${member.name}.cpuprofile`,
    );
  }
}

function probedCommand(probeFolder: string): readonly [string, ...string[]] {
  const program = new URL("../../node_modules/.bin/quorate", import.meta.url);
  return [process.execPath, ...probeArguments(probeFolder), fileURLToPath(program)];
}

const root = { user: "root", password: "root" };

/** Makes the user root and asks all clients to sign in. @returns A token of root. */
async function enableUsers(endpoint: string): Promise<string> {
  const { auth } = services;
  const named = { name: root.user, password: root.password };
  const connection = await GrpcConnection.connect(endpoint);
  const call = <Request, RequestInit, Response, ResponseInit>(
    method: Method<"unary", Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
  ): Promise<Response> =>
    callOnce(connection, method.path, method.encodeRequest(request)).then(method.decodeResponse);
  try {
    await call(auth.userAdd, named);
    await call(auth.userGrantRole, { user: root.user, role: "root" });
    await call(auth.authEnable, {});
    return (await call(auth.authenticate, named)).token;
  } finally {
    connection.close();
  }
}

async function isLeader(endpoint: string): Promise<boolean> {
  const connection = await GrpcConnection.connect(endpoint);
  try {
    const path = services.maintenance.status.path;
    const answer = await callOnce(connection, path, encodeStatusRequest({}));
    const { leader, header } = decodeStatusResponse(answer);
    return leader === header?.memberId;
  } finally {
    connection.close();
  }
}

/** Asks until a linearizable read is answered; a member that starts refuses or breaks the call. */
async function untilServing(endpoint: string): Promise<void> {
  const end = performance.now() + startMillis;
  for (;;) {
    try {
      const connection = await GrpcConnection.connect(endpoint);
      const request = encodeRangeRequest({ key: Buffer.from("ready?") });
      await callOnce(connection, services.kv.range.path, request).finally(() => connection.close());
      return;
    } catch (error) {
      if (performance.now() > end) throw error;
    }
  }
}
