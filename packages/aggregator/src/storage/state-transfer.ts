/**
 * Transfers the state of an instance to a replica, over HTTP:
 *
 * ```text
 * | length, 4 bytes | part | length | part | … | 0
 * ```
 *
 * The final 0 tells a complete state from a truncated one.
 */
import type http from "node:http";
import type { ConnectionOptions } from "node:tls";
import { HttpError, isUnverified, send } from "@quorate/http";
import { messageOf } from "@quorate/platform";
import type { Flush } from "../model/flush.ts";
import type { TransferredState } from "./saved-state.ts";
import { decodeState, encodeState } from "./state-format.ts";

/** The HTTP path at which an instance serves its state. */
export const statePath = "/api/v1/state";
/**
 * The path at which an instance serves the series that budgets have admitted, for `?places=all` or
 * `direct`.
 */
export const placesPath = "/api/v1/state/budgets";
/**
 * The path at which an instance serves its last results before a move of shards, for
 * `?window=MILLIS&after=MILLIS`.
 */
export const lastFlushPath = "/api/v1/state/last-results";

/** Reads the query of {@link lastFlushPath}. @throws {@link HttpError} 400 if it is malformed. */
export function parseWindowQuery(query: URLSearchParams): {
  readonly windowMillis: number;
  readonly afterMillis: number;
} {
  const millisOf = (name: string, min: number): number => {
    const text = query.get(name) ?? "";
    if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
    const expected = `a whole number of milliseconds, at least ${min}`;
    throw new HttpError(400, `"${name}" is "${text.slice(0, 40)}", expected ${expected}`);
  };
  return { windowMillis: millisOf("window", 1), afterMillis: millisOf("after", 0) };
}

/** A transfer fails if no bytes move for this long. */
export const transferSilenceMillis = 30_000;

/** The parts in which a flush is transferred, one for each request. */
export function* partsOfFlush({ requests, ...results }: Flush): Generator<TransferredState> {
  for (const [index, request] of requests.entries()) {
    const hasMore = index < requests.length - 1;
    yield { part: "results", results: { ...results, requests: [request] }, hasMore };
  }
}

/** Encodes a state for another instance. */
export async function* encodeTransfer(
  state: AsyncIterable<TransferredState> | Iterable<TransferredState>,
): AsyncGenerator<Buffer> {
  for await (const part of state) {
    const bytes = encodeState(part);
    yield Buffer.concat([lengthOf(bytes.length), bytes]);
  }
  yield lengthOf(0);
}

/**
 * Decodes the output of {@link encodeTransfer}.
 *
 * @returns Whether the state was complete.
 * @throws StateFormatError for a part that cannot be read.
 */
export async function* decodeTransfer(
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<TransferredState, boolean> {
  for await (const frames of readFrames(chunks)) {
    for (const frame of frames) {
      if (frame.length === 0) return true;
      yield decodeState(frame);
    }
  }
  return false;
}

/**
 * Cuts a stream into frames, each of which follows its length, and yields those that arrive
 * together. An incomplete last one is left out.
 */
export async function* readFrames(
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<readonly Buffer[]> {
  let pending: Buffer[] = [];
  let missingBytes = 4;
  for await (const chunk of chunks) {
    pending.push(chunk);
    missingBytes -= chunk.length;
    // Concatenate only once a part is complete; doing so for every chunk would take quadratic time.
    if (missingBytes > 0) continue;
    const frames: Buffer[] = [];
    let buffered = pending.length === 1 ? chunk : Buffer.concat(pending);
    for (;;) {
      const length = buffered.length < 4 ? undefined : buffered.readUInt32LE(0);
      missingBytes = 4 + (length ?? 0) - buffered.length;
      if (length === undefined || missingBytes > 0) break;
      frames.push(buffered.subarray(4, 4 + length));
      buffered = buffered.subarray(4 + length);
    }
    pending = buffered.length === 0 ? [] : [buffered];
    if (frames.length > 0) yield frames;
  }
}

/** An instance has responded with another status than 200. */
export class StatusError extends Error {
  override readonly name = "StatusError";
  readonly status: number;

  constructor(url: URL, status: number) {
    super(
      `The request for ${url.origin}${url.pathname} failed: the status is ${status}, expected 200`,
    );
    this.status = status;
  }
}

/** How to make a request to another instance. */
export interface RequestOptions {
  readonly signal: AbortSignal;
  readonly authorization: string | undefined;
  /** TLS options to try in turn, until one verifies the instance's certificate. */
  readonly tls: readonly ConnectionOptions[];
  /** @default "GET" */
  readonly method?: string;
  readonly body?: Uint8Array;
  /** Whether the caller goes on writing the request after the response has begun. @default false */
  readonly isOpenEnded?: boolean;
}

/**
 * Makes a request to another instance, and waits for the head of its response.
 * @throws Error; StatusError
 */
export async function openRequest(
  url: URL,
  options: RequestOptions,
): Promise<{ readonly request: http.ClientRequest; readonly response: http.IncomingMessage }> {
  const { authorization, isOpenEnded, ...rest } = options;
  const { status, request, body } = await send({
    ...rest,
    ...(isOpenEnded === true && { body: (own) => own.flushHeaders() }),
    url,
    headers: authorization === undefined ? {} : { authorization },
    silenceMillis: transferSilenceMillis,
  }).catch((error: unknown) => {
    if (!isUnverified(error)) throw error;
    const problem = `${messageOf(error)}; expected a certificate for that host from a CA in --cacert`;
    throw new Error(`The request for ${url.origin}${url.pathname} failed: ${problem}`);
  });
  if (status === 200) return { request, response: body };
  body.resume();
  throw new StatusError(url, status);
}

/** The four bytes that precede a frame. */
export function lengthOf(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32LE(length);
  return bytes;
}
