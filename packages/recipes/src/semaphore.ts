import { checkOptions } from "@quorate/client";

import { checkName, checkWait } from "./arguments.ts";
import { LimitMismatchError } from "./errors.ts";
import type { WaitOptions } from "./mutex.ts";
import {
  findPlace,
  joinQueue,
  waitForHead,
  type Admission,
  type Conflicts,
} from "./owner-queue.ts";
import { Ownership } from "./ownership.ts";
import type { Session } from "./session.ts";
import { tryQueue } from "./try-queue.ts";

/** Options of a {@link Semaphore}. */
export interface SemaphoreOptions {
  /** How many tasks may hold a permit at once: at least 1, and the same for all of them. */
  readonly limit: number;
}

/**
 * Lets a limited number of tasks hold a permit, in order of arrival. They may share a session.
 *
 * @example
 * ```ts
 * import { connect, op } from "@quorate/client";
 * import { openSession, Semaphore } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * await using session = await openSession(client, { ttlSeconds: 10 });
 * await using permit = await new Semaphore("locks/exports", { limit: 3 }).acquire(session);
 * await permit.txn().then(op.put("exports/42", "running")).commit();
 * ```
 */
export class Semaphore {
  readonly name: string;
  readonly limit: number;
  readonly #queue: string;
  readonly #admission: Admission;

  /**
   * @param name - All keys below `<name>/` are reserved for the queue. No slash at the end.
   * @throws RangeError if the limit is not a positive integer.
   */
  constructor(name: string, options: SemaphoreOptions) {
    this.name = checkName("a semaphore", name);
    checkOptions(`create semaphore "${name}"`, options, { limit: true });
    const limit = options?.limit;
    if (!Number.isSafeInteger(limit) || limit < 1)
      throw new RangeError(
        `Cannot create semaphore "${name}": limit is ${limit}, expected a positive integer`,
      );
    this.limit = limit;
    this.#queue = `${name}/${limit}`;
    this.#admission = { limit, blockersOf: (older) => (older.length < limit ? [] : older) };
  }

  /**
   * Queues up and waits for a permit.
   *
   * @throws LimitMismatchError if holders or waiters use another limit; else as `Mutex.lock`.
   */
  async acquire(session: Session, options: WaitOptions = {}): Promise<Permit> {
    const signal = checkWait(this.name, session, options);
    const conflicts = this.#conflicts();
    const place = await joinQueue(session, this.#queue, "", signal, { conflicts });
    return new Permit(await waitForHead(place, signal, this.#admission));
  }

  /** Returns undefined if no permit is free now. @throws As {@link Semaphore.acquire}. */
  async tryAcquire(session: Session, options: WaitOptions = {}): Promise<Permit | undefined> {
    const signal = checkWait(this.name, session, options);
    const rules = { admission: this.#admission, conflicts: this.#conflicts() };
    const { head } = await tryQueue(session, this.#queue, "", signal, rules);
    return head && new Permit(head);
  }

  /**
   * Resumes the permit, or the wait for it, of an earlier process with the same session and limit.
   *
   * @throws NotOwnerError if the session has no place in the queue.
   */
  async resume(session: Session, options: WaitOptions = {}): Promise<Permit> {
    const signal = checkWait(this.name, session, options);
    return new Permit(
      await waitForHead(await findPlace(session, this.#queue), signal, this.#admission),
    );
  }

  #conflicts(): Conflicts {
    const { name, limit } = this;
    return {
      // All of `<name>/` before and after our queue; "0" is the character after "/".
      ranges: [
        { begin: `${name}/`, end: `${this.#queue}/` },
        { begin: `${this.#queue}0`, end: `${name}0` },
      ],
      toError: (found) => {
        const key = found.keyText();
        const inUse = /^\/(\d+)\/[^/]+$/.exec(key.slice(name.length))?.[1];
        return new LimitMismatchError(
          name,
          limit,
          key,
          inUse === undefined ? undefined : Number(inUse),
        );
      },
    };
  }
}

/** A permit that is held. Others hold theirs at the same time, with smaller or greater tokens. */
export class Permit extends Ownership {
  /**
   * Gives the permit to the next in the queue; `lost` fires. Idempotent.
   *
   * @throws The store's error if it could not remove the key. Call it again: until that succeeds,
   *   the session keeps the permit.
   */
  override release(): Promise<void> {
    return super.release();
  }
}
