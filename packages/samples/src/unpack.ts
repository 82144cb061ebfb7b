import { createGunzip, createZstdDecompress, gunzipSync, zstdDecompressSync } from "node:zlib";
import { canUseInternals } from "@quorate/platform";
import { InputError } from "./input-error.ts";
import type { Scratch } from "./scratch.ts";
import { uncompressSnappy } from "./snappy.ts";

type Unpack = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number; readonly scratch?: Scratch | undefined },
) => Uint8Array;

/** The private members of a stream of `node:zlib`. */
interface ZlibStream {
  _outBuffer: Buffer;
  _chunkSize: number;
  readonly _finishFlushFlag: number;
  _processChunk(bytes: Uint8Array, flushFlag: number): Buffer;
}

/** Enough for the 10,000 samples that vmagent sends at most. Unused pages take no memory. */
const roomBytes = 6 * 1024 * 1024;

const gzip: Unpack = (bytes, { maxOutputLength, scratch }) =>
  decompressInto(scratch, () => createGunzip({ maxOutputLength }), bytes) ??
  gunzipSync(bytes, { maxOutputLength });

const unpackers: Readonly<Record<string, Unpack>> = {
  snappy: (bytes, { maxOutputLength, scratch }) =>
    uncompressSnappy(bytes, maxOutputLength, scratch && ((size) => scratch.take("unpacked", size))),
  gzip,
  "x-gzip": gzip,
  zstd: (bytes, { maxOutputLength, scratch }) => {
    const options = { maxOutputLength, rejectGarbageAfterEnd: true };
    return (
      decompressInto(scratch, () => createZstdDecompress(options), bytes) ??
      zstdDecompressSync(bytes, options)
    );
  },
  identity: (bytes) => bytes,
};

/**
 * Decompresses into the scratch memory, or into a new buffer if that is too small. Node's functions
 * allocate twice the size of their result, and offer no other way. So this sets the private fields
 * of a stream, and runs it as they do.
 *
 * @returns Undefined without scratch memory, or if this version of Node has other fields.
 */
function decompressInto(
  scratch: Scratch | undefined,
  createStream: () => object,
  bytes: Uint8Array,
): Uint8Array | undefined {
  if (scratch === undefined || !canUseInternals) return undefined;
  const stream = createStream();
  if (!hasKnownFields(stream)) return undefined;
  stream._outBuffer = Buffer.from(scratch.take("unpacked", roomBytes));
  stream._chunkSize = stream._outBuffer.length;
  return stream._processChunk(bytes, stream._finishFlushFlag);
}

function hasKnownFields(stream: object): stream is ZlibStream {
  return ["_outBuffer", "_chunkSize", "_finishFlushFlag", "_processChunk"].every(
    (name) => name in stream,
  );
}

/** @throws {@link InputError} unless {@link unpack} knows this `content-encoding`. */
export function checkEncoding(encoding: string): void {
  unpackerOf(encoding);
}

function unpackerOf(encoding: string): Unpack {
  const unpacker = Object.hasOwn(unpackers, encoding) ? unpackers[encoding] : undefined;
  if (unpacker !== undefined) return unpacker;
  const problem = `content-encoding is "${encoding}", expected snappy, gzip, zstd or identity`;
  throw new InputError("samples", problem, { status: 415 });
}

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
  const unpacker = unpackerOf(encoding);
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
