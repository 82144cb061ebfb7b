/**
 * The web console of a member. It is `quoratectl console`, in a process of its own that runs only
 * while somebody looks, so that its work and its faults stay away from the member.
 *
 * ```text
 * browser ─► client port, /console/ ─► socket "console" ─► quoratectl ─► socket "store" ─► the member's RPCs
 * ```
 *
 * The member serves the page's few files itself, so that the browser loads them while that process
 * starts.
 *
 * The sockets are in a folder that only this user can enter. Calls through them carry the token of
 * the browser's user and no certificate, so the console can do nothing that its user could not.
 */
import { mkdtemp, rm } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { getCompileCacheDir } from "node:module";
import { builtFile, type Logger, messageOf, type Timer, type Timers } from "@quorate/platform";
import { setPriority, tmpdir } from "node:os";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { PortServer, type RpcCall, type RpcServer } from "@quorate/grpc";
import {
  admitRequest,
  createRouter,
  exchange,
  type GuardOptions,
  respondWithText,
  type Router,
  siteRoutes,
} from "@quorate/http";
import type { TlsSettings } from "./tls/tls-settings.ts";

/** What a {@link ConsoleProcess} works with. */
export interface ConsoleDependencies {
  readonly rpc: Pick<RpcServer, "accept">;
  /** Stricter than the guard of etcd's APIs, which accepts any host name by default. */
  readonly guard: GuardOptions;
  /** The TLS settings for reading the metrics of the other members. */
  readonly tls: TlsSettings | undefined;
  readonly dataDirectory: string;
  readonly timers: Timers;
  readonly logger: Logger;
}

interface Running {
  readonly socketPath: string;
  stop(): Promise<void>;
}

const idleMillis = 600_000;
const startMillis = 30_000;
const silenceMillis = 120_000;
/**
 * The console gets 40 % of the member's share of a busy core. With much less, its calls time out.
 */
const niceness = 4;
const heapMebibytes = 1_024;

/** The member names the browser's address in it, and the console repeats that in its calls. */
const browserHeader = "quorate-browser";
/** Stands for the address of the console's connections. No other connection can have it. */
const consoleAddress = { remoteAddress: { value: "console" }, remotePort: { value: 0 } };

/** The address of the browser for which the console makes a call; undefined for other calls. */
export function browserOf(call: RpcCall): string | undefined {
  return call.peer === "console:0" ? (call.header(browserHeader) ?? "unknown") : undefined;
}

/** Serves `/console/`, and starts and stops the process behind it. */
export class ConsoleProcess {
  readonly #dependencies: ConsoleDependencies;
  #running: Promise<Running> | undefined;
  #site: Promise<Router | undefined> | undefined;
  #idle: Timer | undefined;
  #isClosed = false;

  constructor(dependencies: ConsoleDependencies) {
    this.#dependencies = dependencies;
  }

  /** Passes on a request that the member's guard has admitted. */
  handle(request: IncomingMessage, response: ServerResponse): void {
    const fail = (error: unknown): void => {
      if (response.headersSent) response.destroy();
      else respondWithText(response, 503, `Cannot serve the console: ${messageOf(error)}\n`);
    };
    if (!admitRequest(this.#dependencies.guard, request, response)) return;
    if (this.#isClosed) return fail("the member stops");
    this.#idle?.cancel();
    this.#idle = this.#dependencies.timers.setTimer(idleMillis, () => void this.#stop());
    const running = (this.#running ??= this.#start());
    const passOn = (): void =>
      void running.then(({ socketPath }) => pass(request, response, socketPath, fail)).catch(fail);
    (this.#site ??= readSite().catch(() => undefined))
      .then((site) => (site === undefined ? passOn() : site(request, response, passOn)))
      .catch(fail);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#idle?.cancel();
    await this.#stop();
  }

  async #stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    await (await running?.catch(() => undefined))?.stop();
  }

  #start(): Promise<Running> {
    const forget = (): void => {
      if (this.#running === running) void this.#stop();
    };
    const running = start(this.#dependencies, forget);
    running.catch(forget);
    return running;
  }
}

function pass(
  request: IncomingMessage,
  response: ServerResponse,
  socketPath: string,
  fail: (error: unknown) => void,
): void {
  const { method, url: path } = request;
  const { origin: _checked, ...sent } = request.headers;
  const { remoteAddress = "", remotePort } = request.socket;
  const host = remoteAddress.includes(":") ? `[${remoteAddress}]` : remoteAddress;
  const headers = { ...sent, [browserHeader]: host === "" ? "unknown" : `${host}:${remotePort}` };
  const body = (passed: Writable): void => {
    response.on("close", () => passed.destroy());
    request.pipe(passed);
  };
  // The limit is on silence, since the download of a backup may take much longer.
  exchange({
    url: new URL("http://localhost"),
    socketPath,
    method,
    path,
    headers,
    body,
    silenceMillis,
  })
    .then(({ status, headers: { connection: _own, ...others }, body: result }) =>
      result.on("error", fail).pipe(response.writeHead(status, others)),
    )
    .catch(fail);
}

/**
 * @throws Error if the page is not installed beside the member. Then the process has to say why.
 */
async function readSite(): Promise<Router> {
  const routes = await siteRoutes(builtFile("console"));
  const guard = { allowedHosts: ["*"], corsOrigins: [] };
  return createRouter([{ root: "/console", routes }], { guard });
}

async function start(dependencies: ConsoleDependencies, onExit: () => void): Promise<Running> {
  const { rpc, tls, dataDirectory, timers, logger } = dependencies;
  const program = builtFile("bin/quoratectl.js");
  const { spawn } = await import("node:child_process");
  // A container may have nothing else that can be written.
  const folder = await mkdtemp(join(tmpdir(), "quorate-")).catch(() =>
    mkdtemp(join(dataDirectory, "console-")),
  );
  const path = join(folder, "store");
  const socketPath = join(folder, "console");
  const accept: RpcServer["accept"] = (socket) =>
    rpc.accept(Object.defineProperties(socket, consoleAddress));
  const port = new PortServer({ address: { kind: "unix", path } }, { rpc: { accept } });
  const flags = { endpoints: `unix:${path}`, "member-socket": socketPath, ...tlsFlagsOf(tls) };
  const words = Object.entries(flags).flatMap(([name, value]) =>
    value ? `--${name}=${value}` : [],
  );
  const env = {
    TMPDIR: folder,
    NODE_COMPILE_CACHE: getCompileCacheDir(),
    // Without --trusted-ca-file, the member's own file may have the CA, or be signed by itself.
    NODE_EXTRA_CA_CERTS: tls?.certFile,
  };
  // No variable may name a user for it. It ends when its input does, also if the member is killed.
  const child = spawn(
    process.execPath,
    [`--max-old-space-size=${heapMebibytes}`, program, "console", ...words],
    { env },
  );
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await port.close();
    await rm(folder, { recursive: true, force: true });
  };
  child.stderr.on("data", (text) => logger.warn("the console says", { text: String(text).trim() }));
  let limit: Timer | undefined;
  const isReady = new Promise<void>((resolve, reject) => {
    limit = timers.setTimer(startMillis, () => reject(new Error("it did not start in time")));
    child.on("error", reject).on("exit", () => reject(new Error("it has ended; see the log")));
    child.stdout.on("data", () => resolve());
  });
  try {
    await Promise.all([port.listen(), isReady]);
  } catch (error) {
    await stop();
    throw error;
  } finally {
    limit?.cancel();
  }
  child.on("exit", onExit);
  try {
    if (child.pid !== undefined) setPriority(child.pid, niceness);
  } catch {
    // The member's own priority is lower still, or it may not change any.
  }
  return { socketPath, stop };
}

function tlsFlagsOf(tls: TlsSettings | undefined): Record<string, string | undefined> {
  const own = tls?.isCertificateRequired === true ? tls : undefined;
  return { cacert: tls?.trustedCaFile, cert: own?.clientCertFile, key: own?.clientKeyFile };
}
