import { jsonFailure, messageTooLarge, type WireError } from "@quorate/api";
import type { Logger } from "@quorate/platform";
import { decodeJson } from "./decode-json.ts";
import { encodeJson } from "./encode-json.ts";
import type { HttpCaller } from "./http-caller.ts";
import { jsonRoutes, type RoutedMethod } from "./json-routes.ts";
import { JsonSplitter } from "./json-splitter.ts";
import { JsonError, parseJson } from "./parse-json.ts";
import { checkResponse, heapPerKey } from "./response-limit.ts";

/** After this many requests of one stream, other clients get their turn. */
const requestsPerTurn = 1_000;
/** The text of an unexpected error goes to the log, never to the client. */
const internalError: WireError = { code: 13, message: "etcdserver: internal error" };

/** Calls methods of the member by their gRPC paths. */
export interface RpcClient {
  /** Opens a call; a unary one is a stream with one message each way. */
  open(path: string, caller: HttpCaller, receiver: RpcReceiver): RpcRequests;
}

/** Where responses go. */
export interface RpcReceiver {
  /** @returns false if no more should come until {@link RpcRequests.drain}. */
  receive(message: Uint8Array): boolean;
  /** Called once; without an error the call ended well. */
  end(error: WireError | undefined): void;
  /** The method reads no requests for now: those that are sent all the same are kept in memory. */
  pause?(): void;
  /** The method reads requests again. */
  resume?(): void;
}

/** Where requests go. */
export interface RpcRequests {
  send(message: Uint8Array): void;
  halfClose(): void;
  /** Responses are taken again. */
  drain(): void;
}

/** What the JSON gateway needs. */
export interface JsonGatewayOptions {
  readonly client: RpcClient;
  /** Largest request, encoded as protobuf. */
  readonly maxRequestBytes: number;
  /** Gets unexpected errors. Each ends only its own call. */
  readonly logger?: Logger;
}

/** How the JSON of a call reaches its client. */
export interface JsonConnection {
  /** Sends the only response, and ends. @param error - What it says, if it is one. */
  respond(json: string, error?: WireError): void;
  /**
   * Sends one of several responses.
   *
   * @param error - What it says, if it is one.
   * @returns false if no more should come until {@link JsonCall.drain}.
   */
  write(json: string, error?: WireError): boolean;
  /** Ends after the last of several responses. */
  end(): void;
  /** Reads nothing from the client until {@link JsonConnection.resume}. */
  pause(): void;
  resume(): void;
}

/** The paths of the JSON API begin with one of these. Clients of etcd 3.3 use the second. */
export const jsonPrefixes: readonly string[] = ["/v3/", "/v3beta/"];

/** Finds the method for a URL that begins with one of {@link jsonPrefixes}. */
export function findMethod(url = ""): RoutedMethod | undefined {
  const [path = ""] = url.split(/[?#]/, 1);
  return jsonRoutes.get(path.slice(path.indexOf("/", 1) + 1));
}

/** The longest text of one request. */
export function maxJsonLength({ maxRequestBytes }: JsonGatewayOptions): number {
  // Base64 takes a third more; names, numbers and blanks have room in the rest.
  return 2 * maxRequestBytes;
}

/** The most fields and list elements of one request: 131,072 by default. */
function maxJsonValues({ maxRequestBytes }: JsonGatewayOptions): number {
  return Math.max(2 ** 17, Math.ceil(maxRequestBytes / 16));
}

/** Sends an error as the only response. */
export function respondWithError(connection: JsonConnection, error: WireError): void {
  connection.respond(bodyOf(error), error);
}

/**
 * One call of a client: it speaks JSON, the member protobuf.
 *
 * Its methods do not throw. They run in listeners of sockets and while the log is applied, where an
 * exception would end the process.
 */
export class JsonCall {
  readonly #options: JsonGatewayOptions;
  readonly #method: RoutedMethod;
  readonly #caller: HttpCaller;
  readonly #connection: JsonConnection;
  readonly #requests: RpcRequests;
  readonly #splitter: JsonSplitter;
  #input: "open" | "complete" | "passed-on" = "open";
  #sent = 0;
  /** Whether the method reads no requests for now. */
  #isPaused = false;
  /** Whether requests are being sent, or will be in the next turn. */
  #isSending = false;
  #isEnded = false;

  constructor(
    options: JsonGatewayOptions,
    method: RoutedMethod,
    caller: HttpCaller,
    connection: JsonConnection,
  ) {
    this.#options = options;
    this.#method = method;
    this.#caller = caller;
    this.#connection = connection;
    this.#splitter = new JsonSplitter(maxJsonLength(options));
    this.#requests = options.client.open(method.path, caller, {
      receive: (message) => this.#guard(() => this.#receive(message)) ?? true,
      end: (error) => this.end(error),
      pause: () => {
        this.#isPaused = true;
        connection.pause();
      },
      resume: () => {
        if (!this.#isPaused) return;
        this.#isPaused = false;
        this.#sendLater();
      },
    });
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** The client has sent text: a part of a request, or several. */
  push(text: string): void {
    if (this.#isEnded || !this.#takesRequests) return;
    this.#splitter.push(text);
    this.#send();
  }

  /** The client has sent everything. */
  finish(): void {
    this.#input = "complete";
    this.#send();
  }

  /** The connection takes responses again. */
  drain(): void {
    this.#guard(() => this.#requests.drain());
  }

  /** Ends the call, and tells the client of an error. */
  end(error: WireError | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#guard(() => {
      if (error === undefined) {
        this.#connection.end();
      } else if (this.#method.kind === "unary") {
        respondWithError(this.#connection, error);
      } else {
        // Patroni retries a renewal only by `grpc_code`, the name that the code has up to etcd 3.5.
        const { code, message } = error;
        this.#connection.write(
          JSON.stringify({ error: { code, message, grpc_code: code } }),
          error,
        );
        this.#connection.end();
      }
      this.#connection.resume();
    });
  }

  /** Only a stream takes more than one. */
  get #takesRequests(): boolean {
    return this.#sent === 0 || this.#method.kind === "bidi-stream";
  }

  get #maySend(): boolean {
    return !this.#isEnded && !this.#isPaused && !this.#caller.isCancelled;
  }

  #send(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    const hasMore = this.#guard(() => this.#sendSome());
    this.#isSending = false;
    if (hasMore !== true) return;
    this.#connection.pause();
    this.#sendLater();
  }

  #sendLater(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    setImmediate(() => {
      this.#isSending = false;
      this.#send();
    });
  }

  /** @returns Whether it stopped to give others their turn. */
  #sendSome(): boolean {
    while (this.#maySend) {
      const text = this.#takesRequests ? this.#splitter.next() : undefined;
      if (text === undefined) {
        this.#connection.resume();
        if (this.#input === "complete") this.#halfClose();
        return false;
      }
      this.#sendRequest(text);
      if (this.#sent % requestsPerTurn === 0) return this.#maySend;
    }
    return false;
  }

  #halfClose(): void {
    this.#input = "passed-on";
    const { rest } = this.#splitter;
    if (this.#takesRequests && rest.trim() !== "") this.#sendRequest(rest);
    // No body is an empty message.
    else if (this.#sent === 0) this.#sendRequest("{}");
    if (!this.#isEnded) this.#requests.halfClose();
  }

  #sendRequest(text: string): void {
    const { maxRequestBytes } = this.#options;
    const value = parseJson(text, maxJsonValues(this.#options));
    const message = encodeJson(this.#method.requestType, value);
    this.#sent += 1;
    if (message.length <= maxRequestBytes) this.#requests.send(message);
    else this.#abort(messageTooLarge(message.length, maxRequestBytes));
  }

  #receive(message: Uint8Array): boolean {
    const refusal = checkResponse(this.#method.responseType, message, heapPerKey.json);
    if (refusal !== undefined) this.#abort(refusal);
    if (this.#isEnded) return true;
    const json = decodeJson(this.#method.responseType, message);
    if (this.#method.kind !== "unary") return this.#connection.write(`{"result":${json}}`);
    this.#connection.respond(json);
    this.#isEnded = true;
    return true;
  }

  /** Ends the call on behalf of the gateway, and has the method release what it holds. */
  #abort(error: WireError): void {
    this.end(error);
    // Not at once: the method may be in the middle of sending.
    setImmediate(() => this.#caller.cancel());
  }

  #guard<Result>(step: () => Result): Result | undefined {
    try {
      return step();
    } catch (error) {
      if (error instanceof JsonError) {
        this.#abort(jsonFailure(error.message));
      } else {
        const fields = { path: this.#method.path, error: String(error) };
        this.#options.logger?.error("request failed", fields);
        this.#abort(internalError);
      }
      return undefined;
    }
  }
}

function bodyOf({ code, message }: WireError): string {
  return JSON.stringify({ code, message });
}
