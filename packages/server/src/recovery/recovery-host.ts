/** Gives a process' {@link Recovery} its disk, its connections to the peers, and its listeners. */
import { chmod } from "node:fs/promises";
import { basename, join, resolve } from "node:path";
import { PortServer } from "@quorate/grpc";
import { anyone, createRouter, type GuardOptions, type RouteTable } from "@quorate/http";
import { openNodeStorage, type Order, Recovery, recoverySocketName } from "@quorate/member";
import {
  type Logger,
  messageOf,
  NodeClock,
  NodeFileSystem,
  NodeRandom,
  NodeTimers,
  noopLogger,
} from "@quorate/platform";
import {
  completeRecovery,
  findNewestBackup,
  prepareRecovery,
  setAsideIfDamaged,
} from "@quorate/snapshot";
import type { JoinOptions } from "../config/join.ts";
import type { ServerOptions } from "../config/options.ts";
import { apiGuardsOf } from "../host-guard.ts";
import { openPorts } from "../listen-address.ts";
import { createAsk, createResponder } from "../peer/join-frames.ts";
import { JoinListener } from "../peer/join-listener.ts";
import { ownPeerUrlsOf } from "../peer/own-address.ts";
import { PeerSockets } from "../peer/peer-sockets.ts";
import { openCertificates } from "../tls/member-certificates.ts";
import { recoveryRoutes, rootCertificate } from "./recovery-routes.ts";
import { standbyRoutes } from "./standby-routes.ts";

// An import of this module would load all of `fetch` too.
const { createServer } = process.getBuiltinModule("node:http");

/**
 * The longest path of a unix socket on macOS; Linux allows four bytes more. Node cuts a longer one
 * short.
 */
const socketPathMax = 103;

/** Lives as long as a process with `--join`. */
export class RecoveryHost {
  readonly recovery: Recovery;
  /** The routes for the client ports. */
  readonly routes: RouteTable;
  readonly #options: ServerOptions["member"];
  readonly #token: string | undefined;
  readonly #logger: Logger;
  readonly #directories: { dataDirectory: string; walDirectory: string | undefined };
  readonly #uploadPath: string;
  readonly #peerSockets: PeerSockets;
  readonly #runtime = {
    clock: new NodeClock(),
    timers: new NodeTimers(),
    random: new NodeRandom(),
    fileSystem: new NodeFileSystem(),
  };
  #socket: PortServer | undefined;

  /** @throws CertificateError */
  constructor({ member, cluster }: ServerOptions, { urls, token }: JoinOptions, logger: Logger) {
    const { name, dataDirectory, walDirectory, backups, peerTls } = member;
    const { fileSystem: files, timers, random } = this.#runtime;
    this.#options = member;
    this.#token = token;
    this.#logger = logger;
    this.#directories = { dataDirectory, walDirectory: walDirectory && resolve(walDirectory) };
    this.#uploadPath = join(dataDirectory, "uploaded.db");
    // The member has the same certificates, and logs their changes.
    const certificates = peerTls && openCertificates(peerTls, noopLogger);
    this.#peerSockets = new PeerSockets(certificates, peerTls?.isAddressChecked);
    const peerUrls = ownPeerUrlsOf(member);
    const processId = `${peerUrls[0]}/${random.nextBigUint64().toString(36).slice(-6)}`;
    const surveyMillis = Math.max(2_000, 2 * cluster.electionTimeoutMillis);
    this.recovery = new Recovery(
      { ...this.#directories, name, processId, peerUrls, joinUrls: urls, surveyMillis },
      {
        ...this.#runtime,
        files,
        logger,
        ask: createAsk(token, this.#peerSockets, timers),
        findBackup: async () => backups && findNewestBackup(files, backups.directory, name),
        carryOut: (order) => this.#carryOut(order),
      },
    );
    const access = rootCertificate(member.access?.hasCertificateUsers === true);
    this.routes = recoveryRoutes(this.recovery, this.#uploadPath, access);
  }

  /**
   * Listens on the socket in the data directory, which only the member's user and root can open.
   * Call it once.
   */
  async open(): Promise<void> {
    const { dataDirectory } = this.#options;
    const path = join(dataDirectory, recoverySocketName);
    await this.#runtime.fileSystem.makeDirectory(dataDirectory);
    const routes = recoveryRoutes(this.recovery, this.#uploadPath, anyone);
    const http = this.#createServer([routes], { allowedHosts: ["*"], corsOrigins: [] });
    try {
      if (Buffer.byteLength(path) > socketPathMax) throw new Error("the path is too long");
      this.#socket = new PortServer({ address: { kind: "unix", path } }, { http });
      await this.#socket.listen();
      await chmod(path, 0o600);
    } catch (error) {
      this.#logger.warn("quoratectl recover will need root's certificate, or another member", {
        error: `Cannot listen on "${path}": ${messageOf(error)}`,
      });
    }
  }

  /**
   * Puts the data of a recovery in place, if there are any. Call it before each start of a member.
   */
  completeRecovery(): Promise<void> {
    return completeRecovery(this.#directories, this.#runtime);
  }

  /**
   * Listens on the peer URLs in place of a member, so that a recovery learns of this process and
   * its data.
   */
  listenToPeers(): Promise<Disposable> {
    return JoinListener.open(this.#options.listenPeerUrls, {
      ...this.#runtime,
      logger: this.#logger,
      peerSockets: this.#peerSockets,
      respondToJoin: createResponder(this.#token, (request) =>
        this.recovery.respond(request, undefined),
      ),
      onDialled: () => undefined,
    });
  }

  /** Listens on the client and metrics URLs in place of a member. */
  async listen(): Promise<AsyncDisposable> {
    const { listenClientUrls, listenClientHttpUrls = [], clientTls } = this.#options;
    const guards = apiGuardsOf(this.#options);
    const { recovery } = this;
    const certificates = clientTls && openCertificates(clientTls, noopLogger);
    const ports: PortServer[] = [];
    const close = async (): Promise<void> => {
      certificates?.close();
      await Promise.all(ports.map((port) => port.close()));
    };
    const listen = async (
      urls: readonly string[],
      tables: readonly RouteTable[],
      guard: GuardOptions,
    ): Promise<void> => {
      const http = this.#createServer([...tables, standbyRoutes(recovery)], guard);
      // gRPC clients treat a closed connection as a member that is down, and try the next one.
      const rpc = { accept: (socket: { destroy(): void }) => socket.destroy() };
      await openPorts(urls, { certificates }, { http, rpc }, ports);
    };
    try {
      await listen([...listenClientUrls, ...listenClientHttpUrls], [this.routes], guards.clients);
      await listen(this.#options.listenMetricsUrls, [], guards.metrics);
    } catch (error) {
      await close();
      throw error;
    }
    return { [Symbol.asyncDispose]: close };
  }

  /** Removes the socket. */
  async close(): Promise<void> {
    this.#peerSockets.close();
    await this.#socket?.close();
  }

  #createServer(
    tables: readonly RouteTable[],
    guard: Parameters<typeof createRouter>[1]["guard"],
  ): ReturnType<typeof createServer> {
    const router = createRouter(tables, { guard, logger: this.#logger });
    // The upload of a backup may take long.
    return createServer({ headersTimeout: 10_000, requestTimeout: 0 }, router);
  }

  async #carryOut(order: Order): Promise<void> {
    const { backups } = this.#options;
    const { fileSystem } = this.#runtime;
    const directory = order.file === "" ? undefined : backups?.directory;
    const path = directory === undefined ? this.#uploadPath : join(directory, basename(order.file));
    const runtime = { ...this.#runtime, logger: noopLogger };
    try {
      await prepareRecovery(
        order,
        path,
        { ...this.#directories, peerUrls: ownPeerUrlsOf(this.#options) },
        {
          ...runtime,
          // After a failure the next write or flush is rejected, which reports it.
          openStorage: (dataDirectory, bootstrap) =>
            openNodeStorage(
              { dataDirectory, walDirectory: undefined },
              bootstrap,
              runtime,
              () => undefined,
            ),
        },
      );
    } catch (error) {
      if (directory !== undefined) await setAsideIfDamaged(fileSystem, path, error);
      throw error;
    } finally {
      await fileSystem.remove(this.#uploadPath);
    }
  }
}
