import { messageOf } from "@quorate/platform";

/** Literal codes of every error of this package. */
export type MvccErrorCode =
  | "compacted"
  | "future-revision"
  | "revision-exhausted"
  | "backend-foreign-file"
  | "backend-failed"
  | "backend-closed"
  | "disk-full"
  | "store-corrupt";

/** Base of all errors of the store; switch on `code`. */
export abstract class MvccError extends Error {
  abstract readonly code: MvccErrorCode;

  constructor(message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
  }
}

/** The requested revision is older than the last compaction. */
export class CompactedError extends MvccError {
  override readonly code = "compacted";
  /** Revision that was asked for. */
  readonly revision: number;
  /** Oldest revision still readable. */
  readonly compactRevision: number;

  constructor(revision: number, compactRevision: number) {
    super(`Cannot read revision ${revision}: history before ${compactRevision} was compacted`);
    this.revision = revision;
    this.compactRevision = compactRevision;
  }
}

/** The requested revision does not exist yet. */
export class FutureRevisionError extends MvccError {
  override readonly code = "future-revision";
  /** Revision that was asked for. */
  readonly revision: number;
  /** Newest revision of this store. */
  readonly currentRevision: number;

  constructor(revision: number, currentRevision: number) {
    super(`Cannot read revision ${revision}: the store is at ${currentRevision}`);
    this.revision = revision;
    this.currentRevision = currentRevision;
  }
}

/** The store has used all revisions (2^53 - 1) and refuses to write. */
export class RevisionExhaustedError extends MvccError {
  override readonly code = "revision-exhausted";

  constructor() {
    super("Cannot write: the store has used all 2^53 - 1 revisions");
  }
}

/** The file at the database path was not written by this program. */
export class BackendForeignFileError extends MvccError {
  override readonly code = "backend-foreign-file";
  /** Path that was opened. */
  readonly path: string;

  constructor(path: string, found: string, options?: ErrorOptions) {
    super(`Cannot open database "${path}": it holds ${found}, wanted an LMDB environment`, options);
    this.path = path;
  }
}

/** Storage failed. The backend refuses all further writes, and nothing is retried. */
export class BackendFailedError extends MvccError {
  override readonly code = "backend-failed";

  constructor(action: string, cause: unknown) {
    super(`Cannot ${action}: ${messageOf(cause)}`, { cause });
  }
}

/** The database file is cut short, or its first pages are damaged. */
export class BackendDamagedError extends BackendFailedError {
  constructor(path: string, problem: string) {
    super(`open database "${path}"`, new Error(problem));
  }
}

/** An open snapshot ended before it was read. The database is unharmed. */
export class SnapshotEndedError extends MvccError {
  override readonly code = "backend-failed";

  constructor(why: string) {
    super(`Cannot keep a snapshot open: ${why}`);
  }
}

/** There is no room for a copy of the database, or for a snapshot; the database is unchanged. */
export class DiskFullError extends MvccError {
  override readonly code = "disk-full";

  constructor(action: string, cause: unknown, problem = "no space is left on the disk") {
    super(`Cannot ${action}: ${problem}`, { cause });
  }
}

/** The backend was used after `close`. */
export class BackendClosedError extends MvccError {
  override readonly code = "backend-closed";

  constructor() {
    super("Cannot use the database: it is closed");
  }
}

/**
 * The stored data is not what this program wrote: it was damaged on the disk. It must not be used
 * any more, by this member or another, so the process must end.
 */
export class StoreCorruptError extends MvccError {
  override readonly code = "store-corrupt";

  /** @param what - What is damaged and where. It ends up in logs, so never bytes of a value. */
  constructor(what: string, options: ErrorOptions & { readonly path?: string } = {}) {
    const { path } = options;
    const where = path === undefined ? "the store" : `database "${path}"`;
    super(`Cannot read ${where}: ${what}; ${corruptAdvice}`, options);
  }
}

const corruptAdvice =
  'remove this member and add an empty one with "quoratectl member replace", ' +
  "or restore a backup if there is no other member";
