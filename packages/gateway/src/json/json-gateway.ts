/**
 * etcd's JSON gateway: its RPCs over plain HTTP, for clients without gRPC.
 *
 * ```text
 * POST /v3/kv/range   {"key":"Zm9v"}
 *                     {"header":{…},"kvs":[{"key":"Zm9v","value":"YmFy",…}],"count":"1"}
 * ```
 *
 * Streams answer with one line for each message, such as `{"result":{…}}`; the body of the request
 * may hold several messages.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { toHttpStatus, toWireError, type WireError } from "@quorate/api";
import { respondWithText, toSendable } from "@quorate/http";
import { HttpCaller } from "./http-caller.ts";
import {
  findMethod,
  JsonCall,
  respondWithError,
  type JsonConnection,
  type JsonGatewayOptions,
} from "./json-call.ts";

/** Makes the handler for all paths that begin with one of `jsonPrefixes`. */
export function createJsonGateway(options: JsonGatewayOptions): RequestListener {
  return (request, response) => {
    const exchange = new HttpExchange(request, response);
    const method = findMethod(request.url);
    if (method === undefined) {
      respondWithError(exchange, toWireError("path-not-found"));
    } else if (request.method !== "POST") {
      respondWithError(exchange, toWireError("http-method-not-allowed"));
    } else {
      const caller = new HttpCaller(request, response, (error) => call.end(error));
      const call = new JsonCall(options, method, caller, exchange);
      request.setEncoding("utf8");
      request.on("data", (text: string) => call.push(text));
      request.on("end", () => call.finish());
      response.on("drain", () => call.drain());
    }
  };
}

/** Requests in the body, responses in that of the response. */
class HttpExchange implements JsonConnection {
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.#request = request;
    this.#response = response;
  }

  respond(json: string, error?: WireError): void {
    if (error?.code === 16) this.#response.setHeader("WWW-Authenticate", error.message);
    respondWithText(this.#response, statusOf(error), json, "application/json");
  }

  write(json: string, error?: WireError): boolean {
    if (!this.#response.headersSent) {
      this.#response.writeHead(statusOf(error), { "Content-Type": "application/json" });
    }
    return this.#response.write(toSendable(`${json}\n`));
  }

  end(): void {
    this.#response.end();
  }

  pause(): void {
    this.#request.pause();
  }

  resume(): void {
    this.#request.resume();
  }
}

function statusOf(error: WireError | undefined): number {
  return error === undefined ? 200 : toHttpStatus(error.code);
}
