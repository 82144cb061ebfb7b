import type { IncomingMessage, ServerResponse } from "node:http";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { TLSSocket } from "node:tls";
import { respondWithText } from "./respond.ts";

/** Keeps web pages of other sites away from a server. */
export interface GuardOptions {
  /**
   * Host names accepted without TLS; `*` allows all. This protects against DNS rebinding: a web
   * page can make its own host name resolve to this server, but the `Host` header still contains
   * that name.
   *
   * @default ["*"], as in etcd
   */
  readonly allowedHosts: readonly string[];
  /**
   * Origins whose pages may read responses in a browser; `*` allows all. Without any, no CORS
   * headers are sent.
   * @default []
   */
  readonly corsOrigins: readonly string[];
  /**
   * Names of this server, which are accepted besides `allowedHosts`, as IP addresses are then. With
   * them, `*` in `allowedHosts` does not extend to requests of pages.
   * @default none
   */
  readonly ownHosts?: readonly string[];
}

/** What a user has said about the guard of a program. */
export interface GuardSettings {
  /** The host that the program listens on. */
  readonly listenHost: string;
  /** The host under which it tells others to reach it. */
  readonly advertisedHost?: string | undefined;
  /** Further names of the program; `*` allows all. */
  readonly hostAllowList?: readonly string[] | undefined;
  readonly corsOrigins?: readonly string[] | undefined;
}

/**
 * The guard of a program other than a member. It accepts IP addresses, the program's own names and
 * those listed. Without a list, a program that listens on a network cannot know all its names, such
 * as those of a load balancer: it accepts any, except from web pages.
 */
export function guardOf(settings: GuardSettings): GuardOptions {
  const { listenHost, advertisedHost = listenHost } = settings;
  const { hostAllowList = [], corsOrigins = [] } = settings;
  if (hostAllowList.includes("*")) return { allowedHosts: hostAllowList, corsOrigins };
  const isLoopback = /^(localhost|127\.[\d.]+|\[?::1\]?)$/i.test(listenHost);
  return {
    allowedHosts: isLoopback || hostAllowList.length > 0 ? hostAllowList : ["*"],
    corsOrigins,
    ownHosts: ["localhost", hostname(), listenHost, advertisedHost],
  };
}

/**
 * The guard of a site for browsers. Unlike {@link guardOf} it never accepts an unknown name,
 * because a page that has rebound its name sends its GET requests without an `Origin`.
 *
 * @param ownHosts - Besides `localhost` and the name of this machine; as names or URLs.
 */
export function pageGuardOf(
  { hostAllowList = [], corsOrigins = [] }: Pick<GuardSettings, "hostAllowList" | "corsOrigins">,
  ownHosts: readonly string[],
): GuardOptions {
  if (hostAllowList.includes("*")) return { allowedHosts: hostAllowList, corsOrigins };
  const machine = [hostname(), hostname().replace(/\..*/, "")];
  return {
    allowedHosts: hostAllowList,
    corsOrigins,
    ownHosts: ["localhost", ...machine, ...ownHosts],
  };
}

/** Headers of every response. They forbid browsers to treat it as a page. */
export const securityHeaders: readonly (readonly [string, string])[] = Object.entries({
  "X-Content-Type-Options": "nosniff",
  "Content-Security-Policy": "default-src 'none'; frame-ancestors 'none'",
  "Referrer-Policy": "no-referrer",
  "Cache-Control": "no-store",
});

/**
 * The last `Host` header that each guard has accepted without an `Origin`. Most requests repeat it.
 */
const usualHosts = new WeakMap<GuardOptions, string>();

/**
 * Sets the common headers. Responds to requests that are refused and to CORS preflights.
 *
 * @returns Whether the request still needs a response.
 */
export function admitRequest(
  options: GuardOptions,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  setSecurityHeaders(response);
  const { host = "", origin } = request.headers;
  if (!(request.socket instanceof TLSSocket) && !isHostAllowed(options, host, origin)) {
    respondWithText(
      response,
      421,
      `The Host header, ${JSON.stringify(nameOf(host))}, is not one of this server's names.\n` +
        "Add the name to the flag --host-whitelist.\n",
    );
    return false;
  }
  if (options.corsOrigins.includes("*")) allowOrigin(response, "*");
  else if (origin !== undefined && isListed(options.corsOrigins, origin)) {
    response.setHeader("Vary", "Origin");
    allowOrigin(response, origin);
  }
  if (request.method === "OPTIONS") {
    response.writeHead(200).end();
    return false;
  }
  // After a GET for a WebSocket, the page can send and read everything.
  const isRead = request.method === "GET" && request.headers.upgrade === undefined;
  if (!isRead && isForeignPage(options, request)) {
    respondWithText(
      response,
      403,
      `Pages of ${origin} may not use this server: name the origin in the flag --cors.\n`,
    );
    return false;
  }
  return true;
}

/** Sets the headers of every response, unless it has begun. */
export function setSecurityHeaders(response: ServerResponse): void {
  if (response.headersSent) return;
  for (const [name, value] of securityHeaders) response.setHeader(name, value);
}

/**
 * Whether {@link admitRequest} would admit a request, and do nothing but set the common headers.
 */
export function isPlainRequest(options: GuardOptions, request: IncomingMessage): boolean {
  const { host = "", origin } = request.headers;
  if (origin !== undefined || request.method === "OPTIONS" || options.corsOrigins.includes("*"))
    return false;
  return request.socket instanceof TLSSocket || isHostAllowed(options, host, origin);
}

/**
 * {@link isPlainRequest} for one with this `Host`, without `Origin` and TLS, that is no preflight.
 */
export function isPlainHost(options: GuardOptions, host: string): boolean {
  return !options.corsOrigins.includes("*") && isHostAllowed(options, host, undefined);
}

/**
 * Whether a page of another site sent the request. Any page that somebody opens can send requests
 * to addresses that only this person reaches; the browser says where the page is from.
 */
function isForeignPage({ corsOrigins }: GuardOptions, { headers }: IncomingMessage): boolean {
  const { origin, host } = headers;
  if (origin === undefined || corsOrigins.includes("*") || isListed(corsOrigins, origin))
    return false;
  return !URL.canParse(origin) || new URL(origin).host !== host?.toLowerCase();
}

/** An origin may be listed as an address bar shows it: `https://UI.example:443/`. */
function isListed(origins: readonly string[], origin: string): boolean {
  const isSite = (each: string): boolean =>
    /^https?:\/\/[^/]+\/?$/i.test(each) && URL.canParse(each) && new URL(each).origin === origin;
  return origins.includes(origin) || origins.some(isSite);
}

function allowOrigin(response: ServerResponse, origin: string): void {
  response.setHeader("Access-Control-Allow-Origin", origin);
  response.setHeader("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
  response.setHeader(
    "Access-Control-Allow-Headers",
    "accept, content-type, authorization, traceparent, tracestate",
  );
}

function isHostAllowed(options: GuardOptions, header: string, origin: string | undefined): boolean {
  if (origin !== undefined) return isNameAllowed(options, nameOf(header), true);
  if (usualHosts.get(options) === header) return true;
  const isAllowed = isNameAllowed(options, nameOf(header), false);
  if (isAllowed) usualHosts.set(options, header);
  return isAllowed;
}

function isNameAllowed(options: GuardOptions, host: string, isFromPage: boolean): boolean {
  const { allowedHosts, ownHosts } = options;
  const isHost = (each: string): boolean => listedName(each) === host;
  const isPageChecked = ownHosts !== undefined && isFromPage;
  if ((allowedHosts.includes("*") && !isPageChecked) || allowedHosts.some(isHost)) return true;
  // Browsers always send a name, and nobody can rebind an address.
  return ownHosts !== undefined && (host === "" || isIP(host) !== 0 || ownHosts.some(isHost));
}

/** A host may be listed with its port, or as a URL. */
function listedName(listed: string): string {
  if (isIP(listed) !== 0) return listed.toLowerCase();
  return nameOf(listed.replace(/^https?:\/\/|\/$/gi, ""));
}

/** A host without port, brackets and the final dot of an absolute name, in lower case. */
function nameOf(address: string): string {
  const host = address.toLowerCase();
  const bracketed = /^\[([^\]]*)\](:\d*)?$/.exec(host);
  if (bracketed !== null) return bracketed[1] ?? "";
  return host.replace(/:\d*$/, "").replace(/(?<=.)\.$/, "");
}
