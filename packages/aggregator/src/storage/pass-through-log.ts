/**
 * The flushes of originals on disk. There are up to forty a second, so they are appended to files,
 * `originals-1`, `originals-2` and so on, each as one record of `record-file.ts`:
 *
 * ```text
 * 0          4          8           16        24
 * | "QOR1" | requests | endMillis | samples | length of each request | requests
 * ```
 *
 * Little-endian; the end and the samples are doubles. Of two records with one end the later one counts.
 * A file is removed when none of its flushes is needed any more.
 */
import type { FileSystem, Logger } from "@quorate/platform";
import { readRecord, readRecords, recordBytesOf, RecordWriter, type Rest } from "./record-file.ts";
import { type Flush, passThroughWindow } from "../model/flush.ts";

/** Where a flush is. */
export interface LogPlace {
  readonly file: LogFile;
  readonly offset: number;
  readonly sizeBytes: number;
}

interface LogFile {
  readonly path: string;
  /** How many of its flushes are needed. */
  uses: number;
}

/** A file ends at this size, or this long after its first flush. Damage costs the rest of one file. */
const fileBytesMax = 8 * 1024 * 1024;
const fileMillisMax = 10_000;
/** "QOR1". */
const magic = 0x31524f51;
const headBytes = 24;

/** See the head of the file. Only reads may overlap other calls. */
export class PassThroughLog {
  readonly #files: FileSystem;
  readonly #directory: string;
  #number = 0;
  #open: { readonly file: LogFile; readonly writer: RecordWriter; firstMillis: number } | undefined;

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  /** What earlier processes have written, in order. @param names - Of all files in the directory. */
  async *recover(
    names: readonly string[],
    logger: Logger,
  ): AsyncGenerator<readonly [Flush, LogPlace]> {
    const numbers = names.flatMap((name) => /^originals-(\d{1,15})$/.exec(name)?.[1] ?? []);
    const sorted = numbers.map(Number).sort((a, b) => a - b);
    /** When the last flush before a loss came. */
    let after = "the start";
    for (const number of sorted) {
      this.#number = number;
      // It is in use while it is read.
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
        // Only the last file can have been in the middle of a write, which was not confirmed.
        if (number !== sorted.at(-1) || rest?.kind === "damaged")
          logger.error(lost, { path, offset, after });
        else await this.#cut(path, offset);
      }
      await this.release({ file });
    }
  }

  /** Once this has resolved, the flush survives a power cut. @throws FileSystemError */
  async append(flush: Flush): Promise<LogPlace> {
    const { endMillis, requests } = flush;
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
      writer.append([encodeHead(flush), ...requests]);
      await writer.datasync();
      if (isFirst) await this.#files.syncDirectory(this.#directory);
    } catch (error) {
      // Nothing may follow a part of a record.
      await this.close().catch(() => undefined);
      await this.#cut(file.path, offset).catch(() => undefined);
      await this.release({ file }).catch(() => undefined);
      throw error;
    }
    return { file, offset, sizeBytes: writer.sizeBytes - offset };
  }

  /** Undefined if it is damaged. @throws FileSystemError */
  async read({ file, offset, sizeBytes }: LogPlace): Promise<Flush | undefined> {
    const record = await readRecord(this.#files, file.path, offset, sizeBytes);
    return record && decode(record);
  }

  /** Notes that a flush is not needed any more. @throws FileSystemError if its file stays. */
  async release({ file }: Pick<LogPlace, "file">): Promise<void> {
    if (--file.uses > 0) return;
    if (this.#open?.file === file) await this.close();
    await this.#files.remove(file.path);
  }

  /** Ends the present file. */
  async close(): Promise<void> {
    const writer = this.#open?.writer;
    this.#open = undefined;
    await writer?.close();
  }

  /** Takes a part of a record away, which would look like damage once another file follows. */
  async #cut(path: string, sizeBytes: number): Promise<void> {
    const handle = await this.#files.open(path, "write");
    try {
      await handle.truncate(sizeBytes);
      await handle.datasync();
    } finally {
      await handle.close();
    }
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

const lost = "Originals of up to ten seconds are lost: the file is damaged or cut";

function encodeHead({ endMillis, samples, requests }: Flush): Uint8Array {
  const head = Buffer.allocUnsafe(headBytes + 4 * requests.length);
  head.writeUInt32LE(magic, 0);
  head.writeUInt32LE(requests.length, 4);
  head.writeDoubleLE(endMillis, 8);
  head.writeDoubleLE(samples, 16);
  for (const [at, { length }] of requests.entries()) head.writeUInt32LE(length, headBytes + 4 * at);
  return head;
}

/** Undefined for another version. The checksum of the record stands for the rest. */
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
  const [endMillis, samples] = [head.readDoubleLE(8), head.readDoubleLE(16)];
  return { windowMillis: passThroughWindow, endMillis, requests, samples };
}
