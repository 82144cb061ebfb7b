import { readFile } from "node:fs/promises";
import * as http from "node:http";
import * as https from "node:https";
import { unescape } from "node:querystring";
import { urlToHttpOptions } from "node:url";
import { type Clock, decodeSecret, type Timers, onAbort } from "@quorate/platform";
import { checkServerIdentity, trustOptions } from "@quorate/platform/tls";
import { type Receiver, tenantHeader, withoutSecrets } from "./receiver.ts";

/** What a receiver responds with. */
export interface ReceiverResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** The beginning of the body. */
  readonly text: string;
}

/**
 * Posts to one receiver over connections that are kept.
 *
 * It uses Node's own client rather than `fetch`, which takes a certificate, or a bound of the number
 * of connections, only from a further package.
 */
export class ReceiverConnection {
  readonly #receiver: Receiver;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #target: http.RequestOptions;
  readonly #headers: Readonly<Record<string, string>>;
  #access: Promise<Access> | undefined;
  #readAgainMillis = 0;

  constructor(receiver: Receiver, clock: Clock, timers: Timers) {
    this.#receiver = receiver;
    this.#clock = clock;
    this.#timers = timers;
    const { protocol, hostname, port, path } = urlToHttpOptions(withoutAuth(receiver.url));
    this.#target = { protocol, hostname, port, path, method: "POST" };
    this.#headers = Object.fromEntries(
      Object.entries(receiver.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]),
    );
  }

  /**
   * @param tenant - Unless it is empty, it replaces the receiver's own header.
   * @throws Error if a file cannot be read, or there was no response.
   */
  async post(
    body: Uint8Array,
    headers: Readonly<Record<string, string>>,
    tenant: string,
    signal: AbortSignal,
  ): Promise<ReceiverResponse> {
    const { agent, authorization } = await this.#currentAccess();
    const { url, timeoutMillis = 30_000 } = this.#receiver;
    const request = (url.startsWith("https:") ? https : http).request({
      ...this.#target,
      agent,
      headers: {
        ...headers,
        ...this.#headers,
        ...(tenant === "" ? {} : { [tenantHeader.toLowerCase()]: tenant }),
        ...(authorization === undefined ? {} : { authorization }),
        "content-length": body.length,
      },
    });
    const stop = (reason: string): void => {
      request.destroy(new Error(reason));
    };
    const timer = this.#timers.setTimer(timeoutMillis, () => {
      stop(`there was no response within ${timeoutMillis} ms`);
    });
    const stopWaiting = onAbort(signal, () => stop("it was given up"));
    try {
      const response = await responseTo(request, body);
      if (response.text === "") return response;
      return { ...response, text: withoutSecrets(response.text, this.#receiver, authorization) };
    } finally {
      timer.cancel();
      stopWaiting();
    }
  }

  close(): void {
    this.#access?.then(
      ({ agent }) => agent.destroy(),
      () => undefined,
    );
  }

  /** Files are read again from time to time, since certificates and tokens are replaced. */
  #currentAccess(): Promise<Access> {
    const now = this.#clock.monotonicMillis();
    if (this.#access === undefined || now >= this.#readAgainMillis) {
      this.#readAgainMillis = now + readAgainMillis;
      this.#access = this.#readAccess(this.#access);
    }
    return this.#access;
  }

  async #readAccess(before: Promise<Access> | undefined): Promise<Access> {
    const { url, tls = {}, parallelRequests = 4 } = this.#receiver;
    const [ca, cert, key] = await Promise.all(
      [tls.caFile, tls.certFile, tls.keyFile].map(async (path) =>
        path === undefined ? undefined : await readFile(path, "utf8"),
      ),
    );
    const options = {
      keepAlive: true,
      maxSockets: parallelRequests,
      timeout: idleMillis,
      rejectUnauthorized: tls.skipVerify !== true,
      checkServerIdentity,
      ...trustOptions(ca),
      ...(cert === undefined ? {} : { cert }),
      ...(key === undefined ? {} : { key }),
      ...(tls.serverName === undefined ? {} : { servername: tls.serverName }),
    };
    const authorization = await authorizationOf(this.#receiver);
    const identity = JSON.stringify(options);
    const last = await before?.catch(() => undefined);
    if (last?.identity === identity) return { ...last, authorization };
    const { Agent } = url.startsWith("https:") ? https : http;
    return { agent: new Agent(options), identity, authorization };
  }
}

interface Access {
  readonly agent: http.Agent;
  /** Says whether the connections of the agent are still right. */
  readonly identity: string;
  readonly authorization: string | undefined;
}

function responseTo(request: http.ClientRequest, body: Uint8Array): Promise<ReceiverResponse> {
  return new Promise((resolve, reject) => {
    request.once("error", reject);
    request.once("response", (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      const finish = (): void => {
        const { statusCode: status = 0, headers } = response;
        resolve({ status, headers, text: Buffer.concat(chunks).toString().trim() });
      };
      response.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes < responseBytesMax) return;
        finish();
        request.destroy();
      });
      response.once("end", finish);
      response.once("error", reject);
      response.once("close", () => reject(new Error("the connection broke during the response")));
    });
    request.end(body);
  });
}

async function authorizationOf(receiver: Receiver): Promise<string | undefined> {
  const { username, password } = new URL(receiver.url);
  const { bearerTokenFile, basicAuthFile } = receiver;
  if (basicAuthFile !== undefined) {
    const pair = `${basicAuthFile.user}:${await readSecret(basicAuthFile.passwordFile, "password")}`;
    return `Basic ${Buffer.from(pair).toString("base64")}`;
  }
  const basic =
    username === ""
      ? receiver.basicAuth
      : { user: unescape(username), password: unescape(password) };
  if (basic !== undefined) {
    return `Basic ${Buffer.from(`${basic.user}:${basic.password}`).toString("base64")}`;
  }
  const token =
    bearerTokenFile === undefined
      ? receiver.bearerToken
      : await readSecret(bearerTokenFile, "token");
  return token === undefined ? undefined : `Bearer ${token}`;
}

async function readSecret(path: string, kind: "password" | "token"): Promise<string> {
  const secret = decodeSecret(await readFile(path)).trimStart();
  if (secret === "") throw new Error(`the file "${path}" is empty, expected a ${kind}`);
  if (kind === "token" && /[^\t -~\x80-\xff]/.test(secret)) {
    throw new Error(
      `the file "${path}" has several lines or characters that HTTP does not allow, expected a token`,
    );
  }
  return secret;
}

/** Node would send the user of a URL in a header of its own. */
function withoutAuth(url: string): URL {
  const bare = new URL(url);
  bare.username = "";
  bare.password = "";
  return bare;
}

const readAgainMillis = 10_000;
/** Connections that nobody uses are closed after it, also those with a certificate of before. */
const idleMillis = 5 * 60 * 1000;
/** Prometheus may name each series of a request. */
const responseBytesMax = 4 * 1024 * 1024;
