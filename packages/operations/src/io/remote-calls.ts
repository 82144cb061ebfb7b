/** Calls to members and aggregators that may be down, each within a time limit. */
import { setMaxListeners } from "node:events";
import type { ConnectionOptions } from "node:tls";
import type { CallOptions, Client, MemberCallOptions } from "@quorate/client";
import { LateError } from "@quorate/http";
import { codeOf } from "@quorate/platform";
import { type HttpRequest, request } from "./http-request.ts";

/** TLS, time limit and cancellation for the requests to members and aggregators. */
export interface RequestOptions {
  /**
   * The certificates for `https` URLs. If set, an endpoint `host:port` means `https`.
   * @default Node's CAs
   */
  readonly tls?: ConnectionOptions | undefined;
  /** The time limit of each request. @default 5000 */
  readonly timeoutMillis?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Is called for each HTTP request that reaches the time limit. */
  readonly onLate?: (() => void) | undefined;
  /** This host's clock, in Unix milliseconds. @default Date.now */
  readonly now?: (() => number) | undefined;
}

/** The time limit of one request. The default allows for four round trips of a second. */
export function timeoutOf({ timeoutMillis = 5_000 }: RequestOptions): number {
  return timeoutMillis;
}

/** The same time limit and signal, as options of a call to the store. */
export function callOptionsOf(options: RequestOptions): CallOptions {
  const { signal } = options;
  return { deadlineMillis: timeoutOf(options), ...(signal !== undefined && { signal }) };
}

/** Requests a path below a base URL. @throws OperationError if nothing responds. */
export async function requestPath(
  base: string,
  path: string,
  options: RequestOptions,
  message: Pick<HttpRequest, "method" | "headers"> = {},
): ReturnType<typeof request> {
  const [, socketPath] = /^unix:(?:\/\/)?(.+)$/.exec(base) ?? [];
  const origin = socketPath === undefined ? base : "http://localhost";
  const url = new URL(path, origin.replace(/\/*$/, "/"));
  const tls = url.protocol === "https:" ? options.tls : undefined;
  const { signal } = options;
  try {
    return await request({
      ...message,
      url,
      socketPath,
      signal,
      tls,
      timeoutMillis: timeoutOf(options),
    });
  } catch (error) {
    if (failureCode(error) === "late") options.onLate?.();
    throw error;
  }
}

/**
 * Makes a call at all endpoints at once, since any of them may hang, be partitioned or be a
 * learner.
 *
 * @returns The first response, or else all errors.
 */
export async function askAnyEndpoint<Response>(
  client: Client,
  options: RequestOptions,
  ask: (call: MemberCallOptions) => Promise<Response>,
): Promise<{ readonly response: Response } | { readonly errors: readonly unknown[] }> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, options.signal ?? done.signal]);
  setMaxListeners(0, signal);
  try {
    const calls = client.endpoints.map((endpoint) =>
      ask({ ...callOptionsOf(options), endpoint, signal }),
    );
    return { response: await Promise.any(calls) };
  } catch (error) {
    return { errors: error instanceof AggregateError ? error.errors : [error] };
  } finally {
    done.abort();
  }
}

/**
 * Why {@link requestPath} has failed: `late` at its time limit, or else Node's code, such as
 * `ECONNREFUSED`.
 */
export function failureCode(error: unknown): string | undefined {
  const cause = error instanceof Error ? error.cause : undefined;
  const code = cause instanceof LateError ? "late" : codeOf(cause);
  return typeof code === "string" ? code : undefined;
}
