import { checkName, checkWait } from "./arguments.ts";
import { Lock, type WaitOptions } from "./mutex.ts";
import { exclusive, findPlace, joinQueue, waitForHead, type Admission } from "./owner-queue.ts";
import type { Session } from "./session.ts";
import { tryQueue } from "./try-queue.ts";

/** The value of a reader's key. Every other key in the queue is a writer's. */
const reader = "read";

/** A reader waits for the nearest writer before it. */
const shared: Admission = {
  limit: 0,
  blockersOf: (older) => older.filter((pair) => pair.text() !== reader).slice(0, 1),
};

/**
 * A lock for any number of readers or one writer, in order of arrival: a reader that arrives after
 * a waiting writer waits, too.
 *
 * A `Mutex` or `etcdctl lock` of the same name is a writer. Tasks may share a session. A reader
 * must unlock before it writes, or it waits for itself. All methods throw as `Mutex.lock`.
 *
 * @example
 * ```ts
 * import { connect, op } from "@quorate/client";
 * import { openSession, ReadWriteLock } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * await using session = await openSession(client, { ttlSeconds: 10 });
 * await using lock = await new ReadWriteLock("locks/index").read(session);
 * const read = await lock.txn().then(op.get("index")).commit();
 * console.log("no writer has interfered:", read.succeeded);
 * ```
 */
export class ReadWriteLock {
  readonly name: string;

  /** @param name - All keys below `<name>/` are reserved for the queue. No slash at the end. */
  constructor(name: string) {
    this.name = checkName("a lock", name);
  }

  /** Waits until all earlier writers are gone. O(length of the queue). */
  async read(session: Session, options: WaitOptions = {}): Promise<Lock> {
    const signal = checkWait(this.name, session, options);
    const place = await joinQueue(session, this.name, reader, signal);
    return new Lock(await waitForHead(place, signal, shared));
  }

  /** Waits until all earlier readers and writers are gone. */
  async write(session: Session, options: WaitOptions = {}): Promise<Lock> {
    const signal = checkWait(this.name, session, options);
    return new Lock(await waitForHead(await joinQueue(session, this.name, "", signal), signal));
  }

  /** Returns undefined if a writer holds the lock or waits for it. */
  async tryRead(session: Session, options: WaitOptions = {}): Promise<Lock | undefined> {
    const signal = checkWait(this.name, session, options);
    const { head } = await tryQueue(session, this.name, reader, signal, { admission: shared });
    return head && new Lock(head);
  }

  /** Returns undefined if somebody holds the lock. */
  async tryWrite(session: Session, options: WaitOptions = {}): Promise<Lock | undefined> {
    const signal = checkWait(this.name, session, options);
    const { head } = await tryQueue(session, this.name, "", signal, { admission: exclusive });
    return head && new Lock(head);
  }

  /**
   * Resumes the lock, or the wait for it, of an earlier process with the same session, in the mode
   * that it asked for.
   *
   * @throws NotOwnerError if the session has no place in the queue.
   */
  async resume(session: Session, options: WaitOptions = {}): Promise<Lock> {
    const signal = checkWait(this.name, session, options);
    const place = await findPlace(session, this.name);
    return new Lock(await waitForHead(place, signal, place.value === reader ? shared : exclusive));
  }
}
