import { type FileSystem, sleep, type Timers } from "@quorate/platform";
import { SnapshotEndedError } from "../errors.ts";
import type { Key } from "../key.ts";
import type { BackendSnapshot, BucketName, OpenSnapshot, SnapshotRow } from "./backend.ts";
import type { PinnedDatabase } from "./database.ts";
import { requireFreeSpace } from "./free-space.ts";
import { checksumBytes } from "./row-checksum.ts";

/** What a {@link FileSnapshot} needs of its backend. */
export interface SnapshotOwner {
  readonly path: string;
  readonly files: FileSystem;
  readonly timers: Timers;
  /** Reports damage if a stored row does not match its checksum. */
  readonly checkRow: (bucket: BucketName, key: Key, stored: Uint8Array) => void;
  /** Bytes of the disk that would not be taken without the snapshot. */
  readonly retained: () => { readonly bytes: number; readonly isGrowing: boolean };
  readonly onEnd: () => void;
}

const checkMillis = 250;
/** A reader that takes nothing for this long is stuck. */
const maxIdleMillis = 60_000;
/** A snapshot may make the database grow by this much, or by half its own size if that is more. */
const minGrowthBytes = 256 * 1024 * 1024;

/**
 * A snapshot of a database file. While it is open, the database cannot reuse the pages that later
 * commits free, and grows instead. So the snapshot ends by itself when its reader is stuck, or is
 * so slow that the growth is too large or the disk gets tight.
 */
export class FileSnapshot implements OpenSnapshot {
  readonly mark: number;
  readonly sizeBytes: number;
  readonly #pinned: PinnedDatabase;
  readonly #owner: SnapshotOwner;
  readonly #ended = new AbortController();
  #closed: Promise<void> | undefined;
  /** Counted in checks, so that a pause of this process is not blamed on the reader. */
  #idleMillis = 0;

  constructor(pinned: PinnedDatabase, mark: number, owner: SnapshotOwner) {
    this.mark = mark;
    this.sizeBytes = pinned.sizeBytes;
    this.#pinned = pinned;
    this.#owner = owner;
    this.#supervise().catch((error: unknown) => this.end(error));
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  *chunks(): Generator<Uint8Array> {
    this.#noteRead();
    for (const chunk of this.#pinned.chunks(this.#owner.checkRow)) {
      yield chunk;
      this.#noteRead();
    }
  }

  *rows(bucket: BucketName): Generator<SnapshotRow> {
    this.#noteRead();
    for (const row of this.#pinned.rows(bucket)) {
      const { key } = row;
      const valueBytes = row.valueBytes - checksumBytes;
      const value = (): Uint8Array => {
        const stored = row.value();
        this.#owner.checkRow(bucket, key, stored);
        return stored.subarray(0, valueBytes);
      };
      yield { key, valueBytes, value };
      this.#noteRead();
    }
  }

  close(): Promise<void> {
    return this.end(new SnapshotEndedError("it is closed"));
  }

  /** Releases the pages at once; the reader gets `reason` thrown. Never rejects. */
  end(reason: unknown): Promise<void> {
    if (this.#closed !== undefined) return this.#closed;
    // Nothing was written through the file, so a failure to close it loses nothing.
    this.#closed = this.#pinned.close().catch(() => undefined);
    this.#owner.onEnd();
    this.#ended.abort(reason);
    return this.#closed;
  }

  #noteRead(): void {
    if (this.#closed !== undefined) this.signal.throwIfAborted();
    this.#idleMillis = 0;
  }

  async #supervise(): Promise<void> {
    const { timers, files, path, retained } = this.#owner;
    const maxGrowthBytes = Math.max(minGrowthBytes, this.sizeBytes / 2);
    while (await sleep(timers, checkMillis, this.signal)) {
      this.#idleMillis += checkMillis;
      if (this.#idleMillis >= maxIdleMillis) {
        throw new SnapshotEndedError(`its reader has taken nothing for ${maxIdleMillis / 1000} s`);
      }
      const { bytes, isGrowing } = retained();
      if (isGrowing && bytes > maxGrowthBytes) {
        throw new SnapshotEndedError(
          `it is read so slowly that the database has grown by ${bytes} unused bytes`,
        );
      }
      if (bytes <= 0) continue;
      // What a snapshot retains must not be more than half of the room that there was.
      const claim = { action: "keep a snapshot open", path, neededBytes: 0, reserveBytes: bytes };
      await requireFreeSpace(files, claim);
    }
  }
}

/** Writes a snapshot to a new database file, flushes that, and closes the snapshot. */
export async function saveSnapshot(
  snapshot: OpenSnapshot,
  files: FileSystem,
  path: string,
): Promise<BackendSnapshot> {
  try {
    const file = await files.open(path, "create");
    try {
      let position = 0;
      for (const chunk of snapshot.chunks()) {
        if (file.write === undefined) file.writeSync([chunk], position);
        else await file.write(chunk, position);
        position += chunk.length;
      }
      await file.datasync();
    } finally {
      await file.close();
    }
    return { mark: snapshot.mark, sizeBytes: snapshot.sizeBytes };
  } finally {
    await snapshot.close();
  }
}
