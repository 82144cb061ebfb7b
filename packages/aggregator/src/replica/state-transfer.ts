/**
 * Passes the state of an instance to another one, over HTTP:
 *
 * ```text
 * | length, 4 bytes | part | length | part | … | 0
 * ```
 *
 * The 0 at the end tells a whole state from one that was cut.
 */
import { get } from "node:http";
import type { PassedState } from "../aggregate/saved-state.ts";
import { decodeState, encodeState } from "./journal.ts";

/** Where an instance serves its state. */
export const statePath = "/api/v1/state";

/** A transfer in which nothing moves for so long has failed. */
export const transferSilenceMillis = 30_000;

/** Encodes a state for another instance. */
export async function* encodeTransfer(state: AsyncIterable<PassedState>): AsyncGenerator<Buffer> {
  for await (const part of state) {
    const bytes = encodeState(part);
    yield Buffer.concat([lengthOf(bytes.length), bytes]);
  }
  yield lengthOf(0);
}

/**
 * Fetches the state of another instance.
 *
 * @param url - Where it listens.
 * @param authorization - Proves that this one is a replica.
 * @throws Error if it does not answer, or not with all of it.
 */
export async function* fetchState(
  url: string,
  signal: AbortSignal,
  authorization?: string,
): AsyncGenerator<PassedState> {
  const chunks = await open(new URL(statePath, url), signal, authorization);
  let buffered = Buffer.alloc(0);
  for await (const chunk of chunks) {
    buffered = Buffer.concat([buffered, chunk]);
    while (buffered.length >= 4) {
      const length = buffered.readUInt32LE(0);
      if (length === 0) return;
      if (buffered.length < 4 + length) break;
      yield decodeState(buffered.subarray(4, 4 + length));
      buffered = buffered.subarray(4 + length);
    }
  }
  throw new Error(`Cannot take over the state of ${new URL(url).origin}: the response was cut`);
}

function open(
  url: URL,
  signal: AbortSignal,
  authorization?: string,
): Promise<AsyncIterable<Buffer>> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): Error =>
      new Error(`Cannot take over the state of ${url.origin}: ${reason}`);
    const headers = authorization === undefined ? {} : { authorization };
    const request = get(url, { signal, headers, timeout: transferSilenceMillis }, (response) => {
      if (response.statusCode === 200) resolve(response);
      else {
        response.resume();
        reject(fail(`the status is ${response.statusCode}, expected 200`));
      }
    });
    request.on("timeout", () => request.destroy(fail("it is silent")));
    request.on("error", reject);
  });
}

function lengthOf(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32LE(length);
  return bytes;
}
