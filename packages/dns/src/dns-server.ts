import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6, type Server } from "node:net";
import type { Logger } from "@quorate/platform";
import type { Catalog } from "@quorate/registry";
import { Recursors } from "./recursors.ts";
import { createResponder, type DnsOptions, type Responder } from "./responder.ts";
import { TcpConnections } from "./tcp-connections.ts";
import { traceResponder } from "./traced-responder.ts";

/** With port 0, the port that TCP gets can be taken for UDP. */
const bindAttempts = 20;
/** Beyond this many unsent responses, queries are dropped; their clients ask again. */
const sendQueueMax = 1_024;
/**
 * The UDP receive buffer, which holds bursts while the process is busy. The kernel may grant less.
 */
const receiveBufferBytes = 2 ** 20;

/**
 * An authoritative DNS server for a catalog, on UDP and TCP.
 *
 * @example
 * ```ts
 * import { DnsServer } from "@quorate/dns";
 * import { Catalog } from "@quorate/registry";
 *
 * using catalog = new Catalog(client);
 * await catalog.start();
 * const server = new DnsServer(catalog, { node: "host-1" });
 * console.log(await server.listen("127.0.0.1", 0));
 * await server.close();
 * ```
 */
export class DnsServer {
  readonly #respond: Responder;
  readonly #recursors: Recursors | undefined;
  readonly #connections: TcpConnections;
  readonly #logger: Logger | undefined;
  readonly #listeners: (Server | Socket)[] = [];
  /** Settles when all calls of `listen` and `close` so far have. */
  #settled: Promise<unknown> = Promise.resolve();

  /** @throws RangeError for a zone, datacenter, TTL or recursor that DNS cannot express. */
  constructor(catalog: Catalog, options: DnsOptions) {
    const { recursors: addresses = [], maxForwardedQueries: pendingMax = 512 } = options;
    const { runtime } = catalog.client;
    if (addresses.length > 0) this.#recursors = new Recursors({ addresses, pendingMax }, runtime);
    const respond = createResponder(catalog, options, this.#recursors);
    this.#respond = runtime.tracer ? traceResponder(respond, runtime.tracer) : respond;
    this.#connections = new TcpConnections(this.#respond, runtime.timers, options.maxConnections);
    this.#logger = options.logger;
  }

  /**
   * Listens on one port for both UDP and TCP.
   *
   * @param port - 0 chooses one that is free for both.
   * @throws Errors of the system, such as `EADDRINUSE`; neither socket is open then.
   */
  listen(host: string, port: number): Promise<{ address: string; port: number }> {
    return this.#inTurn(async () => {
      for (let attempt = 1; ; attempt++) {
        try {
          return await this.#bind(host, port);
        } catch (error) {
          const isTaken = error instanceof Error && "code" in error && error.code === "EADDRINUSE";
          if (!isTaken || port !== 0 || attempt === bindAttempts) throw error;
        }
      }
    });
  }

  /** Stops listening and ends all connections. Idempotent. */
  close(): Promise<void> {
    return this.#inTurn(() => {
      this.#connections.close();
      this.#recursors?.cancel();
      return closeAll(this.#listeners.splice(0));
    });
  }

  #inTurn<Value>(action: () => Promise<Value>): Promise<Value> {
    const result = this.#settled.then(action);
    this.#settled = Promise.allSettled([result]);
    return result;
  }

  async #bind(host: string, port: number): Promise<{ address: string; port: number }> {
    const tcp = createServer({ allowHalfOpen: true, noDelay: true });
    await once(tcp.listen(port, host), "listening");
    const bound = tcp.address();
    if (bound === null || typeof bound === "string") throw new Error("TCP has no port");
    const family = isIPv6(bound.address) ? 6 : 4;
    const udp = createSocket({
      type: `udp${family}`,
      // All addresses are literal, and Node's own look-up would defer each response.
      lookup: (address, _options, callback) => callback(null, address, family),
    });
    udp.on("message", (packet, peer) => this.#answer(udp, packet, peer));
    try {
      // With that look-up, `bind` emits its result before it returns.
      const listening = once(udp, "listening");
      udp.bind(bound.port, bound.address);
      await listening;
      enlargeReceiveBuffer(udp);
    } catch (error) {
      await closeAll([tcp, udp]);
      throw error;
    }
    tcp.on("connection", (socket) => this.#connections.accept(socket));
    for (const listener of [tcp, udp]) {
      listener.on("error", (error) =>
        this.#logger?.warn("a DNS socket failed", { error: String(error) }),
      );
      this.#listeners.push(listener);
    }
    return { address: bound.address, port: bound.port };
  }

  #answer(udp: Socket, packet: Buffer, { address, port }: RemoteInfo): void {
    // Port 0 is a legal source, and `send` throws for it.
    if (port === 0 || udp.getSendQueueCount() >= sendQueueMax) return;
    const response = this.#respond(packet, "udp", (later) => {
      void later.then((bytes) => this.#listeners.includes(udp) && udp.send(bytes, port, address));
    });
    if (response !== undefined) udp.send(response, port, address);
  }
}

function enlargeReceiveBuffer(udp: Socket): void {
  try {
    udp.setRecvBufferSize(receiveBufferBytes);
  } catch {
    // Linux lowers the size to its limit; other systems refuse it and keep their default.
  }
}

async function closeAll(listeners: readonly (Server | Socket)[]): Promise<void> {
  await Promise.all(
    listeners.map((each) => new Promise<void>((resolve) => void each.close(() => resolve()))),
  );
}
