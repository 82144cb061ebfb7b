import { readFile } from "node:fs/promises";
import type * as http from "node:http";
import { isIP } from "node:net";
import { unescape } from "node:querystring";
import type { ConnectionOptions } from "node:tls";
import { agentFor, readText, send } from "@quorate/http";
import {
  checkServerIdentity,
  type Clock,
  decodeSecret,
  type Timers,
  trustOptions,
} from "@quorate/platform";
import { type Receiver, tenantHeader, withoutSecrets } from "./receiver.ts";

export interface ReceiverResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** The body, or its first 4 MiB. */
  readonly text: string;
}

/** Posts requests to one receiver over keep-alive connections. */
export class ReceiverConnection {
  /**
   * Whether the last success had the header that all programs of VictoriaMetrics send; undefined
   * before the first.
   */
  isVictoriaMetrics: boolean | undefined;
  readonly #receiver: Receiver;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #url: URL;
  readonly #headers: Readonly<Record<string, string>>;
  #access: Promise<Access> | undefined;
  #readAgainMillis = 0;

  constructor(receiver: Receiver, clock: Clock, timers: Timers) {
    this.#receiver = receiver;
    this.#clock = clock;
    this.#timers = timers;
    this.#url = withoutAuth(receiver.url);
    this.#headers = Object.fromEntries(
      Object.entries(receiver.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value]),
    );
  }

  /**
   * Posts one request and returns the response, with credentials removed from its text.
   *
   * @param tenant - Sent as `X-Scope-OrgID` in place of a configured header, unless it is empty.
   * @throws Error if credentials cannot be had, or there was no response.
   */
  post(
    body: Uint8Array,
    headers: Readonly<Record<string, string>>,
    tenant: string,
    signal: AbortSignal,
  ): Promise<ReceiverResponse> {
    return this.#request("POST", body, headers, tenant, signal);
  }

  /** Reads the URL, with the same credentials and errors as {@link post}. */
  get(signal: AbortSignal): Promise<ReceiverResponse> {
    return this.#request("GET", new Uint8Array(0), {}, "", signal);
  }

  async #request(
    method: "GET" | "POST",
    body: Uint8Array,
    headers: Readonly<Record<string, string>>,
    tenant: string,
    signal: AbortSignal,
  ): Promise<ReceiverResponse> {
    const { agent, authorization } = await this.#currentAccess();
    const { timeoutMillis = 30_000 } = this.#receiver;
    const own = {
      ...headers,
      ...this.#headers,
      ...(tenant === "" ? {} : { [tenantHeader.toLowerCase()]: tenant }),
      ...(authorization === undefined ? {} : { authorization }),
    };
    let timer: ReturnType<Timers["setTimer"]> | undefined;
    // Many lanes share the connections, and the wait for one is not the receiver's fault.
    const onConnection = (request: http.ClientRequest): void => {
      timer?.cancel();
      timer = this.#timers.setTimer(timeoutMillis, () => {
        request.destroy(new Error(`there was no response within ${timeoutMillis} ms`));
      });
    };
    try {
      const response = await send({
        url: this.#url,
        method,
        headers: own,
        body,
        reach: this.#receiver,
        agent,
        signal,
        onConnection,
        now: () => this.#clock.wallMillis(),
      });
      if (response.status < 300) this.isVictoriaMetrics = "x-server-hostname" in response.headers;
      // The status counts even if the text breaks off or never ends.
      const sent = (await readText(response.body, responseBytesMax)).text.trim();
      const text = sent && withoutSecrets(response.mask(sent), this.#receiver, authorization);
      return { status: response.status, headers: response.headers, text };
    } finally {
      timer?.cancel();
    }
  }

  close(): void {
    this.#access?.then(
      ({ agent }) => agent.destroy(),
      () => undefined,
    );
  }

  /**
   * The HTTP agent and credentials. Their files are read again regularly, as certificates and
   * tokens rotate.
   */
  #currentAccess(): Promise<Access> {
    const now = this.#clock.monotonicMillis();
    if (this.#access === undefined || now >= this.#readAgainMillis) {
      this.#readAgainMillis = now + readAgainMillis;
      this.#access = this.#readAccess(this.#access);
    }
    return this.#access;
  }

  async #readAccess(before: Promise<Access> | undefined): Promise<Access> {
    const { tls = {}, parallelRequests = 4 } = this.#receiver;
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
      ...identityOptions(tls.serverName),
      ...trustOptions(ca),
      ...(cert === undefined ? {} : { cert }),
      ...(key === undefined ? {} : { key }),
    };
    const authorization = await authorizationOf(this.#receiver);
    const identity = JSON.stringify(options);
    const last = await before?.catch(() => undefined);
    if (last?.identity === identity) return { ...last, authorization };
    return {
      agent: agentFor(this.#url.protocol, this.#receiver, options),
      identity,
      authorization,
    };
  }
}

interface Access {
  readonly agent: http.Agent;
  /**
   * The agent's options as JSON. The agent and its connections are reused while these stay the
   * same.
   */
  readonly identity: string;
  readonly authorization: string | undefined;
}

/**
 * The TLS options that expect `name` in the certificate, or else the URL's host. TLS has no way to
 * announce an address, and Node throws if it is asked to.
 */
function identityOptions(name: string | undefined): ConnectionOptions {
  if (name === undefined) return { checkServerIdentity };
  return {
    servername: isIP(name) === 0 ? name : "",
    checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
  };
}

async function authorizationOf(receiver: Receiver): Promise<string | undefined> {
  const { username, password } = new URL(receiver.url);
  const { basicAuth, basicAuthFile, bearerTokenFile } = receiver;
  const basic = (user: string, secret: string): string =>
    `Basic ${Buffer.from(`${user}:${secret}`).toString("base64")}`;
  if (basicAuthFile !== undefined)
    return basic(basicAuthFile.user, await readSecret(basicAuthFile.passwordFile, "password"));
  if (username !== "") return basic(unescape(username), unescape(password));
  if (basicAuth !== undefined) return basic(basicAuth.user, basicAuth.password);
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

/**
 * Removes user and password from a URL. Node would turn them into an Authorization header of its
 * own.
 */
function withoutAuth(url: string): URL {
  const bare = new URL(url);
  bare.username = "";
  bare.password = "";
  return bare;
}

const readAgainMillis = 10_000;
/**
 * Idle connections are closed after this time, including those opened with a replaced certificate.
 */
const idleMillis = 5 * 60 * 1000;
/**
 * The most bytes read of a response. It is large because Prometheus may list every rejected series.
 */
const responseBytesMax = 4 * 1024 * 1024;
