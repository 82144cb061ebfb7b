import type { FileHandle, FileSystem } from "@quorate/platform";

/** A segment file that was renamed into place. */
export interface SegmentFile {
  readonly sequence: number;
  /** One above the last entry of the log when the segment was begun. */
  readonly nextIndex: number;
  readonly path: string;
}

/** The file that records are appended to. */
export interface OpenSegment extends SegmentFile {
  readonly handle: FileHandle;
  readonly salt: number;
  /** The length of the file when it was opened; behind the records it has zeros. */
  readonly sizeBytes: number;
  /** Where the next record goes. */
  position: number;
  /** How many bytes are known to be durable; `<= position`. */
  syncedBytes: number;
  /** Checksum of the last record. */
  lastCrc: number;
}

/** Name of a segment: both numbers in 16 hexadecimal digits, so that names sort by sequence. */
export function segmentName(sequence: number, nextIndex: number): string {
  return `${hex(sequence)}-${hex(nextIndex)}.wal`;
}

/** Parses the name of a segment; undefined for other names. */
export function parseSegmentName(
  name: string,
): { readonly sequence: number; readonly nextIndex: number } | undefined {
  const match = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/.exec(name);
  if (match === null) return undefined;
  const sequence = Number.parseInt(match[1] ?? "", 16);
  const nextIndex = Number.parseInt(match[2] ?? "", 16);
  if (!Number.isSafeInteger(sequence) || !Number.isSafeInteger(nextIndex)) return undefined;
  return { sequence, nextIndex };
}

/** Name of a segment in preparation. After a crash, files with such names are leftovers. */
export function preparedName(sequence: number): string {
  return `${hex(sequence)}${preparedSuffix}`;
}

/** The ending of the name of a segment in preparation. */
export const preparedSuffix = ".prepared";

/**
 * A segment in preparation. It can be used as soon as it exists, but is faster once it is filled.
 */
export class PreparedSegment {
  readonly path: string;
  readonly handle: FileHandle;
  readonly sizeBytes: number;
  #isTaken = false;
  #filled: Promise<void> | undefined;

  private constructor(path: string, handle: FileHandle, sizeBytes: number) {
    this.path = path;
    this.handle = handle;
    this.sizeBytes = sizeBytes;
  }

  /** Creates the file at its full size, without allocating blocks. */
  static async create(
    files: FileSystem,
    path: string,
    sizeBytes: number,
  ): Promise<PreparedSegment> {
    const handle = await files.open(path, "create-or-truncate");
    try {
      await handle.truncate(sizeBytes);
    } catch (error) {
      await handle.close();
      await files.remove(path);
      throw error;
    }
    return new PreparedSegment(path, handle, sizeBytes);
  }

  /**
   * Fills the file with zeros until the segment is taken.
   *
   * Syncing data in allocated blocks changes no metadata, which makes syncs of batches up to
   * three times as fast. Each step is synced at once, so that other syncs never have to wait for
   * many zeros.
   */
  fill(): Promise<void> {
    this.#filled ??= this.#fill();
    return this.#filled;
  }

  /**
   * Stops filling and hands the file over.
   *
   * @returns Settles when the last step of filling is done. Wait for it before syncing records: the
   *   kernel reports a failed write to only one sync, and that could be the one of the zeros.
   */
  take(): Promise<void> {
    this.#isTaken = true;
    return this.#filled ?? Promise.resolve();
  }

  /** Stops filling, then closes and removes the file. */
  async discard(files: FileSystem): Promise<void> {
    this.#isTaken = true;
    await this.#filled?.catch(() => undefined);
    await this.handle.close();
    await files.remove(this.path);
  }

  async #fill(): Promise<void> {
    for (let at = 0; at < this.sizeBytes; at += fillStepBytes) {
      if (this.#isTaken) return;
      this.handle.writeSync([zeros.subarray(0, this.sizeBytes - at)], at);
      await this.handle.datasync();
    }
  }
}

/** Copying this much takes about 0.1 ms. */
const fillStepBytes = 256 * 1024;
const zeros = new Uint8Array(fillStepBytes);

/** A number as it stands in the names of files. */
export function hex(value: number): string {
  return value.toString(16).padStart(16, "0");
}
