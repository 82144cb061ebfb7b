/**
 * Stores a flush in a file of its own, named after its window's length and end:
 * `60000-1800000000000.flush`.
 *
 * ```text
 * 0       4     8         16      20
 * | "QFL1" | crc | samples | count | length and crc of each request | requests
 * ```
 *
 * Numbers are little-endian. The first checksum covers the rest of the header. Each request has its
 * own checksum, so damage to one request loses no other.
 */
import { dirname } from "node:path";
import { crc32c, FixedWidthWriter, joinChunks } from "@quorate/encoding";
import type { FileHandle, FileSystem } from "@quorate/platform";
import type { Flush, FlushWindow } from "../model/flush.ts";
import { readInto, withFile } from "./open-file.ts";

/** What a flush file holds. */
export interface FlushContent {
  /** The samples and the size of all requests, damaged ones included. */
  readonly samples: number;
  readonly sizeBytes: number;
  /** The requests that are intact, and the number of the others. */
  readonly requests: readonly Uint8Array[];
  readonly damaged: number;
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
  await withFile(files, `${path}${partSuffix}`, "create-or-truncate", async (handle) => {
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
  });
  await files.rename(`${path}${partSuffix}`, path);
  await files.syncDirectory(dirname(path));
}

/** Reads a flush file; undefined if its header is damaged. */
export function readFlush(files: FileSystem, path: string): Promise<FlushContent | undefined> {
  return withFile(files, path, "read", async (handle) => {
    const head = await readHead(handle);
    if (head === undefined) return undefined;
    const requests: Uint8Array[] = [];
    let sizeBytes = 0;
    let damaged = 0;
    for (let at = headBytes(0); at < head.length; at += 8) {
      const request = new Uint8Array(head.readUInt32LE(at));
      const isWhole = (await readInto(handle, request, head.length + sizeBytes)) === request.length;
      if (isWhole && crc32c(request) === head.readUInt32LE(at + 4)) requests.push(request);
      else damaged += 1;
      sizeBytes += request.length;
    }
    return { samples: Number(head.readBigUInt64LE(8)), sizeBytes, requests, damaged };
  });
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

/** The bytes of the header; undefined if it is damaged. */
async function readHead(handle: FileHandle): Promise<Buffer | undefined> {
  const start = Buffer.alloc(headBytes(0));
  await readInto(handle, start, 0);
  const sizeBytes = headBytes(start.readUInt32LE(16));
  if (start.readUInt32LE(0) !== magic || sizeBytes > (await handle.sizeBytes())) return undefined;
  const head = Buffer.alloc(sizeBytes);
  await readInto(handle, head, 0);
  return crc32c(head.subarray(8)) === head.readUInt32LE(4) ? head : undefined;
}

function headBytes(requests: number): number {
  return 20 + 8 * requests;
}

/** The bytes "QFL1", with which a flush file begins. */
const magic = 0x314c4651;
/**
 * A large flush is synced after every so many bytes, which lets other work run while it is written.
 */
const syncStepBytes = 8 * 1024 * 1024;
