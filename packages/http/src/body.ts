import type { IncomingMessage } from "node:http";
import { messageOf } from "@quorate/platform";
import { HttpError } from "./http-error.ts";
import { type JsonLimits, jsonLimitProblem } from "./json-limits.ts";

/** Reads the body of a request. @throws {@link HttpError} 413 if it has more bytes than allowed. */
export async function readBody(request: IncomingMessage, maxBytes: number): Promise<Uint8Array> {
  const tooLarge = (): Error => new HttpError(413, `The body is larger than ${maxBytes} bytes`);
  if (Number(request.headers["content-length"] ?? 0) > maxBytes) throw tooLarge();
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  // The connection must stay open for the response.
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    const bytes: Uint8Array = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
    sizeBytes += bytes.length;
    if (sizeBytes > maxBytes) throw tooLarge();
    chunks.push(bytes);
  }
  return Buffer.concat(chunks);
}

/** What {@link readJson} needs of a schema of zod. */
export interface Schema<Value> {
  safeParse(
    value: unknown,
  ):
    | { readonly success: true; readonly data: Value }
    | { readonly success: false; readonly error: { readonly issues: readonly SchemaIssue[] } };
}

interface SchemaIssue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/**
 * Reads a body in JSON.
 *
 * @throws {@link HttpError} 413 past a limit, 400 if it is not JSON or does not fit the schema.
 */
export async function readJson<Value>(
  request: IncomingMessage,
  limits: JsonLimits & { readonly maxBytes: number },
  schema: Schema<Value>,
): Promise<Value> {
  const body = await readBody(request, limits.maxBytes);
  const problem = jsonLimitProblem(body, limits);
  if (problem !== undefined) throw new HttpError(413, `The body has ${problem}`);
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder().decode(body));
  } catch (error) {
    throw new HttpError(400, `The body is not JSON: ${messageOf(error)}`);
  }
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const issues = result.error.issues.slice(0, 10);
  const problems = issues.map(({ path, message }) => `${path.join(".") || "body"}: ${message}`);
  throw new HttpError(400, problems.join("; "));
}
