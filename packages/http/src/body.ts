import type { IncomingMessage } from "node:http";
import { messageOf } from "@quorate/platform";
import { HttpError } from "./http-error.ts";
import { type JsonLimits, jsonLimitProblem } from "./json-limits.ts";

/** Reads the body of a request. @throws {@link HttpError} 413 if it has more bytes than allowed. */
export function readBody(request: IncomingMessage, maxBytes: number): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const tooLarge = (): Error => new HttpError(413, `The body is larger than ${maxBytes} bytes`);
    if (Number(request.headers["content-length"] ?? 0) > maxBytes) throw tooLarge();
    const endEarly = (): void => {
      if (request.readableEnded) resolve(Buffer.alloc(0));
      else reject(request.errored ?? new Error("The connection ended within the body"));
    };
    if (request.destroyed || request.readableEnded) return endEarly();
    const chunks: Uint8Array[] = [];
    let sizeBytes = 0;
    // Hot: events cost less than an iterator.
    const add = (chunk: Uint8Array | string): void => {
      const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
      sizeBytes += bytes.length;
      if (sizeBytes <= maxBytes) return void chunks.push(bytes);
      // The connection must stay open for the response.
      request.off("data", add).pause();
      chunks.length = 0;
      reject(tooLarge());
    };
    request.on("data", add).on("error", reject).on("close", endEarly);
    request.resume().on("end", () => {
      request.off("close", endEarly);
      resolve(chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks));
    });
  });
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
