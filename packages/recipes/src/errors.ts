/** Base of all errors of this package. Errors of the store itself are the client's. */
export abstract class RecipeError extends Error {
  /** Literal name of the case, stable across releases. */
  abstract readonly code: string;
}

/** The session ended while something depended on it. `cause` is the error of its lease. */
export class SessionLostError extends RecipeError {
  override readonly name = "SessionLostError";
  override readonly code = "session-lost";

  constructor(doing: string, cause?: unknown) {
    super(`Cannot ${doing}: the session is lost`, cause === undefined ? undefined : { cause });
  }
}

/** Why an ownership ended. */
export type OwnershipLoss = "session" | "key" | "released";

/** The ownership ended: see `reason`. */
export class OwnershipLostError extends RecipeError {
  override readonly name = "OwnershipLostError";
  override readonly code = "ownership-lost";
  /**
   * `session`: the lease has expired or soon may; `key`: the key was deleted; `released`: by us.
   */
  readonly reason: OwnershipLoss;
  readonly key: string;

  constructor(key: string, reason: OwnershipLoss, cause?: unknown) {
    const why = { session: " lost", key: " deleted", released: "" }[reason];
    super(
      `Ownership of "${key}" is lost: ${reason}${why}`,
      cause === undefined ? undefined : { cause },
    );
    this.key = key;
    this.reason = reason;
  }
}

/** The store refused a guarded write, because the key is no longer ours. */
export class NotOwnerError extends RecipeError {
  override readonly name = "NotOwnerError";
  override readonly code = "not-owner";

  constructor(doing: string, key: string) {
    super(`Cannot ${doing} "${key}": owned by somebody else or nobody`);
  }
}

/**
 * An earlier process with this session waits for the name or holds it, or it is a candidate
 * already.
 */
export class AlreadyQueuedError extends RecipeError {
  override readonly name = "AlreadyQueuedError";
  override readonly code = "already-queued";

  constructor(key: string) {
    super(
      `Cannot queue "${key}": this session is queued already; call resume, or use another session`,
    );
  }
}

/** A key that belongs to no candidate blocks the queue of a lock or an election. */
export class ForeignKeyError extends RecipeError {
  override readonly name = "ForeignKeyError";
  override readonly code = "foreign-key";
  /** The key that blocks the queue. */
  readonly key: string;

  /** @param prefix - Prefix of the queue's keys, `<name>/`. */
  constructor(prefix: string, key: string) {
    super(
      `Cannot wait for "${prefix}": "${key}" is in the way and has no lease that would end it; ` +
        `delete it and keep keys of your own outside "${prefix}"`,
    );
    this.key = key;
  }
}

/** The holders and waiters of a semaphore use another limit, or the name is not a semaphore's. */
export class LimitMismatchError extends RecipeError {
  override readonly name = "LimitMismatchError";
  override readonly code = "limit-mismatch";
  readonly limit: number;
  /** The limit of the others; undefined if the key that was found is not a semaphore's. */
  readonly limitInUse: number | undefined;

  constructor(name: string, limit: number, key: string, limitInUse: number | undefined) {
    super(
      `Cannot acquire semaphore "${name}" with limit ${limit}: ` +
        (limitInUse === undefined
          ? `"${key}" does not belong to it; keep other keys and locks outside "${name}/"`
          : `it is in use with limit ${limitInUse}; use that limit, or wait until all permits are released`),
    );
    this.limit = limit;
    this.limitInUse = limitInUse;
  }
}

/** The caller's signal or deadline ended the wait. `cause` is its reason. */
export class WaitCancelledError extends RecipeError {
  override readonly name = "WaitCancelledError";
  override readonly code = "wait-cancelled";

  /**
   * Who was last seen to hold the name: as the value of its key names it, or else that key.
   * Undefined if nobody was.
   */
  readonly holder: string | undefined;

  constructor(doing: string, cause: unknown, holder?: string) {
    const why =
      holder === undefined ? "cancelled by the caller" : `it is held by ${JSON.stringify(holder)}`;
    super(`Cannot ${doing}: ${why}`, { cause });
    this.holder = holder;
  }
}

/** A service name, an instance or an option is invalid. `problems` lists all mistakes. */
export class InvalidInstanceError extends RecipeError {
  override readonly name = "InvalidInstanceError";
  override readonly code = "invalid-instance";
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`Invalid instance: ${problems.join("; ")}`);
    this.problems = problems;
  }
}

/** The row of the instance belongs to another process. */
export class InstanceConflictError extends RecipeError {
  override readonly name = "InstanceConflictError";
  override readonly code = "instance-conflict";
  readonly key: string;

  constructor(key: string) {
    super(`Cannot register "${key}": somebody else has registered it`);
    this.key = key;
  }
}
