import type { ServerResponse } from "node:http";

/** Ends a response with plain text, or with text of another type. */
export function respondWithText(
  response: ServerResponse,
  status: number,
  text: string,
  type: string = "text/plain; charset=utf-8",
): void {
  if ((status === 503 || status === 429) && !response.hasHeader("Retry-After"))
    response.setHeader("Retry-After", "1");
  response.writeHead(status, { "Content-Type": type, "Content-Length": Buffer.byteLength(text) });
  response.end(toSendable(text));
}

/**
 * A long text as bytes. Until its client has read it, Node would keep both the text and a copy that
 * the process cannot count.
 */
export function toSendable(text: string): string | Buffer {
  return text.length < 65_536 ? text : Buffer.from(text);
}

/** Ends a response with a value in JSON. */
export function respondWithJson(response: ServerResponse, status: number, value: unknown): void {
  respondWithText(response, status, JSON.stringify(value), "application/json");
}
