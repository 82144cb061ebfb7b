import type { IncomingMessage } from "node:http";

import { HttpError, jsonLimitProblem, readBody } from "@quorate/http";
import { messageOf } from "@quorate/platform";

/** YAML takes ten times as long to read as JSON, and other requests wait meanwhile. */
export const maxYamlBytes: number = 64 * 1024;
/** The limits of a rule document, checked here before the JSON is parsed. */
const jsonLimits = { maxDepth: 64, maxValues: 250_000, maxMembers: 1_000 };

/**
 * Reads a body with rules.
 *
 * @throws {@link HttpError} 413 past a limit; 400 if it is long and not JSON.
 */
export async function readDocument(
  request: IncomingMessage,
  maxBytes: number,
): Promise<Uint8Array> {
  const body = await readBody(request, maxBytes);
  if (body.length <= maxYamlBytes) return body;
  const problem = jsonLimitProblem(body, jsonLimits);
  if (problem !== undefined) throw new HttpError(413, `The body has ${problem}`);
  try {
    JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch (error) {
    const why = messageOf(error);
    throw new HttpError(400, `A body of more than ${maxYamlBytes} bytes must be JSON: ${why}`);
  }
  return body;
}
