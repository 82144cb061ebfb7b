import { callOptionNames, type CallOptions } from "@quorate/client";
import { Deadline } from "@quorate/platform";

import { checkName, checkWait } from "./arguments.ts";
import { WaitCancelledError } from "./errors.ts";
import { tryQueueAndKeep } from "./least-time.ts";
import { Ownership } from "./ownership.ts";
import { exclusive, findPlace, holderOf, joinQueue, waitForHead } from "./owner-queue.ts";
import type { Session } from "./session.ts";
import { tryQueue } from "./try-queue.ts";

/** Options of waiting for a lock or a leadership. */
export interface WaitOptions {
  /** Ends the wait: we leave the queue, and the wait throws WaitCancelledError. @default none */
  readonly signal?: AbortSignal;
}

/**
 * A lock with a queue: one task holds it at a time, in order of arrival.
 *
 * It is compatible with `etcdctl lock`. Tasks may share a session. It is not re-entrant: a task
 * that holds it and asks again waits for itself.
 *
 * @example
 * ```ts
 * import { connect, op } from "@quorate/client";
 * import { Mutex, openSession } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * await using session = await openSession(client, { ttlSeconds: 10 });
 * {
 *   await using lock = await new Mutex("jobs/nightly").lock(session);
 *   await lock.txn().then(op.put("jobs/nightly-state", "running")).commit();
 *   console.log("fencing token for others:", lock.token);
 * }
 * ```
 */
export class Mutex {
  readonly name: string;

  /** @param name - All keys below `<name>/` are reserved for the queue. No slash at the end. */
  constructor(name: string) {
    this.name = checkName("a mutex", name);
  }

  /**
   * Queues up and waits until the lock is ours.
   *
   * @throws SessionLostError if the session ends first; WaitCancelledError; AlreadyQueuedError if
   *   an earlier process with this session waits or holds it; ForeignKeyError if a key that does
   *   not belong there blocks the queue.
   */
  async lock(session: Session, options: WaitOptions = {}): Promise<Lock> {
    checkWait(this.name, session, options);
    return await this.lockAs("", session, options.signal);
  }

  /** Works like {@link Mutex.lock}, with a value that names the holder. @internal */
  async lockAs(value: string, session: Session, signal: AbortSignal | undefined): Promise<Lock> {
    return new Lock(await waitForHead(await joinQueue(session, this.name, value, signal), signal));
  }

  /**
   * Works like {@link Mutex.tryLock}, with a value that names the holder.
   *
   * @param signal - Must abort within `tryLimitMillis`.
   * @param atLeastSeconds - How long the lock stays taken, even if it is released earlier.
   * @throws WaitCancelledError with a `holder` if somebody has the lock.
   * @internal
   */
  async tryLockAs(
    value: string,
    session: Session,
    signal: AbortSignal,
    atLeastSeconds: number | undefined,
  ): Promise<Lock> {
    const { name } = this;
    const attempt =
      atLeastSeconds === undefined
        ? await tryQueue(session, name, value, signal, { admission: exclusive })
        : await tryQueueAndKeep(session, name, value, signal, atLeastSeconds);
    if (attempt.head !== undefined) return new Lock(attempt.head);
    throw new WaitCancelledError(`get the lock "${name}"`, undefined, holderOf(attempt.blocker));
  }

  /**
   * Takes the lock if it is free now; returns undefined if somebody has it. Of several callers that
   * find it free, one gets it.
   *
   * @throws As {@link Mutex.lock}.
   */
  async tryLock(session: Session, options: WaitOptions = {}): Promise<Lock | undefined> {
    checkWait(this.name, session, options, callOptionNames);
    const { signal, deadlineMillis }: CallOptions = options;
    const { timers } = session.client.runtime;
    using deadline =
      deadlineMillis === undefined ? undefined : new Deadline(timers, deadlineMillis);
    const ended = AbortSignal.any([signal, deadline?.signal].filter((each) => each !== undefined));
    const { head } = await tryQueue(session, this.name, "", ended, { admission: exclusive });
    return head && new Lock(head);
  }

  /**
   * Resumes the lock, or the wait for it, of an earlier process with the same session.
   *
   * @throws NotOwnerError if the session has no place in the queue.
   */
  async resume(session: Session, options: WaitOptions = {}): Promise<Lock> {
    checkWait(this.name, session, options);
    return new Lock(await waitForHead(await findPlace(session, this.name), options.signal));
  }
}

/** A lock that is held. It protects only what checks its guard or its token. */
export class Lock extends Ownership {
  /** Asks the store whether the lock is still ours. The answer may be outdated on arrival. */
  isOwner(options: CallOptions = {}): Promise<boolean> {
    return this.verify(options);
  }

  /**
   * Gives the lock to the next in the queue; `lost` fires. Idempotent.
   *
   * @throws The store's error if it could not remove the key. Call it again: until that succeeds,
   *   the session keeps the lock.
   */
  unlock(): Promise<void> {
    return this.release();
  }
}
