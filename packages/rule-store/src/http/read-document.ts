import type { IncomingMessage } from "node:http";

import { HttpError, readBody } from "@quorate/http";

/** YAML takes ten times as long to read as JSON, and other requests wait meanwhile. */
const maxYamlBytes = 64 * 1024;

/**
 * Reads a body with rules.
 *
 * @throws {@link HttpError} 413 if it has more bytes than allowed; 400 if it is long and not JSON.
 */
export async function readDocument(
  request: IncomingMessage,
  maxBytes: number,
): Promise<Uint8Array> {
  const body = await readBody(request, maxBytes);
  try {
    if (body.length > maxYamlBytes)
      JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new HttpError(400, `A body of more than ${maxYamlBytes} bytes must be JSON: ${why}`);
  }
  return body;
}
