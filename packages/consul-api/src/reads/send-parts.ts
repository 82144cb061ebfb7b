import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { securityHeaders } from "@quorate/http";
import type { Patience } from "./patience.ts";

const jsonHeaders = [...securityHeaders.flat(), "Content-Type", "application/json"];
const chunkBytes = 256 * 1024;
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
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { call, renew }: Patience,
): Promise<void> {
  const head = [...jsonHeaders, ...headers];
  const unsent: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of parts) {
    unsent.push(part);
    bytes += part.length;
    if (bytes < chunkBytes) continue;
    if (!response.headersSent) response.writeHead(200, head);
    renew(drainMillis);
    const chunk = unsent.length === 1 ? part : Buffer.concat(unsent);
    unsent.length = bytes = 0;
    if (!response.write(chunk)) await once(response, "drain", { signal: call.signal });
    renew();
  }
  if (!response.headersSent) response.writeHead(200, [...head, "Content-Length", String(bytes)]);
  response.end(Buffer.concat(unsent));
}
