/**
 * The parts of the Fetch standard that a balancing `fetch` has to do itself: reading a `Request`,
 * and redirects.
 */
import { isErrored } from "node:stream";
import { codeOf } from "@quorate/platform";

/** The errors with which `fetch` refuses a request's headers. */
const unsendableCodes = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_NOT_SUPPORTED",
  "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH",
]);

const redirectStatuses = new Set([301, 302, 303, 307, 308]);
const bodyHeaders = ["encoding", "language", "length", "location", "type"].map(
  (name) => `content-${name}`,
);
const credentialHeaders = ["authorization", "cookie", "host", "proxy-authorization"];
const maxRedirects = 20;

/**
 * Keeps each `Request` alive with its signal, which would stop following the caller's once it is
 * collected.
 */
const requestsBySignal = new WeakMap<AbortSignal, Request>();

/**
 * Turns a `Request` into options that can be sent more than once. A body that was not given as a
 * stream is read into memory, and so keeps its length.
 */
export async function optionsOf(
  input: string | URL | Request,
  init: RequestInit,
): Promise<readonly [URL, RequestInit]> {
  const request = new Request(input, init);
  const { url, method, headers, redirect, cache, credentials, integrity, keepalive, mode } =
    request;
  const { referrer, referrerPolicy } = request;
  const given = input instanceof Request ? input : request;
  const signal = init.signal === undefined ? given.signal : init.signal;
  requestsBySignal.set(given.signal, given);
  const options = { method, headers, redirect, cache, credentials, integrity, keepalive, mode };
  const body = await bodyOf(request);
  return [
    new URL(url),
    { ...init, ...options, referrer, referrerPolicy, signal, body, duplex: "half" },
  ];
}

async function bodyOf(request: Request): Promise<ArrayBuffer | Request["body"]> {
  if (request.body === null) return null;
  try {
    // The standard forbids a stream in this mode. Nothing else reveals one.
    return await new Request(request, { method: "POST", mode: "no-cors" }).arrayBuffer();
  } catch (error) {
    if (request.bodyUsed) throw error;
    return request.body;
  }
}

/** Whether a request can be sent only once. */
export function hasStream({ body }: RequestInit): boolean {
  return Symbol.asyncIterator in Object(body);
}

/**
 * Whether `fetch` has failed because of the request itself: it cannot be sent with these headers,
 * or its body has broken off, as an upload does whose user leaves.
 */
export function isOwnFault(init: RequestInit, cause: unknown): boolean {
  if (unsendableCodes.has(String(codeOf(cause)))) return true;
  // Node's `isErrored` takes web streams too, although its types do not say so.
  return hasStream(init) && Reflect.apply(isErrored, undefined, [init.body]) === true;
}

/**
 * Where a response redirects to; undefined if it is the result.
 *
 * @param redirects - How many the request has followed.
 * @throws TypeError, as `fetch` does, if the redirect cannot or may not be followed.
 */
export function targetOf(
  response: Response,
  init: RequestInit,
  redirects: number,
): URL | undefined {
  if (!redirectStatuses.has(response.status) || init.redirect === "manual") return undefined;
  const location = response.headers.get("location");
  if (location === null && init.redirect !== "error") return undefined;
  void response.body?.cancel().catch(() => undefined);
  const refuse = (why: string): never => {
    throw new TypeError("fetch failed", { cause: new Error(why) });
  };
  if (location === null || init.redirect === "error") return refuse("unexpected redirect");
  // Servers send UTF-8, which headers show as Latin-1.
  const text = Buffer.from(location, "latin1").toString();
  const target = URL.canParse(text, response.url)
    ? new URL(text, response.url)
    : refuse("Invalid URL");
  if (!/^https?:$/.test(target.protocol)) refuse("URL scheme must be a HTTP(S) scheme");
  if (redirects >= maxRedirects) refuse("redirect count exceeded");
  if (response.status !== 303 && hasStream(init)) refuse("a stream cannot be sent again");
  return target;
}

/** The request that follows a redirect, as in the standard's "HTTP-redirect fetch". */
export function redirected(init: RequestInit, status: number, isSameOrigin: boolean): RequestInit {
  const headers = new Headers(init.headers);
  const method = init.method?.toUpperCase() ?? "GET";
  const becomesGet =
    status === 303 ? method !== "GET" && method !== "HEAD" : status < 303 && method === "POST";
  for (const name of [
    ...(becomesGet ? bodyHeaders : []),
    ...(isSameOrigin ? [] : credentialHeaders),
  ])
    headers.delete(name);
  return { ...init, headers, ...(becomesGet && { method: "GET", body: null }) };
}
