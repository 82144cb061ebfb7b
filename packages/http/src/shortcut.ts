/**
 * Responds to the simplest requests without `node:http`, whose streams cost more than a heartbeat.
 *
 * `node:http` keeps the connection, with its limits and timeouts. This only stands between the
 * socket and its parser, and holds back a request if all of these are true:
 *
 * - The chunk is exactly one request, without a body, in the strict form of `parseFields`.
 * - `node:http` has responded to at least one request of the connection, and to all that it was
 *   given.
 * - The shortcut has a response at once.
 *
 * To know where requests begin, it follows the lengths of those it passes on. At the first chunk
 * that it does not fully understand, it leaves the connection for good.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { PreparedResponse } from "./prepared-response.ts";

// An import of this module would load all of `fetch` too, in Node 22 and later.
const { maxHeaderSize } = process.getBuiltinModule("node:http");

/** A request without a body, an `Origin` or TLS. */
export interface SimpleRequest {
  readonly method: string;
  readonly url: string;
  readonly host: string;
}

/** The response to a request; undefined, and no effect, if it must take the usual way. */
export type Shortcut = (request: SimpleRequest) => PreparedResponse | undefined;

interface Fields {
  /** The header lines as they came. Most requests repeat those of the one before. */
  readonly text: string;
  readonly host: string;
  readonly bodyBytes: number;
  readonly hasOrigin: boolean;
}

const headMaxBytes = Math.min(maxHeaderSize, 4_096);
const requestLine = /^(GET|PUT|POST|DELETE) (\/[\w.~!$&'()*+,;=:@/?%-]*) HTTP\/1\.1(?=\r\n)/;
const fieldLine = /^([\w-]+): ([!-~](?:[ -~]*[!-~])?)?$/;
/** Headers that change where a request ends, or what becomes of the connection. */
const unusualNames = ["transfer-encoding", "upgrade", "expect", "proxy-connection"];

/**
 * Lets a shortcut respond to simple requests before `node:http` parses them. Call it before the
 * server listens.
 */
export function addShortcut(server: Server, shortcut: Shortcut): void {
  const connections = new WeakMap<Socket, Connection>();
  const keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${server.keepAliveTimeout / 1_000}`;
  let last = { second: 0, headers: "" };
  const commonHeaders = (): string => {
    const second = Math.floor(Date.now() / 1_000);
    if (second !== last.second)
      last = { second, headers: `Date: ${new Date(second * 1_000).toUTCString()}\r\n${keepAlive}` };
    return last.headers;
  };
  const respond = (request: SimpleRequest) => shortcut(request)?.toBytes(commonHeaders());
  server.on("connection", (socket: Socket) => {
    const [parse, ...others] = socket.listeners("data").filter(isReader);
    if (parse === undefined || others.length > 0) return;
    const connection = new Connection(socket, respond);
    connections.set(socket, connection);
    const read = (chunk: Buffer<ArrayBuffer>): void => {
      const outcome = connection.read(chunk);
      if (outcome === "unusual") socket.on("data", parse).off("data", read);
      if (outcome !== "served") parse(chunk);
    };
    socket.on("data", read).off("data", parse);
  });
  server.on("request", ({ socket }, response) => {
    response.on("close", () => connections.get(socket)?.handleResponse());
  });
}

class Connection {
  readonly #socket: Socket;
  readonly #respond: (request: SimpleRequest) => Uint8Array | undefined;
  /** The headers of the last request. */
  #fields: Fields | undefined;
  /** How many bytes of the last request's body have yet to come. */
  #missingBytes = 0;
  /** Requests that `node:http` has yet to respond to. */
  #pendingCount = 0;
  /** With its first response, `node:http` starts the timeout for idle connections. */
  #hasResponded = false;

  constructor(socket: Socket, respond: (request: SimpleRequest) => Uint8Array | undefined) {
    this.#socket = socket;
    this.#respond = respond;
  }

  // Hot: test/bench/discovery.
  read(chunk: Buffer): "served" | "passed" | "unusual" {
    if (this.#missingBytes > 0) return this.#pass(chunk.length);
    const text = chunk.toString("latin1", 0, headMaxBytes);
    const [line, method = "", url = ""] = requestLine.exec(text) ?? [];
    const end = text.indexOf("\r\n\r\n");
    if (line === undefined || end === -1) return "unusual";
    const lines = text.slice(line.length + 2, end);
    const fields = lines === this.#fields?.text ? this.#fields : parseFields(lines);
    if (fields === undefined) return "unusual";
    this.#fields = fields;
    const isSimple = chunk.length === end + 4 && fields.bodyBytes === 0 && !fields.hasOrigin;
    const response =
      isSimple && this.#isIdle() ? this.#respond({ method, url, host: fields.host }) : undefined;
    if (response !== undefined) {
      this.#socket.write(response);
      return "served";
    }
    this.#pendingCount += 1;
    this.#missingBytes = end + 4 + fields.bodyBytes;
    return this.#pass(chunk.length);
  }

  handleResponse(): void {
    this.#pendingCount -= 1;
    this.#hasResponded = true;
  }

  #pass(sizeBytes: number): "passed" | "unusual" {
    this.#missingBytes -= sizeBytes;
    return this.#missingBytes < 0 ? "unusual" : "passed";
  }

  /** A client that does not read its responses is left to `node:http`, which stops reading it. */
  #isIdle(): boolean {
    const { writable, writableLength } = this.#socket;
    return this.#hasResponded && this.#pendingCount === 0 && writable && writableLength === 0;
  }
}

/**
 * Parses header lines; undefined unless each name comes once, with a value in ASCII, and the
 * connection stays open.
 */
function parseFields(text: string): Fields | undefined {
  const values = new Map<string, string>();
  for (const line of text.split("\r\n")) {
    const [, name, value = ""] = fieldLine.exec(line) ?? [];
    if (name === undefined || values.has(name.toLowerCase())) return undefined;
    values.set(name.toLowerCase(), value);
  }
  const [host, length = "0"] = [values.get("host"), values.get("content-length")];
  const isKept = (values.get("connection")?.toLowerCase() ?? "keep-alive") === "keep-alive";
  if (host === undefined || !isKept || !/^\d{1,9}$/.test(length)) return undefined;
  if (unusualNames.some((name) => values.has(name))) return undefined;
  return { text, host, bodyBytes: Number(length), hasOrigin: values.has("origin") };
}

function isReader(listener: unknown): listener is (chunk: Buffer) => void {
  return typeof listener === "function";
}
