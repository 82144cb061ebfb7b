/**
 * Stores the flushes of pass-through samples. There is one for each request, so they are appended
 * to shared files (`originals-1`, `originals-2`, …), each as one record of `record-file.ts`:
 *
 * ```text
 * 0          4          8           16        24
 * | "QOR1" | requests | endMillis | samples | length of each request | requests
 * ```
 *
 * Numbers are little-endian; `endMillis` and `samples` are doubles. If two records have the same
 * end, the later one counts. A file is removed when none of its flushes is needed any more.
 */
import type { FileSystem, Logger } from "@quorate/platform";
import { withFile } from "./open-file.ts";
import { readRecord, readRecords, recordBytesOf, RecordWriter, type Rest } from "./record-file.ts";
import { type Flush, passThroughWindow } from "../model/flush.ts";

/** The position of a flush in the log. */
export interface LogPlace {
  readonly file: LogFile;
  readonly offset: number;
  readonly sizeBytes: number;
}

interface LogFile {
  readonly path: string;
  /** A reference count: how many of the file's flushes are still needed. */
  uses: number;
}

/**
 * The next `append` begins a new file after this size or this time. That limits the loss if a file
 * is damaged.
 */
const fileBytesMax = 8 * 1024 * 1024;
const fileMillisMax = 10_000;
/** The bytes "QOR1", with which each record begins. */
const magic = 0x31524f51;
const headBytes = 24;

/**
 * The append-only log of pass-through flushes. Except for `read`, calls must not run concurrently.
 */
export class PassThroughLog {
  readonly #files: FileSystem;
  readonly #directory: string;
  #number = 0;
  #open: { readonly file: LogFile; readonly writer: RecordWriter; firstMillis: number } | undefined;

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  /**
   * Yields the flushes that earlier processes wrote, in the order of writing.
   *
   * @param names - The names of all files in the directory.
   */
  async *recover(
    names: readonly string[],
    logger: Logger,
  ): AsyncGenerator<readonly [Flush, LogPlace]> {
    const numbers = names.flatMap((name) => /^originals-(\d{1,15})$/.exec(name)?.[1] ?? []);
    const sorted = numbers.map(Number).sort((a, b) => a - b);
    /**
     * The arrival time of the last intact flush, which an error reports to show where the gap
     * begins.
     */
    let after = "the start";
    for (const number of sorted) {
      this.#number = number;
      // Hold one reference, so that the file is not removed while it is read.
      const file = { path: this.#path(), uses: 1 };
      const { path } = file;
      let offset = 0;
      let rest: Rest | undefined;
      const records = readRecords(this.#files, path, (found) => (rest = found));
      for await (const record of records) {
        const place = { file, offset, sizeBytes: recordBytesOf(record) };
        offset += place.sizeBytes;
        const flush = decode(record);
        if (flush === undefined) logger.error(lost, { path, offset: place.offset, after });
        else {
          file.uses += 1;
          after = new Date(flush.endMillis).toJSON();
          yield [flush, place];
        }
      }
      if (rest !== undefined || offset === 0) {
        // Only the last file may end in an interrupted write, which was never acknowledged.
        if (number !== sorted.at(-1) || rest?.kind === "damaged")
          logger.error(lost, { path, offset, after });
        else await this.#cut(path, offset);
      }
      await this.release({ file });
    }
  }

  /**
   * Appends flushes. Once the promise resolves, they survive a power cut. @throws FileSystemError
   */
  async append(flushes: readonly Flush[]): Promise<readonly LogPlace[]> {
    const endMillis = flushes[0]?.endMillis ?? 0;
    const isOver =
      this.#open !== undefined &&
      (this.#open.writer.sizeBytes >= fileBytesMax ||
        endMillis - this.#open.firstMillis >= fileMillisMax);
    if (isOver) await this.close();
    const isFirst = this.#open === undefined;
    const { file, writer } = (this.#open ??= await this.#create(endMillis));
    const offset = writer.sizeBytes;
    file.uses += 1;
    try {
      const places = flushes.map((flush) => {
        const begin = writer.sizeBytes;
        writer.append([encodeHead(flush), ...flush.requests]);
        return { file, offset: begin, sizeBytes: writer.sizeBytes - begin };
      });
      await writer.datasync();
      if (isFirst) await this.#files.syncDirectory(this.#directory);
      file.uses += places.length - 1;
      return places;
    } catch (error) {
      // No record may follow a partial one, so close this file and cut the partial record off.
      await this.close().catch(() => undefined);
      await this.#cut(file.path, offset).catch(() => undefined);
      await this.release({ file }).catch(() => undefined);
      throw error;
    }
  }

  /** Reads a flush back; undefined if its record is damaged. @throws FileSystemError */
  async read({ file, offset, sizeBytes }: LogPlace): Promise<Flush | undefined> {
    const record = await readRecord(this.#files, file.path, offset, sizeBytes);
    return record && decode(record);
  }

  /**
   * Releases a flush, and removes its file if it was the last one needed there.
   * @throws FileSystemError
   */
  async release({ file }: Pick<LogPlace, "file">): Promise<void> {
    if (--file.uses > 0) return;
    if (this.#open?.file === file) await this.close();
    await this.#files.remove(file.path);
  }

  /** Closes the current file. The next `append` begins a new one. */
  async close(): Promise<void> {
    const writer = this.#open?.writer;
    this.#open = undefined;
    await writer?.close();
  }

  /** Truncates a partial record, which would look like damage once a later file exists. */
  #cut(path: string, sizeBytes: number): Promise<void> {
    return withFile(this.#files, path, "write", async (handle) => {
      await handle.truncate(sizeBytes);
      await handle.datasync();
    });
  }

  async #create(firstMillis: number) {
    this.#number += 1;
    const file = { path: this.#path(), uses: 0 };
    return { file, firstMillis, writer: await RecordWriter.create(this.#files, file.path) };
  }

  #path(): string {
    return `${this.#directory}/originals-${this.#number}`;
  }
}

const lost = "Pass-through samples are lost: the file is damaged or truncated";

function encodeHead({ endMillis, samples, requests }: Flush): Uint8Array {
  const head = Buffer.allocUnsafe(headBytes + 4 * requests.length);
  head.writeUInt32LE(magic, 0);
  head.writeUInt32LE(requests.length, 4);
  head.writeDoubleLE(endMillis, 8);
  head.writeDoubleLE(samples, 16);
  for (const [at, { length }] of requests.entries()) head.writeUInt32LE(length, headBytes + 4 * at);
  return head;
}

/**
 * Decodes a record whose checksum has been verified; undefined if it has another format version.
 */
function decode(record: Uint8Array): Flush | undefined {
  const head = Buffer.from(record.buffer, record.byteOffset, record.length);
  if (head.length < headBytes || head.readUInt32LE(0) !== magic) return undefined;
  const length = head.readUInt32LE(4);
  let end = headBytes + 4 * length;
  const requests = Array.from({ length }, (_, at) => {
    const sizeBytes = head.readUInt32LE(headBytes + 4 * at);
    end += sizeBytes;
    return new Uint8Array(record.buffer, record.byteOffset + end - sizeBytes, sizeBytes);
  });
  const endMillis = head.readDoubleLE(8);
  const samples = head.readDoubleLE(16);
  return { windowMillis: passThroughWindow, endMillis, requests, samples };
}
