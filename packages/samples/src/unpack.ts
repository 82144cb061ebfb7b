import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { InputError } from "./input-error.ts";
import type { Scratch } from "./scratch.ts";
import { uncompressSnappy } from "./snappy.ts";

type Unpack = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number; readonly scratch?: Scratch | undefined },
) => Uint8Array;

const unpackers: Readonly<Record<string, Unpack>> = {
  snappy: (bytes, { maxOutputLength, scratch }) =>
    uncompressSnappy(bytes, maxOutputLength, scratch && ((size) => scratch.take("unpacked", size))),
  gzip: gunzipSync,
  "x-gzip": gunzipSync,
  zstd: (bytes, { maxOutputLength }) =>
    zstdDecompressSync(bytes, { maxOutputLength, rejectGarbageAfterEnd: true }),
  identity: (bytes) => bytes,
};

/**
 * Decompresses a request body.
 *
 * @param encoding - The value of the header `content-encoding`.
 * @throws {@link InputError} if the encoding is unknown, the body is corrupt, or the result exceeds
 *   `maxOutputLength`.
 */
export function unpack(
  bytes: Uint8Array,
  encoding: string,
  maxOutputLength: number,
  scratch?: Scratch,
): Uint8Array {
  const unpacker = Object.hasOwn(unpackers, encoding) ? unpackers[encoding] : undefined;
  if (unpacker === undefined) {
    const problem = `content-encoding is "${encoding}", expected snappy, gzip, zstd or identity`;
    throw new InputError("samples", problem, { status: 415 });
  }
  let unpacked: Uint8Array | undefined;
  try {
    unpacked = unpacker(bytes, { maxOutputLength, scratch });
  } catch (cause) {
    if (!(cause instanceof RangeError)) {
      const problem = `${bytes.length} bytes are not ${encoding}, as content-encoding says`;
      throw new InputError("samples", problem, { cause });
    }
  }
  if (unpacked === undefined || unpacked.length > maxOutputLength) {
    const problem = `they are larger than ${maxOutputLength} bytes, expected smaller requests`;
    throw new InputError("samples", problem, { status: 413 });
  }
  return unpacked;
}
