import { Lock, type WaitOptions } from "./mutex.ts";
import {
  exclusive,
  findPlace,
  joinQueue,
  tryForHead,
  waitForHead,
  type Admission,
} from "./owner-queue.ts";
import type { Session } from "./session.ts";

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
 * A `Mutex` or `etcdctl lock` of the same name is a writer. A session can hold a name only once, so
 * an upgrade from reading to writing is an error rather than a deadlock. All methods throw as
 * `Mutex.lock`.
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
    this.name = name;
  }

  /** Waits until all earlier writers are gone. O(length of the queue). */
  async read(session: Session, { signal }: WaitOptions = {}): Promise<Lock> {
    const place = await joinQueue(session, this.name, reader, signal);
    return new Lock(await waitForHead(place, signal, shared));
  }

  /** Waits until all earlier readers and writers are gone. */
  async write(session: Session, { signal }: WaitOptions = {}): Promise<Lock> {
    return new Lock(await waitForHead(await joinQueue(session, this.name, "", signal), signal));
  }

  /** Returns undefined if a writer holds the lock or waits for it. */
  async tryRead(session: Session, { signal }: WaitOptions = {}): Promise<Lock | undefined> {
    const head = await tryForHead(
      await joinQueue(session, this.name, reader, signal),
      signal,
      shared,
    );
    return head && new Lock(head);
  }

  /** Returns undefined if another session holds the lock. */
  async tryWrite(session: Session, { signal }: WaitOptions = {}): Promise<Lock | undefined> {
    const head = await tryForHead(
      await joinQueue(session, this.name, "", signal),
      signal,
      exclusive,
    );
    return head && new Lock(head);
  }

  /**
   * Resumes the lock, or the wait for it, of an earlier process with the same session, in the mode
   * that it asked for.
   *
   * @throws NotOwnerError if the session has no place in the queue.
   */
  async resume(session: Session, { signal }: WaitOptions = {}): Promise<Lock> {
    const place = await findPlace(session, this.name);
    return new Lock(await waitForHead(place, signal, place.value === reader ? shared : exclusive));
  }
}
