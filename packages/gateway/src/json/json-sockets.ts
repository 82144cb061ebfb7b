/**
 * The JSON gateway over WebSockets, for web pages and other clients that need both directions at
 * once. Each message of a client is a request, and each response is a message:
 *
 * ```text
 * ws://127.0.0.1:2379/v3/watch
 * ──► {"create_request":{"key":"Zm9v"}}
 * ◄── {"result":{"header":{…},"created":true}}
 * ◄── {"result":{"header":{…},"events":[…]}}
 * ```
 */
import type { IncomingMessage, Server } from "node:http";
import { toWireError } from "@quorate/api";
import { admitRequest, type GuardOptions, toSendable } from "@quorate/http";
import type { WebSocket, WebSocketServer } from "ws";
import { HttpCaller } from "./http-caller.ts";
import {
  findMethod,
  JsonCall,
  jsonPrefixes,
  maxJsonLength,
  respondWithError,
  type JsonConnection,
  type JsonGatewayOptions,
} from "./json-call.ts";

// An import of this module would load all of `fetch` too.
const { ServerResponse } = process.getBuiltinModule("node:http");

/** Settings of {@link JsonSockets}. */
export interface JsonSocketsOptions extends JsonGatewayOptions, GuardOptions {}

/** Serves the WebSockets that clients of an HTTP server open below `/v3/`. */
export class JsonSockets {
  readonly #options: JsonSocketsOptions;
  /** Exists since the first WebSocket. */
  #sockets: WebSocketServer | undefined;

  constructor(server: Server, options: JsonSocketsOptions) {
    this.#options = options;
    // Other requests with the header `Upgrade`, such as for HTTP/2, are served as if without it.
    Object.assign(server, { shouldUpgradeCallback: isWebSocket });
    server.on("upgrade", (request, _socket, head) => {
      this.#upgrade(request, head).catch((error: unknown) => {
        const path = request.url?.replace(/\?.*$/, "");
        options.logger?.error("request failed", { path, error: String(error) });
        request.socket.destroy();
      });
    });
  }

  /** Tells all clients that the server goes away. */
  close(): void {
    for (const socket of this.#sockets?.clients ?? []) socket.close(1001, "The member stops");
  }

  async #upgrade(request: IncomingMessage, head: Buffer): Promise<void> {
    const { socket } = request;
    socket.on("error", () => undefined); // The close that follows is what counts.
    if (!this.#admit(request)) return;
    // Few members need it, and it would make up much of their start.
    const { WebSocketServer } = await import("ws");
    this.#sockets ??= new WebSocketServer({
      noServer: true,
      maxPayload: maxJsonLength(this.#options),
    });
    this.#sockets.handleUpgrade(request, socket, head, (webSocket) => {
      this.#serve(webSocket, request);
    });
  }

  /** Responds to requests that are refused, in the same way as without WebSockets. */
  #admit(request: IncomingMessage): boolean {
    const { socket } = request;
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket);
    response.once("finish", () => socket.destroySoon());
    const isAdmitted = admitRequest(this.#options, request, response);
    if (isAdmitted) response.detachSocket(socket);
    return isAdmitted;
  }

  #serve(webSocket: WebSocket, request: IncomingMessage): void {
    const { socket, url } = request;
    webSocket.on("error", () => undefined); // The client is told the reason as the socket closes.
    const connection = new SocketConnection(webSocket, request);
    const method = findMethod(url);
    if (method === undefined) {
      respondWithError(connection, toWireError("path-not-found"));
      return;
    }
    const caller = new HttpCaller(request, socket, (error) => call.end(error));
    caller.token = tokenOf(request);
    const call = new JsonCall(this.#options, method, caller, connection);
    webSocket.on("message", (data) => call.push(data.toString()));
    webSocket.on("close", () => {
      if (!call.isEnded) caller.cancel();
    });
    socket.on("drain", () => call.drain());
  }
}

function isWebSocket({ headers, url = "" }: IncomingMessage): boolean {
  return (
    headers.upgrade?.toLowerCase() === "websocket" &&
    jsonPrefixes.some((prefix) => url.startsWith(prefix))
  );
}

/** One message for each request and response. */
class SocketConnection implements JsonConnection {
  readonly #webSocket: WebSocket;
  readonly #request: IncomingMessage;

  constructor(webSocket: WebSocket, request: IncomingMessage) {
    this.#webSocket = webSocket;
    this.#request = request;
  }

  respond(json: string): void {
    this.write(json);
    this.end();
  }

  write(json: string): boolean {
    this.#webSocket.send(toSendable(json), { binary: false });
    return !this.#request.socket.writableNeedDrain;
  }

  end(): void {
    this.#webSocket.close(1000);
    this.resume(); // Otherwise the answer of the client, which ends the connection, is not read.
  }

  pause(): void {
    this.#webSocket.pause();
  }

  resume(): void {
    this.#webSocket.resume();
  }
}

/**
 * Pages cannot set headers for a WebSocket. They name the token as a second protocol after
 * `Bearer`, or have it in a cookie.
 */
function tokenOf({ headers }: IncomingMessage): string | undefined {
  const [, protocol] = /^Bearer, *(.+)$/.exec(headers["sec-websocket-protocol"] ?? "") ?? [];
  const [, cookie] = /(?:^|; *)token=([^;]+)/.exec(headers.cookie ?? "") ?? [];
  return protocol ?? cookie;
}
