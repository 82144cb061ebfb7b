/**
 * A map on disk, as a file of JSON lines. The last line for a key counts, and `null` deletes it:
 *
 * ```text
 * ["format",1]
 * ["instance/web-1",{"service":"web",...}]
 * ["instance/web-1",null]
 * ```
 *
 * Changes that come together share a sync. The file is rewritten when most of it is outdated, and
 * after any failure, since nobody knows what a failed write has left.
 */
import { type FileHandle, type FileSystem, readText, replaceFile } from "@quorate/platform";

const format = 1;
/** A smaller file is never rewritten for its size. */
const minRewriteLength = 256 * 1024;

/** A durable map of JSON values. Changes show in memory at once. */
export class Journal {
  readonly path: string;
  /** How many complete lines could not be parsed when the file was read. */
  damagedLines = 0;
  readonly #files: FileSystem;
  readonly #lines = new Map<string, string>();
  #liveLength = 0;
  /** The open file; undefined if the next flush must rewrite it. */
  #file: FileHandle | undefined;
  #sizeBytes = 0;
  #waiting: { text: string; readonly done: PromiseWithResolvers<void> } | undefined;
  #flushing: Promise<void> | undefined;
  #hasFailed = false;

  constructor(files: FileSystem, path: string) {
    this.#files = files;
    this.path = path;
  }

  /** Reads the file, and writes nothing. @throws For a file of a later release. */
  async read(): Promise<ReadonlyMap<string, unknown>> {
    const values = new Map<string, unknown>();
    // What follows the last line feed was never acknowledged.
    for (const line of ((await readText(this.#files, this.path)) ?? "").split("\n").slice(0, -1)) {
      const [key, value] = parseLine(line);
      if (key === undefined) this.damagedLines += 1;
      else if (key !== "format") {
        this.#keep(key, value === null ? undefined : `${line}\n`);
        if (value === null) values.delete(key);
        else values.set(key, value);
      } else if (value !== format) {
        throw new Error(
          `Cannot read "${this.path}": a later release has written it; expected format ${format}`,
        );
      }
    }
    return values;
  }

  /** Sets a key to a JSON text, or deletes it. {@link Journal.flush} makes that durable. */
  set(key: string, json: string | undefined): void {
    const line = `[${JSON.stringify(key)},${json ?? "null"}]\n`;
    if (this.#lines.get(key) === (json && line)) return;
    this.#keep(key, json && line);
    (this.#waiting ??= { text: "", done: Promise.withResolvers() }).text += line;
  }

  /** Resolves when all changes so far are on disk. @throws Errors of the file system. */
  flush(): Promise<void> {
    if (this.#hasFailed) this.#waiting ??= { text: "", done: Promise.withResolvers() };
    const done = this.#waiting?.done.promise ?? this.#flushing ?? Promise.resolve();
    this.#writeNext();
    return done;
  }

  async close(): Promise<void> {
    await this.flush().catch(() => undefined);
    await this.#closeFile();
  }

  #keep(key: string, line: string | undefined): void {
    this.#liveLength += (line?.length ?? 0) - (this.#lines.get(key)?.length ?? 0);
    if (line === undefined) this.#lines.delete(key);
    else this.#lines.set(key, line);
  }

  #writeNext(): void {
    if (this.#flushing !== undefined || this.#waiting === undefined) return;
    const { text, done } = this.#waiting;
    this.#waiting = undefined;
    this.#flushing = done.promise;
    // If nobody has called `flush` for this batch, its failure would be an unhandled rejection.
    done.promise.catch(() => undefined);
    void this.#write(text)
      .then(done.resolve, done.reject)
      .finally(() => {
        this.#flushing = undefined;
        this.#writeNext();
      });
  }

  async #write(text: string): Promise<void> {
    try {
      const isLarge = this.#sizeBytes > Math.max(minRewriteLength, 4 * this.#liveLength);
      if (this.#file !== undefined && !isLarge) await this.#append(this.#file, text);
      else await this.#rewrite();
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      await this.#closeFile();
      throw error;
    }
  }

  async #append(file: FileHandle, text: string): Promise<void> {
    const bytes = Buffer.from(text);
    file.writeSync([bytes], this.#sizeBytes);
    this.#sizeBytes += bytes.length;
    await file.datasync();
  }

  async #rewrite(): Promise<void> {
    await this.#closeFile();
    const text = `["format",${format}]\n${[...this.#lines.values()].join("")}`;
    await replaceFile(this.#files, this.path, text);
    this.#sizeBytes = Buffer.byteLength(text);
    this.#file = await this.#files.open(this.path, "write");
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }
}

function parseLine(line: string): readonly [key?: string, value?: unknown] {
  try {
    const parsed: unknown = JSON.parse(line);
    if (!Array.isArray(parsed) || parsed.length !== 2 || typeof parsed[0] !== "string") return [];
    return [parsed[0], parsed[1]];
  } catch {
    return [];
  }
}
