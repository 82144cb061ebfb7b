/**
 * Bodies as Consul reads them: names in any case and with or without underscores, null for absent.
 */
import type { IncomingMessage } from "node:http";
import { toText } from "@quorate/client";
import { HttpError, jsonLimitProblem, readBody } from "@quorate/http";
import { messageOf, parseDuration } from "@quorate/platform";
import { z } from "zod";

/** Limits of a body, other than a value of the key-value store. */
export const bodyLimits = { maxBytes: 524_288, maxDepth: 16, maxValues: 10_000 } as const;

/**
 * An object with these fields, which are named in lower case. Others are ignored: newer clients
 * send more.
 */
export function fields<Shape extends z.ZodRawShape>(
  shape: Shape,
): z.ZodType<z.output<z.ZodObject<Shape>>> {
  return z.preprocess((value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
    const given: Record<string, unknown> = {};
    for (const [name, each] of Object.entries(value))
      if (each !== null) given[name.toLowerCase().replaceAll("_", "")] = each;
    return given;
  }, z.object(shape));
}

/** Compiles a schema for its first value. That takes milliseconds, which many bodies repay. */
export function compiled<Value>(schema: z.ZodType<Value>): z.ZodType<Value> {
  return z.lazy(() => z.compile(schema));
}

/** A string that may be absent. */
export const text: z.ZodType<string> = z.string().default("");

/** A boolean that may be absent. */
export const flag: z.ZodType<boolean> = z.boolean().default(false);

/** Milliseconds, from a text such as `1m30s` or a number of nanoseconds; 0 if absent. */
export const duration: z.ZodType<number> = z
  .union([z.string(), z.number()])
  .transform((value) =>
    typeof value === "number" ? value / 1e6 : (parseDuration(value || "0") ?? -1),
  )
  .refine((millis) => millis >= 0, "invalid duration: expected one such as 10s")
  .default(0);

/** Checks a value. @throws HttpError 400 that names the fields. */
export function parseWith<Value>(schema: z.ZodType<Value>, value: unknown): Value {
  const { data, error } = schema.safeParse(value);
  if (error === undefined) return data;
  const problems = error.issues
    .slice(0, 10)
    .map(({ path, message }) => `${path.join(".") || "body"}: ${message}`);
  throw new HttpError(400, `Request decode failed: ${problems.join("; ")}`);
}

/** Parses JSON within the limits. No text at all counts as `{}`. @throws HttpError 400, 413 */
export function parseJson(bytes: Uint8Array): unknown {
  const problem = jsonLimitProblem(bytes, bodyLimits);
  if (problem !== undefined) throw new HttpError(413, `The body has ${problem}`);
  // Flags have 64 bits, which a number cannot hold.
  const json = toText(bytes).replace(/(?<!\\)("flags"\s{0,20}:\s{0,20})(\d{16,20})\b/gi, '$1"$2"');
  try {
    return JSON.parse(json.trim() || "{}") ?? {};
  } catch (error) {
    throw new HttpError(400, `Request decode failed: ${messageOf(error)}`);
  }
}

/** Reads a body as JSON, whatever its content type. @throws HttpError 400, 413 */
export async function readFields<Value>(
  request: IncomingMessage,
  schema: z.ZodType<Value>,
): Promise<Value> {
  return parseWith(schema, parseJson(await readBody(request, bodyLimits.maxBytes)));
}
