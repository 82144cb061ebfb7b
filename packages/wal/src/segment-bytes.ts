import { FileSystemError, type FileHandle, type FileSystem } from "@quorate/platform";
import { WalCorruptError } from "./errors.ts";

/** The content of a segment file. */
export interface SegmentBytes {
  /** The whole file. Zeros at its end take no memory until they are read. */
  readonly bytes: Uint8Array;
  /** The offset after the last byte that is not zero. */
  readonly writtenEnd: number;
}

/**
 * Reads a whole file.
 *
 * Segments have their full length from the start, so a new one is nearly all zeros. They are not
 * copied: touching 64 MiB of fresh memory would take longer than the rest of opening the log. The
 * file is read synchronously, because nothing else runs yet and a thread would take twice as long.
 *
 * @throws FileSystemError on any read error; a partly read file is never used.
 */
export async function readSegment(files: FileSystem, path: string): Promise<SegmentBytes> {
  const handle = await files.open(path, "read");
  try {
    return await readAll(handle, path);
  } finally {
    await handle.close();
  }
}

async function readAll(handle: FileHandle, path: string): Promise<SegmentBytes> {
  const sizeBytes = await handle.sizeBytes();
  if (sizeBytes >= 2 ** 32) {
    throw new WalCorruptError({ path, offset: 0, problem: `it is ${sizeBytes} bytes long` });
  }
  // V8 counts other arrays, and would collect garbage at once for one of 64 MiB.
  const bytes = new Uint8Array(new SharedArrayBuffer(sizeBytes));
  const step = new Uint8Array(Math.min(stepBytes, sizeBytes));
  let writtenEnd = 0;
  for (let at = 0; at < sizeBytes;) {
    const count = handle.readSync(step.subarray(0, sizeBytes - at), at);
    if (count === 0) throw new FileSystemError("read", path, "EIO");
    const length = lengthWithoutZeros(step.subarray(0, count));
    if (length > 0) {
      bytes.set(step.subarray(0, length), at);
      writtenEnd = at + length;
    }
    at += count;
  }
  return { bytes, writtenEnd };
}

/** The length without the zeros at the end. */
export function lengthWithoutZeros(bytes: Uint8Array): number {
  let length = bytes.length;
  for (const blockBytes of [zeros.length, 4096]) {
    while (length >= blockBytes) {
      const block = bytes.subarray(length - blockBytes, length);
      if (Buffer.compare(block, zeros.subarray(0, blockBytes)) !== 0) break;
      length -= blockBytes;
    }
  }
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length;
}

/** A step is small enough to fit into the cache of a processor. */
const stepBytes = 512 * 1024;
const zeros = new Uint8Array(128 * 1024);
