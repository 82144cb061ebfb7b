import { constants, type Stats } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";

const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
const lineEnd = 0x0a;

/**
 * A file of lines that somebody may rename, delete or truncate at any time, as logrotate does. It
 * needs no signal: each write goes to the file that has the path then. One call at a time.
 */
export class AuditFile {
  readonly #path: string;
  #opened: { readonly handle: FileHandle; readonly stats: Stats } | undefined;
  #lines: Buffer = Buffer.alloc(0);
  #writtenBytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Opens the file, or creates it. @throws The system's error. */
  async open(): Promise<void> {
    await this.#follow();
  }

  /** Takes whole lines for {@link AuditFile.flush}. */
  add(lines: string): void {
    this.#lines = Buffer.concat([this.#lines.subarray(this.#writtenBytes), Buffer.from(lines)]);
    this.#writtenBytes = 0;
  }

  /** Appends what was added. @throws The system's error; the next call goes on with the rest. */
  async flush(): Promise<void> {
    const handle = await this.#follow();
    while (this.#writtenBytes < this.#lines.length) {
      const { bytesWritten } = await handle.write(this.#lines, this.#writtenBytes);
      this.#writtenBytes += bytesWritten;
    }
  }

  async close(): Promise<void> {
    const handle = this.#opened?.handle;
    this.#opened = undefined;
    await handle?.close().catch(() => undefined);
  }

  async #follow(): Promise<FileHandle> {
    if (this.#opened !== undefined) {
      const { handle, stats } = this.#opened;
      const now = await stat(this.#path).catch(() => undefined);
      if (now?.ino === stats.ino && now.dev === stats.dev) return handle;
      await this.close();
    }
    // A pipe whose reader is stuck must not keep a thread of the pool.
    const handle = await open(this.#path, O_WRONLY | O_CREAT | O_APPEND | O_NONBLOCK, 0o600);
    const stats = await handle.stat();
    this.#opened = { handle, stats };
    // A line that was cut in the former file begins again, and one that a crash has cut is ended.
    const begin = this.#lines.subarray(0, this.#writtenBytes).lastIndexOf(lineEnd) + 1;
    const isCut =
      stats.isFile() && stats.size > 0 && (await this.#byteAt(stats.size - 1)) !== lineEnd;
    this.#lines = Buffer.concat([Buffer.from(isCut ? "\n" : ""), this.#lines.subarray(begin)]);
    this.#writtenBytes = 0;
    return handle;
  }

  async #byteAt(position: number): Promise<number | undefined> {
    const reader = await open(this.#path, "r").catch(() => undefined);
    if (reader === undefined) return lineEnd;
    const byte = Buffer.of(lineEnd);
    await reader.read(byte, 0, 1, position).finally(() => reader.close());
    return byte[0];
  }
}
