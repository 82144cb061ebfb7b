/** Requests by each protocol, and what became of them. */
import { randomUUID } from "node:crypto";
import * as http from "node:http";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import * as https from "node:https";
import { createSecureContext, type SecureContext } from "node:tls";
import { WebSocket } from "ws";
import { encodeJson } from "../../../packages/gateway/src/json/encode-json.ts";
import type { RoutedMethod } from "../../../packages/gateway/src/json/json-routes.ts";
import { within } from "../../support/deadline.ts";
import { tls } from "./programs.ts";

/** `admitted` includes requests that fail for their content. */
export type Outcome = "admitted" | "refused" | "no connection";

/** What a caller presents. */
export interface Proof {
  readonly hasCertificate: boolean;
  readonly headers: Readonly<Record<string, string>>;
}

/** The status of a response, and the beginning of its body. */
export interface Response {
  readonly status: number;
  readonly text: string;
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

/** A request in JSON that is valid enough to get as far as the check of permissions. */
export function messageOf({ path }: RoutedMethod): object {
  const key = base64("k");
  const leader = { name: key, key: base64("k/1"), rev: 1 };
  const method = path.split("/")[2] ?? "";
  if (/^(Range|RangeStream|Put|DeleteRange|Unlock)$/.test(method)) return { key };
  if (/^(Lock|Campaign)$/.test(method)) return { name: base64(randomUUID()) };
  if (/^(Leader|Observe)$/.test(method)) return { name: base64("led") };
  if (/^(Proclaim|Resign)$/.test(method)) return { leader };
  if (method === "UserAdd") return { name: "added", options: { no_password: true } };
  if (method === "Follow") return { prefix: key, probe: 1 };
  if (method === "Txn") return { success: [{ request_range: { key } }] };
  return path.endsWith(".Watch/Watch") ? { create_request: { key } } : {};
}

/** Sends a request; resolves to undefined if there is no connection. */
export function ask(
  url: string,
  method: string,
  proof: Proof,
  body = "",
): Promise<Response | undefined> {
  const options = { method, headers: proof.headers, agent: agentOf(url, proof) };
  return responseOf(url, (resolve) => {
    const request = (url.startsWith("https:") ? https : http).request(url, options, (response) => {
      const finish = (text: unknown = ""): void => {
        resolve({ status: response.statusCode ?? 0, text: String(text) });
        // A stream may never end.
        if (response.headers["content-length"] === undefined) request.destroy();
      };
      response.once("data", finish).once("end", finish);
    });
    request.on("error", () => resolve(undefined)).end(body);
  });
}

/** Sends one message over a WebSocket, and reads the first one that comes back. */
export function askSocket(url: string, proof: Proof, body: string): Promise<Response | undefined> {
  const socket = new WebSocket(url, { headers: proof.headers, ...tlsOf(proof) });
  return responseOf(url, (resolve) => {
    socket.once("open", () => socket.send(body));
    socket.once("message", (text: Buffer) => resolve({ status: 200, text: text.toString() }));
    socket.once("unexpected-response", (_request, { statusCode: status = 0 }) =>
      resolve({ status, text: "" }),
    );
    socket.on("error", () => resolve(undefined));
  }).finally(() => socket.terminate());
}

/** Calls a method of gRPC, and reads the first message or the status. */
export function call(
  url: string,
  method: RoutedMethod,
  proof: Proof,
): Promise<Response | undefined> {
  const message = encodeJson(method.requestType, messageOf(method));
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  const headers = { ":method": "POST", ":path": method.path, "content-type": "application/grpc" };
  const stream = sessionOf(url, proof).request({ ...headers, te: "trailers", ...proof.headers });
  return responseOf(method.path, (resolve) => {
    const onHeaders = (headers: http.IncomingHttpHeaders): void => {
      if (headers["grpc-status"] === undefined) return;
      const status = headers["grpc-status"] === "12" ? 404 : 200;
      resolve({ status, text: decodeURIComponent(String(headers["grpc-message"])) });
    };
    stream.on("response", onHeaders).on("trailers", onHeaders);
    stream.once("data", (bytes) => resolve({ status: 200, text: String(bytes) }));
    stream.on("error", () => resolve(undefined)).on("close", () => resolve(undefined));
    stream.end(Buffer.concat([head, message]));
  }).finally(() => stream.close(constants.NGHTTP2_CANCEL));
}

/** Streams report a refusal in a message. */
export function outcomeOf(response: Response | undefined): Outcome {
  if (response === undefined) return "no connection";
  const { status, text } = response;
  const isRefusal = /user name is empty|permission denied|invalid auth token/.test(text);
  return isRefusal || status === 401 || status === 403 ? "refused" : "admitted";
}

const contexts = { with: createSecureContext(tls), without: createSecureContext({ ca: tls.ca }) };

function tlsOf({ hasCertificate }: Proof): { readonly secureContext: SecureContext } {
  return { secureContext: hasCertificate ? contexts.with : contexts.without };
}

/** Connections are kept: handshakes would take most of the time. */
const agents = new Map<string, http.Agent>();
const sessions = new Map<string, ClientHttp2Session>();

function sessionOf(url: string, proof: Proof): ClientHttp2Session {
  const name = `${url} ${proof.hasCertificate}`;
  let session = sessions.get(name);
  if (session === undefined || session.closed || session.destroyed) {
    // Its streams fail with it.
    session = connect(url, tlsOf(proof)).on("error", () => undefined);
    sessions.set(name, session);
  }
  return session;
}

function agentOf(url: string, proof: Proof): http.Agent {
  const name = `${new URL(url).origin} ${proof.hasCertificate}`;
  const { Agent } = url.startsWith("https:") ? https : http;
  // Idle ones are closed before a server does so.
  const agent = agents.get(name) ?? new Agent({ keepAlive: true, timeout: 500, ...tlsOf(proof) });
  agents.set(name, agent);
  return agent;
}

function responseOf(
  what: string,
  send: (resolve: (response: Response | undefined) => void) => void,
): Promise<Response | undefined> {
  return within(120_000, `a response to ${what}`, new Promise(send));
}
