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

const headBytes = 8;
const readBytes = 1024 * 1024;

/** Appends records. What it has written survives the process, and after `datasync` a power cut. */
export class RecordWriter {
  readonly #handle: FileHandle;
  #position = 0;

  private constructor(handle: FileHandle) {
    this.#handle = handle;
  }

  /** Begins a file, in place of one that may be there. */
  static async create(files: FileSystem, path: string): Promise<RecordWriter> {
    return new RecordWriter(await files.open(path, "create-or-truncate"));
  }

  get sizeBytes(): number {
    return this.#position;
  }

  append(record: Uint8Array): void {
    const head = Buffer.allocUnsafe(headBytes);
    head.writeUInt32LE(record.length, 0);
    head.writeUInt32LE(crc32c(record), 4);
    this.#handle.writeSync([head, record], this.#position);
    this.#position += headBytes + record.length;
  }

  datasync(): Promise<void> {
    return this.#handle.datasync();
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

/**
 * Reads all records that are whole, up to the first that is not.
 *
 * @param onRest - Called with the offset of that one.
 */
export async function* readRecords(
  files: FileSystem,
  path: string,
  onRest?: (offset: number) => void,
): AsyncGenerator<Uint8Array> {
  const handle = await files.open(path, "read");
  try {
    let position = 0;
    let buffered: Uint8Array = new Uint8Array(0);
    const fill = async (length: number): Promise<boolean> => {
      while (buffered.length < length) {
        const more = new Uint8Array(Math.max(readBytes, length - buffered.length));
        const count = await handle.read(more, position);
        if (count === 0) return false;
        position += count;
        buffered = Buffer.concat([buffered, more.subarray(0, count)]);
      }
      return true;
    };
    const sizeBytes = await handle.sizeBytes();
    while (await fill(headBytes)) {
      const head = Buffer.from(buffered.buffer, buffered.byteOffset, headBytes);
      const [length, crc] = [head.readUInt32LE(0), head.readUInt32LE(4)];
      // No record is empty. After a power cut, a file may end with zeros, whose checksum fits.
      if (length === 0 || length > sizeBytes || !(await fill(headBytes + length))) break;
      const record = buffered.subarray(headBytes, headBytes + length);
      if (crc32c(record) !== crc) break;
      buffered = buffered.subarray(headBytes + length);
      yield record;
    }
    if (buffered.length > 0) onRest?.(position - buffered.length);
  } finally {
    await handle.close();
  }
}
