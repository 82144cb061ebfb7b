import { unescape } from "node:querystring";
import type { ConnectionOptions } from "node:tls";
import type { HttpResponse, Reach } from "@quorate/http";
import { parseFields } from "@quorate/platform";
import { readFailure } from "../io/http-request.ts";
import type { HttpRequest } from "../io/http-request.ts";
import { OperationError, type OperationRemedy } from "../io/operation-error.ts";

/** A server that has series, and how to sign in there. */
export interface RemoteSource {
  /** The base URL. It may have a path, and `user:password@` before the host. */
  readonly url: string;
  readonly tenant?: string | undefined;
  readonly token?: string | undefined;
  /** What an error points to if the server refuses the credentials. @default "credentials" */
  readonly remedy?: OperationRemedy;
  /** A ticket for one request to an aggregator, as the value of the `Authorization` header. */
  readonly ticket?: string | undefined;
  readonly tls?: ConnectionOptions | undefined;
  readonly reach?: Reach | undefined;
  readonly signal: AbortSignal;
  /** The time whose series are read from a Prometheus. @default the server's present */
  readonly atMillis?: number;
  /** Whether a known reader names a metric. A server that counts queries gets none for others. */
  readonly hasReader?: (metric: string) => boolean;
  /** Awaited before each query, to keep to a rate. */
  readonly waitForTurn?: () => Promise<void>;
  /** Gets a sentence whenever a request must wait, and at intervals during long work. */
  readonly onProgress?: ((line: string) => void) | undefined;
}

/** A base URL without the parts that can hold credentials. */
export function publicUrl(url: string): string {
  const { origin, pathname } = new URL(url);
  return origin + pathname.replace(/\/$/, "");
}

/**
 * A request for a path below the address of a source. It is retried, unless it has a ticket, which
 * works once. A request to the API of Prometheus is not sent again once it has timed out.
 */
export function requestTo(
  { url: base, tenant, token, ticket, tls, reach, signal, onProgress }: RemoteSource,
  path: string,
  parameters: readonly (readonly [string, string])[],
  timeoutMillis: number,
): HttpRequest {
  const url = new URL(base);
  const login =
    url.username && [url.username, url.password].map((part) => unescape(part)).join(":");
  url.username = "";
  url.password = "";
  url.pathname = `${url.pathname.replace(/\/$/, "")}/${path}`;
  const isPrometheus = path.startsWith("api/v1/");
  // A badly encoded label value has the replacement character, which PromQL accepts only escaped.
  for (const [name, value] of parameters)
    url.searchParams.append(name, isPrometheus ? value.replaceAll("\ufffd", "\\ufffd") : value);
  const headers = {
    ...(login !== "" && { authorization: `Basic ${Buffer.from(login).toString("base64")}` }),
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
    ...(ticket !== undefined && { authorization: ticket }),
    ...(tenant !== undefined && { "x-scope-orgid": tenant }),
  };
  const onRetry: HttpRequest["onRetry"] = async (problem, waitMillis, response) => {
    if (isPrometheus && response !== undefined) await failIfTimedOut(response, url);
    onProgress?.(`${url.origin} ${problem}. Trying again in ${waitMillis / 1_000} s.`);
  };
  return { url, headers, tls, reach, signal, timeoutMillis, ...(ticket ? {} : { onRetry }) };
}

/**
 * A query that has timed out is likely too heavy for the server, and would load it as much again.
 */
async function failIfTimedOut(response: HttpResponse, url: URL): Promise<void> {
  const { status, redirection } = response;
  if (status < 500) return;
  const { errorType, error } = parseFields(await readFailure(response, url).catch(() => ""));
  const told = typeof error === "string" ? error.slice(0, 300) : `status ${status}`;
  const isTold = errorType === "timeout" || /timeout|timed out|deadline/i.test(told);
  if (status !== 504 && !isTold) return;
  throw new OperationError(
    "bad-response",
    `Cannot read from ${url.origin}${redirection}: the query has timed out (${told})`,
  );
}
