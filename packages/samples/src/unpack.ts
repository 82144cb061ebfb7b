import * as zlib from "node:zlib";
import { InputError } from "./input-error.ts";
import type { Scratch } from "./scratch.ts";
import { uncompressSnappy } from "./snappy.ts";
import { zstdFrames } from "./zstd-frames.ts";

type Unpack = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number; readonly scratch?: Scratch | undefined },
) => Uint8Array;

/** The Zstandard decompressor; undefined before Node 22.15, which added it. */
const unpackZstd = frameByFrame(toUnpack(Reflect.get(zlib, "zstdDecompressSync")));

const unpackers: Readonly<Record<string, Unpack | undefined>> = {
  snappy: (bytes, { maxOutputLength, scratch }) =>
    uncompressSnappy(bytes, maxOutputLength, scratch && ((size) => scratch.take("unpacked", size))),
  gzip: zlib.gunzipSync,
  "x-gzip": zlib.gunzipSync,
  zstd: unpackZstd,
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
    const known = `snappy, gzip${unpackZstd === undefined ? "" : ", zstd"} or identity`;
    const problem = `content-encoding is "${encoding}", expected ${known}`;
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

function frameByFrame(unpackFrame: Unpack | undefined): Unpack | undefined {
  if (unpackFrame === undefined) return undefined;
  return (bytes, { maxOutputLength }) => {
    let left = maxOutputLength;
    const parts = zstdFrames(bytes).map((frame) => {
      const part = unpackFrame(frame, { maxOutputLength: Math.max(left, 1) });
      left -= part.length;
      return part;
    });
    return Buffer.concat(parts);
  };
}

function toUnpack(value: unknown): Unpack | undefined {
  return typeof value === "function" ? (value as Unpack) : undefined;
}
