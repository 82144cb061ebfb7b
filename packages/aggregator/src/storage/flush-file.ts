/**
 * A flush in a file of its own, named after its window: `60000-1800000000000.flush`.
 *
 * ```text
 * 0       4     8         16      20
 * | "QFL1" | crc | samples | count | length and crc of each request | requests
 * ```
 *
 * Little-endian. The first checksum is that of the rest of the head, up to the requests. So a
 * damaged request takes no other with it.
 */
import { dirname } from "node:path";
import { crc32c, FixedWidthWriter, joinChunks } from "@quorate/encoding";
import type { FileHandle, FileSystem } from "@quorate/platform";
import type { Flush, FlushWindow } from "../model/flush.ts";

/** What the head of a file says. */
export interface FlushHead {
  readonly samples: number;
  /** Of all requests. */
  readonly sizeBytes: number;
  readonly requests: readonly { readonly length: number; readonly crc: number }[];
}

/** A file that is not complete has this at the end of its name. */
export const partSuffix = ".part";

/** See the top of this file. */
export function flushFileName({ windowMillis, endMillis }: FlushWindow): string {
  return `${windowMillis}-${endMillis}.flush`;
}

/** The opposite of {@link flushFileName}; undefined for other names. */
export function parseFlushFileName(name: string): FlushWindow | undefined {
  const match = /^(\d{1,15})-(\d{1,15})\.flush$/.exec(name);
  return match === null
    ? undefined
    : { windowMillis: Number(match[1]), endMillis: Number(match[2]) };
}

/**
 * Writes a flush, which is then there whole or not at all. Once this has resolved, it survives a
 * power cut.
 */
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

/** Reads what a file holds, without the requests; undefined if the head is damaged. */
export function readFlushHead(files: FileSystem, path: string): Promise<FlushHead | undefined> {
  return withFile(files, path, readHead);
}

/** Reads the requests of a flush that are intact; undefined if the head is damaged. */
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

/** "QFL1". */
const magic = 0x314c4651;
/** Waiting for the disk in between lets other work go on. */
const syncStepBytes = 8 * 1024 * 1024;
