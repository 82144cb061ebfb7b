/**
 * Stores a flush in a file of its own, named after its window's length and end:
 * `60000-1800000000000.flush`.
 *
 * ```text
 * 0       4     8         16      20
 * | "QFL1" | crc | samples | count | length and crc of each request | requests
 * ```
 *
 * Numbers are little-endian. The first checksum covers the rest of the header. Each request has its own
 * checksum, so damage to one request loses no other.
 */
import { dirname } from "node:path";
import { crc32c, FixedWidthWriter, joinChunks } from "@quorate/encoding";
import type { FileHandle, FileSystem } from "@quorate/platform";
import type { Flush, FlushWindow } from "../model/flush.ts";

/** The header of a flush file. */
export interface FlushHead {
  readonly samples: number;
  /** The total size of the requests. */
  readonly sizeBytes: number;
  readonly requests: readonly { readonly length: number; readonly crc: number }[];
}

/** The suffix of a file that is still being written. */
export const partSuffix = ".part";

export function flushFileName({ windowMillis, endMillis }: FlushWindow): string {
  return `${windowMillis}-${endMillis}.flush`;
}

/** Parses a name made by {@link flushFileName}; undefined for any other name. */
export function parseFlushFileName(name: string): FlushWindow | undefined {
  const match = /^(\d{1,15})-(\d{1,15})\.flush$/.exec(name);
  return match === null
    ? undefined
    : { windowMillis: Number(match[1]), endMillis: Number(match[2]) };
}

/** Writes a flush file atomically. Once the promise resolves, the file survives a power cut. */
export async function writeFlush(files: FileSystem, path: string, flush: Flush): Promise<void> {
  const handle = await files.open(`${path}${partSuffix}`, "create-or-truncate");
  try {
    let position = 0;
    let chunks = [encodeHead(flush)];
    const writeAndSync = (): Promise<void> => {
      handle.writeSync(chunks, position);
      for (const { length } of chunks) position += length;
      chunks = [];
      return handle.datasync();
    };
    let waitingBytes = 0;
    for (const request of flush.requests) {
      if (waitingBytes >= syncStepBytes) {
        await writeAndSync();
        waitingBytes = 0;
      }
      chunks.push(request);
      waitingBytes += request.length;
    }
    await writeAndSync();
  } finally {
    await handle.close();
  }
  await files.rename(`${path}${partSuffix}`, path);
  await files.syncDirectory(dirname(path));
}

/** Reads only the header of a flush file; undefined if it is damaged. */
export function readFlushHead(files: FileSystem, path: string): Promise<FlushHead | undefined> {
  return withFile(files, path, readHead);
}

/** Reads the intact requests of a flush file and counts the others; undefined if the header is damaged. */
export function readFlushRequests(
  files: FileSystem,
  path: string,
): Promise<{ readonly intact: readonly Uint8Array[]; readonly damaged: number } | undefined> {
  return withFile(files, path, async (handle) => {
    const head = await readHead(handle);
    if (head === undefined) return undefined;
    const intact: Uint8Array[] = [];
    let position = headBytes(head.requests.length);
    for (const { length, crc } of head.requests) {
      const request = await readBytes(handle, position, length);
      position += length;
      if (request.length === length && crc32c(request) === crc) intact.push(request);
    }
    return { intact, damaged: head.requests.length - intact.length };
  });
}

async function withFile<T>(
  files: FileSystem,
  path: string,
  read: (handle: FileHandle) => Promise<T>,
): Promise<T> {
  const handle = await files.open(path, "read");
  try {
    return await read(handle);
  } finally {
    await handle.close();
  }
}

function encodeHead({ samples, requests }: Flush): Uint8Array {
  const rest = new FixedWidthWriter(headBytes(requests.length));
  rest.safeInteger(samples);
  rest.u32(requests.length);
  for (const request of requests) {
    rest.u32(request.length);
    rest.u32(crc32c(request));
  }
  const bytes = joinChunks(rest.finish());
  const start = new FixedWidthWriter(8);
  start.u32(magic);
  start.u32(crc32c(bytes));
  return joinChunks([...start.finish(), bytes]);
}

async function readHead(handle: FileHandle): Promise<FlushHead | undefined> {
  const start = viewOf(await readBytes(handle, 0, headBytes(0)));
  if (start.byteLength < headBytes(0) || start.getUint32(0, true) !== magic) return undefined;
  const count = start.getUint32(16, true);
  if (headBytes(count) > (await handle.sizeBytes())) return undefined;
  const bytes = await readBytes(handle, 0, headBytes(count));
  if (crc32c(bytes.subarray(8)) !== start.getUint32(4, true)) return undefined;
  const head = viewOf(bytes);
  const requests = Array.from({ length: count }, (_, i) => ({
    length: head.getUint32(headBytes(i), true),
    crc: head.getUint32(headBytes(i) + 4, true),
  }));
  return {
    samples: head.getUint32(12, true) * 2 ** 32 + head.getUint32(8, true),
    sizeBytes: requests.reduce((sum, { length }) => sum + length, 0),
    requests,
  };
}

/** Reads `length` bytes; fewer only where the file ends. */
async function readBytes(
  handle: FileHandle,
  position: number,
  length: number,
): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let filled = 0;
  while (filled < length) {
    const count = await handle.read(bytes.subarray(filled), position + filled);
    if (count === 0) break;
    filled += count;
  }
  return bytes.subarray(0, filled);
}

function headBytes(requests: number): number {
  return 20 + 8 * requests;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** The bytes "QFL1", with which a flush file begins. */
const magic = 0x314c4651;
/** A large flush is synced after every so many bytes, which lets other work run while it is written. */
const syncStepBytes = 8 * 1024 * 1024;
