import { setMaxListeners } from "node:events";
import type { ConnectionOptions } from "node:tls";
import type { CallOptions, Client, MemberCallOptions } from "@quorate/client";
import { request, withTimeLimit } from "@quorate/operations/io";
import { messageOf, redactUrls } from "@quorate/platform";

/** How to reach members and aggregators over HTTP. */
export interface Reach {
  /** For `https`. With it, an endpoint `host:port` means `https`. @default Node's authorities */
  readonly tls?: ConnectionOptions | undefined;
  /** For each request. @default 5000 */
  readonly timeoutMillis?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** This host's clock, in Unix milliseconds. @default Date.now */
  readonly now?: (() => number) | undefined;
}

/** How long one request may take. The default allows for four round trips of a second. */
export function timeoutOf({ timeoutMillis = 5_000 }: Reach): number {
  return timeoutMillis;
}

/** The same limits for a call to the store. */
export function callOf(reach: Reach): CallOptions {
  const { signal } = reach;
  return { deadlineMillis: timeoutOf(reach), ...(signal !== undefined && { signal }) };
}

/** Gets a path below a URL. @throws Failure if nothing responds. */
export async function get(base: string, path: string, reach: Reach): ReturnType<typeof request> {
  const url = new URL(path, base.replace(/\/*$/, "/"));
  const tls = url.protocol === "https:" ? reach.tls : undefined;
  return await request({ url, signal: withTimeLimit(reach.signal, timeoutOf(reach)), tls });
}

/**
 * Makes a call at each endpoint, since one may hang, be cut off or be a learner.
 *
 * @returns The first response, or else all errors.
 */
export async function askAny<Response>(
  client: Client,
  reach: Reach,
  ask: (options: MemberCallOptions) => Promise<Response>,
): Promise<{ readonly response: Response } | { readonly errors: readonly unknown[] }> {
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, reach.signal ?? done.signal]);
  setMaxListeners(0, signal);
  try {
    const calls = client.endpoints.map((endpoint) => ask({ ...callOf(reach), endpoint, signal }));
    return { response: await Promise.any(calls) };
  } catch (error) {
    return { errors: error instanceof AggregateError ? error.errors : [error] };
  } finally {
    done.abort();
  }
}

/** Why a request to the store or over HTTP has failed, without secrets. */
export function whyNot(error: unknown): string {
  return redactUrls(messageOf(error).replace(/^\/\S+ failed: /, ""));
}
