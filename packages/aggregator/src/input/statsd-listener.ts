import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6, type Server, type Socket } from "node:net";
import { type Logger, noopLogger, type Timers } from "@quorate/platform";
import { LineBatches, type LineBatchesDependencies } from "./line-batches.ts";
import { StatsdMappingFile } from "./statsd-mapping-file.ts";

export interface StatsdListenerOptions {
  /** The address to listen on, such as `127.0.0.1`; `::` is every interface. */
  readonly host: string;
  /** The port for both UDP and TCP, usually 8125; 0 picks a free port for each. */
  readonly port: number;
  /**
   * The path of a mapping file of statsd_exporter. @default names and units stay as they are sent
   */
  readonly mappingFile?: string | undefined;
}

export interface StatsdListenerDependencies extends LineBatchesDependencies {
  readonly timers: Timers;
  /** The logger for changes and errors of the mapping file. @default nothing is logged */
  readonly logger?: Logger;
}

/**
 * The UDP receive buffer; the kernel drops datagrams when it is full. `net.core.rmem_max` may cap
 * it.
 */
const receiveBufferBytes = 8 * 1024 * 1024;
/** The longest line accepted over TCP. */
const lineBytesMax = 64 * 1024;
const connectionsMax = 4_096;

/** Receives StatsD lines over UDP and TCP, and hands them to the aggregator in batches. */
export class StatsdListener {
  readonly #options: StatsdListenerOptions;
  readonly #batches: LineBatches;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;
  readonly #connections = new Set<Socket>();
  readonly #timers: Timers;
  readonly #mappingFile: StatsdMappingFile | undefined;
  readonly #closing = new AbortController();
  #following: Promise<void> | undefined;
  #longLines = 0;

  constructor(options: StatsdListenerOptions, dependencies: StatsdListenerDependencies) {
    const { clock, timers, ingest, logger = noopLogger } = dependencies;
    this.#options = options;
    this.#timers = timers;
    if (options.mappingFile !== undefined)
      this.#mappingFile = new StatsdMappingFile(options.mappingFile, logger);
    this.#batches = new LineBatches({
      clock,
      timers,
      ingest: (input) => ingest({ ...input, statsd: this.#mappingFile?.mappings }),
    });
    const type = isIPv6(options.host) ? "udp6" : "udp4";
    this.#udp = createSocket({ type, recvBufferSize: receiveBufferBytes });
    this.#udp.on("message", (lines) => this.#batches.add(lines));
    this.#tcp = createServer((socket) => {
      this.#connections.add(socket);
      this.#receive(socket)
        .catch(() => socket.destroy())
        .finally(() => this.#connections.delete(socket));
    });
    this.#tcp.maxConnections = connectionsMax;
  }

  /**
   * The number of lines dropped because they came too fast, were too long for TCP, or failed to
   * ingest.
   */
  get droppedLines(): number {
    return this.#batches.droppedLines + this.#longLines;
  }

  /**
   * Starts listening.
   * @throws Error if a port is in use, for example, or the mapping file is invalid.
   */
  async start(): Promise<{ readonly udpPort: number; readonly tcpPort: number }> {
    const { host, port } = this.#options;
    await this.#mappingFile?.load();
    this.#udp.bind({ address: host, port });
    await once(this.#udp, "listening");
    // An error of a single datagram must not end the process.
    this.#udp.on("error", () => {});
    this.#tcp.listen({ host, port });
    await once(this.#tcp, "listening");
    this.#following = this.#mappingFile?.follow(this.#timers, this.#closing.signal);
    const address = this.#tcp.address();
    const tcpPort = typeof address === "object" && address !== null ? address.port : port;
    return { udpPort: this.#udp.address().port, tcpPort };
  }

  /** Stops listening, and waits until all received lines have been ingested. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#udp.close();
    this.#tcp.close();
    for (const socket of this.#connections) socket.destroy();
    await this.#batches.close();
    await this.#following;
  }

  /** Reads the lines of a TCP connection, with back pressure when ingestion falls behind. */
  async #receive(socket: Socket): Promise<void> {
    let rest: Buffer = Buffer.alloc(0);
    let isFirstLine = true;
    let isInLongLine = false;
    for await (const chunk of socket) {
      let bytes = Buffer.concat([rest, chunk]);
      if (isInLongLine) {
        const next = bytes.indexOf("\n");
        if (next < 0) continue;
        bytes = bytes.subarray(next);
        isInLongLine = false;
      }
      const end = bytes.lastIndexOf("\n");
      // Reject HTTP, or any web page could make a browser post lines to this port.
      if (isFirstLine && /^(POST|GET) \//.test(bytes.toString("latin1", 0, 6))) {
        throw new Error("The client speaks HTTP");
      }
      isFirstLine &&= end < 0;
      rest = bytes.subarray(end + 1);
      await this.#batches.room();
      if (end > 0) this.#batches.add(bytes.subarray(0, end));
      if (rest.length > lineBytesMax) {
        this.#longLines += 1;
        isInLongLine = true;
        rest = Buffer.alloc(0);
      }
    }
    if (rest.length > 0) this.#batches.add(rest);
  }
}
