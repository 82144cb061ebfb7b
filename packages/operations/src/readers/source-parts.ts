/**
 * The expressions of a source that is too large for one key.
 *
 * They lie in `<folder><id>/<number>`, as JSON lists compressed with Brotli, the rules first. A
 * refresh writes them under a new id. One transaction then replaces the source's own key and
 * deletes the parts of other ids.
 */
import { createHash, randomUUID } from "node:crypto";
import { promisify } from "node:util";
import { brotliCompress, brotliDecompress, constants } from "node:zlib";
import type { CallOptions, Client } from "@quorate/client";
import type { PlacedExpression } from "@quorate/rule-tools";
import { OperationError } from "../io/operation-error.ts";

/** Says where the expressions of a source are. */
export interface Parts {
  readonly id: string;
  readonly count: number;
  /** The number of parts that hold alerts and recording rules. */
  readonly ruleCount: number;
}

/** The limits of one key. */
const maxStoredBytes = 1024 * 1024;
const maxPlainBytes = 32 * 1024 * 1024;
const partExpressions = 10_000;
const maxExpressions = 1_000_000;
const maxParts = 256;

/** The prefix of all parts of the source with this key. */
export function folderOf(key: string): string {
  const hash = createHash("sha256").update(key).digest("hex");
  return `${key.slice(0, key.indexOf("@readers/"))}@reader-parts/${hash}/`;
}

/** Compresses a value. `share` is the part of it that fits into one key; at least 1 if all does. */
export async function pack(
  value: unknown,
): Promise<{ readonly bytes: Uint8Array; readonly share: number }> {
  const plain = Buffer.from(JSON.stringify(value));
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5 };
  const bytes = await promisify(brotliCompress)(plain, { params });
  return { bytes, share: Math.min(maxStoredBytes / bytes.length, maxPlainBytes / plain.length) };
}

/** Reverses {@link pack}. @throws Error if the value is damaged. */
export async function unpack(value: Uint8Array): Promise<unknown> {
  const plain = await promisify(brotliDecompress)(value, { maxOutputLength: maxPlainBytes });
  return JSON.parse(plain.toString());
}

/**
 * Writes expressions in parts, which nobody reads yet.
 * @throws {@link OperationError} if they are too many.
 */
export async function writeParts(
  client: Client,
  key: string,
  expressions: readonly PlacedExpression[],
  call: CallOptions,
): Promise<Parts> {
  const tooLarge = (): OperationError =>
    new OperationError(
      "too-large",
      `Cannot store ${expressions.length} expressions: they exceed the limit of a source, which is ` +
        `${maxExpressions} expressions and ${maxParts} MiB compressed. Export the dashboards to several folders`,
    );
  const split = async (
    all: readonly PlacedExpression[],
    size: number,
  ): Promise<readonly Uint8Array[]> => {
    const values: Uint8Array[] = [];
    for (let first = 0; first < all.length; first += size) {
      const some = all.slice(first, first + size);
      const { bytes, share } = await pack(some);
      if (share < 1 && some.length === 1) throw tooLarge();
      values.push(...(share >= 1 ? [bytes] : await split(some, Math.ceil(some.length / 2))));
    }
    return values;
  };
  if (expressions.length > maxExpressions) throw tooLarge();
  const rules = await split(
    expressions.filter(({ rule }) => rule),
    partExpressions,
  );
  const values = [
    ...rules,
    ...(await split(
      expressions.filter(({ rule }) => !rule),
      partExpressions,
    )),
  ];
  if (values.length > maxParts) throw tooLarge();
  const id = randomUUID();
  for (const [index, value] of values.entries())
    await client.put(`${folderOf(key)}${id}/${index}`, value, call);
  return { id, count: values.length, ruleCount: rules.length };
}

/**
 * Reads the first parts of a source, at the revision of its own key. Returns undefined for a
 * missing part.
 */
export async function readParts(
  client: Client,
  key: string,
  { id, count }: Pick<Parts, "id" | "count">,
  call: CallOptions & { readonly revision: number },
): Promise<readonly (Uint8Array | undefined)[]> {
  const values = [];
  for (let index = 0; index < count; index++)
    values.push((await client.get(`${folderOf(key)}${id}/${index}`, call))?.value);
  return values;
}
