/** Sends a request: signs in, follows redirects and retries, as far as the caller allows each. */
import { NodeTimers, sleep } from "@quorate/platform";
import { exchange, type Incoming, type Outgoing } from "./exchange.ts";
import { abortErrorOf, isReset } from "./failure.ts";
import { proxyFor } from "./proxy.ts";
import { signIn } from "./sign-in.ts";

/** A request for {@link send}. */
export interface HttpRequest extends Outgoing {
  /** The time limit of each attempt, including the reading of its response. @default none */
  readonly timeoutMillis?: number | undefined;
  /**
   * Whether a GET follows redirects. It never does with a proxy, SigV4 or OAuth 2, because those
   * are meant for one server. Another origin does not get `tls`. @default false
   */
  readonly followsRedirects?: boolean | undefined;
  /**
   * Allows retries if the server is busy or briefly away, and is told of each. It gets the
   * response that failed, if there is one. If it throws, so does the request, without a retry.
   * @default only after the reset of a reused connection
   */
  readonly onRetry?:
    | ((problem: string, waitMillis: number, response?: HttpResponse) => unknown)
    | undefined;
  /** Unix time in milliseconds. @default Date.now */
  readonly now?: (() => number) | undefined;
}

/** The response of {@link send}. */
export interface HttpResponse extends Incoming {
  /**
   * Words that follow the server's name in an error, and say where it redirects to; empty if it
   * does not.
   */
  readonly redirection: string;
  /** Removes the credentials of SigV4 and OAuth 2 from a text that the server has sent. */
  readonly mask: (text: string) => string;
}

const redirectsMax = 10;
const firstWaitMillis = 250;
/**
 * The most time that one request waits between its attempts, if the server limits the rate, and
 * otherwise.
 */
const patienceMillis = { limited: 300_000, failing: 4_000 };
const retryAfterMillisMax = 600_000;

/**
 * Sends a request, and waits for the headers of its response. When the retries are used up, returns
 * the last response.
 *
 * @throws Error without secrets if there are no credentials or no response; see `reasonOf`.
 */
export async function send(request: HttpRequest): Promise<HttpResponse> {
  const { onRetry, signal, now = Date.now } = request;
  if (onRetry === undefined) return await follow(request);
  for (let waited = 0, backoff = firstWaitMillis; ; backoff = Math.min(2 * backoff, 30_000)) {
    const response = await follow(request).catch((error: unknown) => {
      if (isReset(error) && waited + backoff <= patienceMillis.failing) return undefined;
      throw error;
    });
    const asked = retryAfterMillis(response?.headers["retry-after"], now());
    const waitMillis = Math.max(asked, backoff);
    if (response !== undefined) {
      const patience = asked > 0 || response.status === 429 ? "limited" : "failing";
      const isPassing = [429, 500, 502, 503, 504].includes(response.status);
      if (!isPassing || waited + waitMillis > patienceMillis[patience]) return response;
    }
    const problem = response ? `responds with ${response.status}` : "closed the connection";
    try {
      await onRetry(problem, waitMillis, response);
    } finally {
      response?.body.destroy();
    }
    waited += waitMillis;
    await sleep(new NodeTimers(), waitMillis, signal).catch((error: unknown) => {
      throw signal?.aborted ? abortErrorOf(signal) : error;
    });
  }
}

/**
 * The wait that a `Retry-After` header asks for, in seconds or as a date; 0 without one, and 10
 * minutes at most.
 */
export function retryAfterMillis(header: string | undefined, wallMillis: number): number {
  if (header === undefined) return 0;
  const millis = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - wallMillis;
  return Math.min(Math.max(0, millis || 0), retryAfterMillisMax);
}

async function follow(given: HttpRequest): Promise<HttpResponse> {
  const { timeoutMillis, reach = {}, method = "GET", body } = given;
  const limit = timeoutMillis ? AbortSignal.timeout(Math.ceil(timeoutMillis)) : undefined;
  const signal =
    limit && given.signal ? AbortSignal.any([given.signal, limit]) : (limit ?? given.signal);
  let url = reach.sigv4 === undefined ? given.url : withCanonicalQuery(given.url);
  let { headers = {}, tls } = given;
  const message = { method, url, headers, body: typeof body === "function" ? undefined : body };
  const proof = await signIn(reach, message, signal, given.now);
  const mask = proof?.mask ?? String;
  for (let redirects = 0; ; redirects += 1) {
    const all = { ...headers, ...proof?.headers };
    const incoming = await exchange({ ...given, url, signal, tls, headers: all });
    proof?.onStatus(incoming.status);
    const { location = "" } = incoming.headers;
    const isRedirect = incoming.status >= 301 && incoming.status <= 308 && location !== "";
    if (!isRedirect || !URL.canParse(location, url.href)) {
      const redirection = redirects > 0 ? ` (redirected to ${placeOf(url)})` : "";
      return { ...incoming, redirection, mask };
    }
    const next = new URL(location, url);
    const isPlain = (proof ?? proxyFor(url, reach)) === undefined && method === "GET";
    if (!given.followsRedirects || !isPlain || redirects === redirectsMax) {
      const redirection = ` (its redirect to ${placeOf(next)} is not followed)`;
      return { ...incoming, redirection, mask };
    }
    incoming.body.destroy();
    if (next.origin !== url.origin) {
      const { authorization: _secret, ...others } = headers;
      headers = others;
      tls = undefined;
    }
    url = next;
  }
}

/** A URL without the parts that may be secret. */
function placeOf({ origin, pathname }: URL): string {
  return origin + pathname;
}

/** Writes the query as SigV4 signs it, so that the server need not guess what `+` stands for. */
function withCanonicalQuery(url: URL): URL {
  const query = url.searchParams.toString().replaceAll("+", "%20").replaceAll("*", "%2A");
  return Object.assign(new URL(url), { search: query.replaceAll("%7E", "~") });
}
