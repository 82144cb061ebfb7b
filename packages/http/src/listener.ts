import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Logger } from "@quorate/platform";

/** The HTTP port of a program. */
export class HttpListener {
  readonly #server: Server;
  readonly #logger: Logger | undefined;

  constructor(handler: RequestListener, logger?: Logger) {
    this.#server = createServer(handler);
    this.#logger = logger;
  }

  /**
   * Starts to listen.
   *
   * @param host - Empty for all interfaces. An IPv6 address may be in brackets.
   * @param port - 0 takes a free one.
   * @throws The system's error, such as EADDRINUSE.
   */
  async listen(host: string, port: number): Promise<AddressInfo> {
    const server = this.#server;
    server.listen({ port, ...(host !== "" && { host: host.replace(/^\[|\]$/g, "") }) });
    await once(server, "listening");
    // For example, no file descriptor is left for another connection. Existing ones are unaffected.
    server.on("error", (error) => {
      this.#logger?.warn("cannot accept a connection", { error: error.message });
    });
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("Not listening on a port");
    return address;
  }

  /** Stops listening and ends all connections. Idempotent. */
  async close(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
      this.#server.closeAllConnections();
    });
  }
}
