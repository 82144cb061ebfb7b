/** Sends one HTTP request, directly or through a proxy. Every request of the client ends here. */
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { ConnectionOptions } from "node:tls";
import { onAbort } from "@quorate/platform";
import { abortErrorOf, isReset, isUnverified, markUnverified } from "./failure.ts";
import { agentFor, checkForwarded, forwardingOf, proxyFor } from "./proxy.ts";
import type { Reach } from "./reach.ts";

/** A request, and the way to its server. */
export interface Outgoing {
  readonly url: URL;
  /** @default the URL's path and query */
  readonly path?: string | undefined;
  /** @default "GET" */
  readonly method?: string | undefined;
  /** The names are in lower case. */
  readonly headers?: IncomingHttpHeaders | undefined;
  /**
   * A function streams the body, and ends the request itself. Such a request uses a new connection.
   */
  readonly body?: string | Uint8Array | ((request: ClientRequest) => void) | undefined;
  /** Cancels the request, and also the reading of its response. */
  readonly signal?: AbortSignal | undefined;
  /** The request fails if no bytes move for this long. @default no limit */
  readonly silenceMillis?: number | undefined;
  /** The proxy, and how to sign in. @default directly, with `headers` alone */
  readonly reach?: Reach | undefined;
  /**
   * TLS options to try in turn, until one verifies the server's certificate. @default Node's CAs
   */
  readonly tls?: readonly ConnectionOptions[] | undefined;
  /** A Unix socket to connect to, in place of the URL's host. */
  readonly socketPath?: string | undefined;
  /**
   * The caller's own connections, from `agentFor`; false opens a new one.
   * @default Node's shared pool
   */
  readonly agent?: Agent | false | undefined;
  /** Is called when the request has a connection, and so no longer waits in the agent's queue. */
  readonly onConnection?: ((request: ClientRequest) => void) | undefined;
}

/** A response whose headers have arrived. The caller must read, resume or destroy `body`. */
export interface Incoming {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: IncomingMessage;
  readonly request: ClientRequest;
}

/**
 * The connections that have carried a request. `reusedSocket` misses one that goes straight to a
 * waiting request.
 */
const used = new WeakSet<object>();

/**
 * Sends a request without signing in.
 * @throws Error if there is no response, or only that of a proxy.
 */
export async function exchange(outgoing: Outgoing): Promise<Incoming> {
  const { url, reach = {}, tls = [] } = outgoing;
  let isReused = false;
  let incoming: Incoming;
  try {
    incoming = await attempt(outgoing, (socket) => {
      isReused = used.has(socket);
      used.add(socket);
    });
  } catch (error) {
    // A server or proxy may close a connection after any response, which is no failure. Unlike in
    // Go, this repeats a POST too.
    if (isReused && isReset(error)) return await exchange(outgoing);
    if (!isUnverified(error) || tls.length < 2) throw error;
    return await exchange({ ...outgoing, tls: tls.slice(1) });
  }
  try {
    checkForwarded(url, reach, incoming.status, incoming.headers);
  } catch (error) {
    incoming.body.destroy();
    throw error;
  }
  return incoming;
}

/**
 * Reads a body up to a limit. If it is longer or breaks off, returns what has arrived, and an
 * error.
 */
export function readText(
  body: IncomingMessage,
  bytesMax: number,
): Promise<{ readonly text: string; readonly error: Error | undefined }> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const finish = (error?: Error): void =>
      resolve({ text: Buffer.concat(chunks).toString(), error });
    if (body.destroyed) return finish(body.errored ?? new Error("its response broke off"));
    body.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes > bytesMax) body.destroy(new Error(`its response has more than ${bytesMax} bytes`));
    });
    body.once("end", finish).on("error", finish);
    body.once("close", () => body.readableEnded || finish(new Error("its response broke off")));
  });
}

function attempt(outgoing: Outgoing, onSocket: (socket: object) => void): Promise<Incoming> {
  const { url, method, body, signal, silenceMillis, reach = {}, socketPath } = outgoing;
  const forwarding = forwardingOf(url, reach);
  const isStreamed = typeof body === "function";
  const isDirect = proxyFor(url, reach) === undefined;
  const {
    agent = isDirect ? (isStreamed ? false : undefined) : agentFor(url.protocol, reach, {}),
  } = outgoing;
  // An import of these modules would load all of `fetch` too, in Node 22 and later.
  const client = process.getBuiltinModule(url.protocol === "https:" ? "node:https" : "node:http");
  return new Promise((resolve, reject) => {
    const request = client.request(url, {
      ...outgoing.tls?.[0],
      method,
      path: outgoing.path ?? forwarding.path,
      headers: { ...outgoing.headers, ...forwarding.headers },
      agent,
      socketPath,
      timeout: silenceMillis,
    });
    let response: IncomingMessage | undefined;
    const stop = (error: Error): void => {
      response?.destroy(error);
      request.destroy(error);
      // A request that waits in the agent's queue would report its error only once it has a
      // connection.
      reject(error);
    };
    // Node leaves Nagle's algorithm on under TLS, which holds a small message for 40 ms.
    request.setNoDelay(true);
    if (signal !== undefined)
      request.once(
        "close",
        onAbort(signal, () => stop(abortErrorOf(signal))),
      );
    if (silenceMillis !== undefined)
      request.on("timeout", () => stop(new Error(`it was silent for ${silenceMillis} ms`)));
    request.once("socket", (socket) => {
      onSocket(socket);
      outgoing.onConnection?.(request);
    });
    request.on("error", (error) => {
      if (Reflect.get(request.socket ?? {}, "authorizationError")) markUnverified(error);
      reject(error);
    });
    request.once("response", (message) => {
      response = message;
      resolve({
        status: message.statusCode ?? 0,
        headers: message.headers,
        body: message,
        request,
      });
    });
    if (signal?.aborted) stop(abortErrorOf(signal));
    else if (isStreamed) body(request);
    else request.end(body);
  });
}
