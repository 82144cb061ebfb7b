/**
 * A file of records, written one after the other. Each has its length and checksum in front:
 *
 * ```text
 * | length, 4 bytes | crc32c, 4 bytes | bytes | length …
 * ```
 *
 * When a process dies, the last record may be incomplete. It is left out when the file is read.
 */
import { crc32c } from "@quorate/encoding";
import type { FileHandle, FileSystem } from "@quorate/platform";
import { readInto, withFile } from "./open-file.ts";

const headBytes = 8;
const readBytes = 4 * 1024 * 1024;
const stepBytes = 4 * 1024 * 1024;

/**
 * Appends records to a file. They survive a crash of the process, and after `datasync` a power cut.
 */
export class RecordWriter {
  readonly #handle: FileHandle;
  #position = 0;

  private constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** Creates a file, or truncates the existing one. */
  static async create(files: FileSystem, path: string): Promise<RecordWriter> {
    return new RecordWriter(await files.open(path, "create-or-truncate"));
  }

  get sizeBytes(): number {
    return this.#position;
  }

  /** Appends one record, which is the concatenation of `parts`. */
  append(parts: readonly Uint8Array[]): void {
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    const checksum = parts.reduce((crc, part) => crc32c(part, crc), 0);
    this.#handle.writeSync([headOf(length, checksum), ...parts], this.#position);
    this.#position += headBytes + length;
  }

  /**
   * Appends a record of any size in steps. Its head is written last, so this is only for a file
   * that counts once it is complete.
   */
  *appendInSteps(parts: readonly Uint8Array[]): Generator<undefined> {
    if (parts.every(({ length }) => length <= stepBytes)) return this.append(parts);
    let length = 0;
    let checksum = 0;
    for (const part of parts) {
      for (let at = 0; at < part.length; at += stepBytes) {
        const piece = part.subarray(at, at + stepBytes);
        checksum = crc32c(piece, checksum);
        this.#handle.writeSync([piece], this.#position + headBytes + length);
        length += piece.length;
        yield;
      }
    }
    this.#handle.writeSync([headOf(length, checksum)], this.#position);
    this.#position += headBytes + length;
  }

  datasync(): Promise<void> {
    return this.#handle.datasync();
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

function headOf(length: number, checksum: number): Buffer {
  const head = Buffer.allocUnsafe(headBytes);
  head.writeUInt32LE(length, 0);
  head.writeUInt32LE(checksum, 4);
  return head;
}

/** The bytes of a file that follow its last intact record. */
export interface Rest {
  readonly offset: number;
  /**
   * What those bytes look like:
   * - `zeros`: only zeros, as a power cut can leave them.
   * - `cut`: the beginning of a record whose write was interrupted.
   * - `damaged`: a record with a wrong checksum, or bad bytes that intact records follow.
   */
  readonly kind: "zeros" | "cut" | "damaged";
}

/**
 * Yields the records of a file up to the first that is not intact. `onRest` is told of any bytes
 * left.
 */
export async function* readRecords(
  files: FileSystem,
  path: string,
  onRest?: (rest: Rest) => void,
): AsyncGenerator<Uint8Array> {
  const handle = await files.open(path, "read");
  try {
    const sizeBytes = await handle.sizeBytes();
    let position = 0;
    let buffered = Buffer.alloc(0);
    const fill = async (length: number): Promise<void> => {
      if (buffered.length >= length || position === sizeBytes) return;
      const size = Math.min(Math.max(length, readBytes), buffered.length + sizeBytes - position);
      const larger = Buffer.allocUnsafeSlow(size);
      const kept = buffered.copy(larger);
      const count = await readInto(handle, larger.subarray(kept), position);
      position += count;
      buffered = larger.subarray(0, kept + count);
    };
    for (;;) {
      await fill(headBytes);
      if (buffered.length >= headBytes) await fill(headBytes + buffered.readUInt32LE(0));
      const record = recordAt(buffered, 0);
      if (record === undefined) break;
      buffered = buffered.subarray(headBytes + record.length);
      yield record;
    }
    await fill(Infinity);
    if (buffered.length > 0)
      onRest?.({ offset: position - buffered.length, kind: kindOf(buffered) });
  } finally {
    await handle.close();
  }
}

/** The size of a record in its file, header included. */
export function recordBytesOf(record: Uint8Array): number {
  return headBytes + record.length;
}

/** Reads the record at a known offset and of a known size; undefined unless it is intact. */
export async function readRecord(
  files: FileSystem,
  path: string,
  offset: number,
  sizeBytes: number,
): Promise<Uint8Array | undefined> {
  const bytes = Buffer.allocUnsafeSlow(sizeBytes);
  const count = await withFile(files, path, "read", (handle) => readInto(handle, bytes, offset));
  return recordAt(bytes.subarray(0, count), 0);
}

/**
 * The content of the record at offset `at`; undefined if it is incomplete or its checksum is wrong.
 */
function recordAt(bytes: Buffer, at: number): Buffer | undefined {
  const length = at + headBytes > bytes.length ? 0 : bytes.readUInt32LE(at);
  // A length of 0 is invalid. Otherwise a run of zeros would pass as empty records with checksum 0.
  if (length === 0 || at + headBytes + length > bytes.length) return undefined;
  const record = bytes.subarray(at + headBytes, at + headBytes + length);
  return crc32c(record) === bytes.readUInt32LE(at + 4) ? record : undefined;
}

function kindOf(rest: Buffer): Rest["kind"] {
  if (rest.every((byte) => byte === 0)) return "zeros";
  if (rest.length < headBytes) return "cut";
  if (headBytes + rest.readUInt32LE(0) <= rest.length) return "damaged";
  // A corrupt length looks like an interrupted write, so search for an intact record further on.
  // All journal entries begin with the same two bytes, which shows where to look.
  const mark = rest.subarray(headBytes, headBytes + 2);
  let at = mark.length < 2 ? -1 : rest.indexOf(mark, 2 * headBytes);
  for (let tries = 0; at >= 0 && tries < 100; tries++, at = rest.indexOf(mark, at + 1))
    if (recordAt(rest, at - headBytes) !== undefined) return "damaged";
  return "cut";
}
