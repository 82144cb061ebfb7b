import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Patience } from "./patience.ts";

const chunkLength = 256 * 1024;
/** How long a client may take to read a chunk. */
const drainMillis = 30_000;

/**
 * Sends JSON of any size with status 200, no faster than the client reads it. Nothing is sent
 * before the first chunk is full, so an early failure still gets its own status.
 *
 * @param headers - Names and values in turn.
 */
export async function sendParts(
  response: ServerResponse,
  headers: readonly string[],
  parts: AsyncIterable<string>,
  { call, renew }: Patience,
): Promise<void> {
  const head = ["Content-Type", "application/json", ...headers];
  let chunk = "";
  for await (const part of parts) {
    chunk += part;
    if (chunk.length < chunkLength) continue;
    if (!response.headersSent) response.writeHead(200, head);
    renew(drainMillis);
    if (!response.write(chunk)) await once(response, "drain", { signal: call.signal });
    renew();
    chunk = "";
  }
  if (!response.headersSent)
    response.writeHead(200, [...head, "Content-Length", String(Buffer.byteLength(chunk))]);
  response.end(chunk);
}
