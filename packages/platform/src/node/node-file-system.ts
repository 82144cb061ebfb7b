import { performance } from "node:perf_hooks";
import * as fs from "node:fs";
import { open, mkdir, readdir, rename, rm, stat, statfs, unlink } from "node:fs/promises";
import type { FileHandle as NodeHandle } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import {
  FileSystemError,
  type FileHandle,
  type FileLock,
  type FileStat,
  type FileSystem,
  type OpenMode,
} from "../file-system.ts";
import { codeOf } from "../untyped.ts";
import { lockFile } from "./file-lock.ts";
import { SyncPatience } from "./sync-patience.ts";

/** The operating system's files. */
export class NodeFileSystem implements FileSystem {
  async open(path: string, mode: OpenMode): Promise<FileHandle> {
    return new NodeFileHandle(
      path,
      await attempt("open", path, () => open(path, openFlags[mode], 0o600)),
    );
  }

  async list(path: string): Promise<readonly string[]> {
    // Names are compared as bytes: the order of JavaScript strings differs beyond the basic plane.
    const names = await attempt("list", path, () => readdir(path, { encoding: "buffer" }));
    return names.sort((left, right) => Buffer.compare(left, right)).map((name) => name.toString());
  }

  async stat(path: string): Promise<FileStat | undefined> {
    try {
      const found = await stat(path);
      const kind = found.isFile() ? "file" : found.isDirectory() ? "directory" : "other";
      return { kind, sizeBytes: found.size };
    } catch (error) {
      const failure = toFileSystemError("stat", path, error);
      if (failure.errno === "ENOENT" || failure.errno === "ENOTDIR") return undefined;
      throw failure;
    }
  }

  async freeBytes(path: string): Promise<number> {
    const { bavail, bsize } = await attempt("stat the file system of", path, () => statfs(path));
    return bavail * bsize;
  }

  /**
   * Names of parents that are made on the way are durable at once: callers do not know of them, and
   * sync the parent of what they asked for (P4).
   */
  async makeDirectory(path: string): Promise<void> {
    await attempt("make directory", path, async () => {
      const missing: string[] = [];
      for (let at = resolve(path); !(await isThere(at)); at = dirname(at)) missing.unshift(at);
      for (const [i, each] of missing.entries()) {
        // One at a time: Node's own way never ends where the system refuses by ENOENT, as in /proc.
        await mkdir(each, { mode: 0o700 }).catch(acceptDirectory(each));
        if (i < missing.length - 1) await this.syncDirectory(dirname(each));
      }
    });
  }

  rename(from: string, to: string): Promise<void> {
    return attempt("rename", from, () => rename(from, to));
  }

  async remove(path: string, isGradual = false): Promise<void> {
    try {
      await (isGradual ? this.#removeGradually(path) : unlink(path));
    } catch (error) {
      const failure = toFileSystemError("remove", path, error);
      if (failure.errno !== "ENOENT") throw failure;
    }
  }

  removeDirectory(path: string): Promise<void> {
    return attempt("remove directory", path, () => rm(path, { recursive: true, force: true }));
  }

  async syncDirectory(path: string): Promise<void> {
    const handle = await attempt("sync directory", path, () => open(path, fs.constants.O_RDONLY));
    try {
      await attempt("sync directory", path, () => handle.sync());
    } finally {
      await handle.close();
    }
  }

  lock(path: string): Promise<FileLock | undefined> {
    return attempt("lock", path, () => lockFile(path));
  }

  /**
   * While ext4 frees 64 MiB at once, syncs of other files take three times as long as their slowest
   * otherwise. An open file keeps its blocks without a name, so they can be freed in steps.
   */
  async #removeGradually(path: string): Promise<void> {
    const handle = await open(path, openFlags.write).catch(() => undefined);
    try {
      await unlink(path);
      if (handle === undefined) return;
      // A crash must not bring the name back with a part of the content.
      await this.syncDirectory(dirname(path));
      // If this fails, closing frees the rest.
      await shrinkUnnamed(handle).catch(() => undefined);
    } finally {
      await handle?.close();
    }
  }
}

const shrinkStepBytes = 8 * 1024 * 1024;

async function shrinkUnnamed(handle: NodeHandle): Promise<void> {
  const { size, nlink } = await handle.stat();
  // Somebody may have made a backup with hard links.
  if (nlink > 0) return;
  for (let left = size - shrinkStepBytes; left > 0; left -= shrinkStepBytes) {
    await handle.truncate(left);
    await handle.datasync();
  }
}

const openFlags = {
  read: fs.constants.O_RDONLY,
  write: fs.constants.O_RDWR,
  create: fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_EXCL,
  "create-or-truncate": fs.constants.O_RDWR | fs.constants.O_CREAT | fs.constants.O_TRUNC,
} as const satisfies Record<OpenMode, number>;

/** Linux takes at most this many buffers in one call. */
const buffersMax = 1024;

class NodeFileHandle implements FileHandle {
  readonly #path: string;
  readonly #handle: NodeHandle;
  readonly #patience = new SyncPatience();
  /** How many syncs are under way; the descriptor stays open until they have ended. */
  #syncs = 0;
  #onSynced: (() => void) | undefined;
  #closed: Promise<void> | undefined;

  constructor(path: string, handle: NodeHandle) {
    this.#path = path;
    this.#handle = handle;
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.#checkOpen("write");
    if (chunks.length > buffersMax) {
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
      const group = chunks.slice(0, buffersMax);
      this.writeSync(group, position);
      const written = group.reduce((sum, chunk) => sum + chunk.length, 0);
      if (written < bytes) this.writeSync(chunks.slice(buffersMax), position + written);
      return;
    }
    let left = chunks;
    let at = position;
    while (left.length > 0) {
      const written = this.#writeSome(left, at);
      at += written;
      left = withoutPrefix(left, written);
      // A short write is repeated with the rest, so that the system names its reason (B4).
      if (written === 0 && left.length > 0) throw new FileSystemError("write", this.#path, "EIO");
    }
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      this.#checkOpen("write");
      const { bytesWritten } = await attempt("write", this.#path, () =>
        this.#handle.write(bytes, done, bytes.length - done, position + done),
      );
      if (bytesWritten === 0) throw new FileSystemError("write", this.#path, "EIO");
      done += bytesWritten;
    }
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    this.#checkOpen("read");
    const { bytesRead } = await attempt("read", this.#path, () =>
      this.#handle.read(target, 0, target.length, position),
    );
    return bytesRead;
  }

  readSync(target: Uint8Array, position: number): number {
    this.#checkOpen("read");
    try {
      return fs.readSync(this.#handle.fd, target, 0, target.length, position);
    } catch (error) {
      throw toFileSystemError("read", this.#path, error);
    }
  }

  // Hot: Node's own promise costs a third more processor time than a callback.
  datasync(isShort = false): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#checkOpen("datasync");
      this.#syncs += 1;
      const { fd } = this.#handle;
      const beganMillis = performance.now();
      const end = (error: unknown): void => {
        this.#syncs -= 1;
        this.#patience.note(beganMillis, performance.now());
        if (error === null) resolve();
        else reject(toFileSystemError("datasync", this.#path, error));
        if (this.#syncs === 0) this.#onSynced?.();
      };
      if (isShort && this.#patience.isInPlace(beganMillis, performance.nodeTiming.uvMetricsInfo)) {
        // The responses of this turn leave first, in a tick that may be queued only now.
        process.nextTick(() => process.nextTick(() => end(datasyncInPlace(fd))));
      } else {
        fs.fdatasync(fd, end);
      }
    });
  }

  async truncate(sizeBytes: number): Promise<void> {
    this.#checkOpen("truncate");
    await attempt("truncate", this.#path, () => this.#handle.truncate(sizeBytes));
  }

  async sizeBytes(): Promise<number> {
    this.#checkOpen("stat");
    return (await attempt("stat", this.#path, () => this.#handle.stat())).size;
  }

  close(): Promise<void> {
    this.#closed ??= attempt("close", this.#path, async () => {
      if (this.#syncs > 0) await new Promise<void>((resolve) => (this.#onSynced = resolve));
      await this.#handle.close();
    });
    return this.#closed;
  }

  #writeSome(chunks: readonly Uint8Array[], position: number): number {
    const [first] = chunks;
    try {
      return chunks.length === 1 && first !== undefined
        ? fs.writeSync(this.#handle.fd, first, 0, first.length, position)
        : fs.writevSync(this.#handle.fd, chunks, position);
    } catch (error) {
      throw toFileSystemError("write", this.#path, error);
    }
  }

  /** The descriptor's number may already belong to another file. */
  #checkOpen(operation: string): void {
    if (this.#closed !== undefined) throw new FileSystemError(operation, this.#path, "EBADF");
  }
}

async function isThere(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isDirectory();
  } catch (error) {
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
}

/** Another may have made the directory meanwhile. */
function acceptDirectory(path: string): (error: unknown) => Promise<void> {
  return async (error) => {
    if (!(await isThere(path))) throw error;
  };
}

function withoutPrefix(chunks: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes;
  for (const [i, chunk] of chunks.entries()) {
    if (left < chunk.length) return [chunk.subarray(left), ...chunks.slice(i + 1)];
    left -= chunk.length;
  }
  return [];
}

async function attempt<T>(operation: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw toFileSystemError(operation, path, error);
  }
}

/** @returns The error; null for none. */
function datasyncInPlace(descriptor: number): unknown {
  try {
    fs.fdatasyncSync(descriptor);
    return null;
  } catch (error) {
    return error;
  }
}

function toFileSystemError(operation: string, path: string, error: unknown): FileSystemError {
  if (error instanceof FileSystemError) return error;
  const code = codeOf(error);
  return new FileSystemError(operation, path, typeof code === "string" ? code : "EUNKNOWN", error);
}
