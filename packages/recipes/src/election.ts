import {
  type Bytes,
  callOptionNames,
  type CallOptions,
  checkOptions,
  type Client,
  explainRefusal,
  type KeyValue,
  op,
  WatchCompactedError,
} from "@quorate/client";

import { checkName, checkWait, waitOptionNames } from "./arguments.ts";
import { NotOwnerError, WaitCancelledError } from "./errors.ts";
import type { WaitOptions } from "./mutex.ts";
import { Ownership } from "./ownership.ts";
import { findPlace, joinQueue, readHead, waitForHead } from "./owner-queue.ts";
import type { Session } from "./session.ts";
import { isAborted, untilAvailable } from "./signals.ts";

/** The leader of an election, as seen in the store. */
export interface Leader {
  /** The leader's key, `<name>/<lease id in hex>`. */
  readonly key: string;
  /** The leader's fencing token. */
  readonly token: number;
  /** The value that the leader last proclaimed. */
  readonly value: KeyValue;
  /** Store revision of this observation. */
  readonly revision: number;
}

/**
 * An election: candidates queue up, and the oldest leads until it resigns or its session ends.
 *
 * It is compatible with `etcdctl elect` and etcd's Go package `concurrency`.
 *
 * @example
 * ```ts
 * import { connect, op } from "@quorate/client";
 * import { Election, openSession } from "@quorate/recipes";
 *
 * await using client = connect({ endpoints: ["127.0.0.1:2379"] });
 * await using session = await openSession(client, { ttlSeconds: 10 });
 * const election = new Election(client, "aggregator/shard-7");
 * await using leadership = await election.campaign(session, "host-1:6000");
 * const flushed = await leadership.txn().then(op.put("aggregator/flushed-7", "now")).commit();
 * if (!flushed.succeeded) throw new Error("somebody else leads");
 * ```
 */
export class Election {
  readonly client: Client;
  readonly name: string;

  /** @param name - All keys below `<name>/` are reserved for candidates. No slash at the end. */
  constructor(client: Client, name: string) {
    this.client = client;
    this.name = checkName("an election", name);
  }

  /**
   * Becomes a candidate and waits until elected.
   *
   * @param value - What observers see, such as an address.
   * @throws SessionLostError if the session ends first; WaitCancelledError; AlreadyQueuedError if
   *   this session is already a candidate; ForeignKeyError if a key that belongs to no candidate
   *   blocks the queue.
   */
  async campaign(session: Session, value: Bytes, options: WaitOptions = {}): Promise<Leadership> {
    checkWait(this.name, session, options);
    const place = await joinQueue(session, this.name, value, options.signal, { isOnePlace: true });
    return new Leadership(await waitForHead(place, options.signal));
  }

  /**
   * Resumes the candidacy or leadership of an earlier process with the same session.
   *
   * @throws NotOwnerError if the session is not a candidate.
   */
  async resume(session: Session, options: WaitOptions = {}): Promise<Leadership> {
    checkWait(this.name, session, options);
    return new Leadership(await waitForHead(await findPlace(session, this.name), options.signal));
  }

  /** The current leader; undefined if there is no candidate. */
  async leader(options: CallOptions = {}): Promise<Leader | undefined> {
    checkOptions(`read the leader of "${this.name}"`, options, callOptionNames);
    return (await this.#look(options)).leader;
  }

  /**
   * Follows the leaders: the current one, each new value it proclaims, then the next leader.
   *
   * If the reader is slow or the connection was lost, leaders that were replaced in the meantime
   * may be skipped. The sequence never goes back in time, unless the store does: after a restore
   * from an older copy, the leader in that copy follows.
   * @param options - With `vacancies`, it also yields undefined whenever nobody leads.
   * @throws WaitCancelledError if the signal ends it.
   */
  observe(
    options?: WaitOptions & { readonly vacancies?: false },
  ): AsyncGenerator<Leader, void, undefined>;
  observe(
    options: WaitOptions & { readonly vacancies: boolean },
  ): AsyncGenerator<Leader | undefined, void, undefined>;
  async *observe(
    options: WaitOptions & { readonly vacancies?: boolean } = {},
  ): AsyncGenerator<Leader | undefined, void, undefined> {
    checkOptions(`observe "${this.name}"`, options, { ...waitOptionNames, vacancies: true });
    const { signal, vacancies = false } = options;
    const callOptions = signal === undefined ? {} : { signal };
    const ended = signal ?? this.client.closed;
    const look = () => this.#look(callOptions);
    let lastKey: string | undefined = "";
    let lastModRevision = 0;
    for (;;) {
      if (isAborted(signal)) {
        throw new WaitCancelledError(`observe "${this.name}"`, signal?.reason);
      }
      const { leader, revision } = await untilAvailable(this.client, look, ended);
      // Compare for a difference, not for a higher revision. The next leader may have written its
      // key before the last one proclaimed a value, and a restored store starts at a lower
      // revision.
      const isNews =
        leader !== undefined &&
        (leader.key !== lastKey || leader.value.modRevision !== lastModRevision);
      if (isNews) {
        lastKey = leader.key;
        lastModRevision = leader.value.modRevision;
        yield leader;
      } else if (vacancies && leader === undefined && lastKey !== undefined) {
        lastKey = undefined;
        yield undefined;
      }
      const watched = leader === undefined ? { prefix: `${this.name}/` } : leader.key;
      const watchOptions = { startRevision: revision + 1, resumptions: true, ...callOptions };
      try {
        for await (const batch of this.client.watch(watched, watchOptions).batches()) {
          // The first candidate has arrived.
          if (leader === undefined) break;
          if (batch.kind !== "events") {
            // The store may have been restored during a break. If not, the watch brings what the
            // leader has proclaimed meanwhile.
            const { leader: present } = await untilAvailable(this.client, look, ended);
            const modRevision = present?.key === leader.key ? present.value.modRevision : 0;
            if (modRevision === lastModRevision || modRevision > batch.revision) continue;
            break;
          }
          const deletion = batch.events.findIndex(({ type }) => type === "delete");
          for (const { kv } of deletion < 0 ? batch.events : batch.events.slice(0, deletion)) {
            lastModRevision = kv.modRevision;
            yield { ...leader, value: kv, revision: kv.modRevision };
          }
          if (deletion >= 0) break;
        }
      } catch (error) {
        // The history was compacted, the store was replaced, or the signal aborted. The next round
        // of the loop finds out which.
        if (!(error instanceof WatchCompactedError) && !isAborted(signal)) throw error;
      }
    }
  }

  async #look(
    options: CallOptions,
  ): Promise<{ readonly leader: Leader | undefined; readonly revision: number }> {
    const { client, name } = this;
    const { head: value, revision } = await readHead(client, `${name}/`, options).catch(
      (error: unknown) => {
        const doing = `read the leader of "${name}"`;
        throw explainRefusal(error, client, { doing, access: "read", prefixes: [`${name}/`] });
      },
    );
    // A key without a lease belongs to no candidate. As long as it is the oldest, nobody leads.
    if (value === undefined || value.lease === 0n) return { leader: undefined, revision };
    const leader = { key: value.keyText(), token: value.createRevision, value, revision };
    return { leader, revision };
  }
}

/** A leadership that was won. A leader should write only through {@link Leadership.txn}. */
export class Leadership extends Ownership {
  /** Asks the store whether we still lead. The answer may be outdated on arrival. */
  isLeader(options: CallOptions = {}): Promise<boolean> {
    return this.verify(options);
  }

  /**
   * Shows observers a new value without a new election.
   *
   * @throws NotOwnerError when we no longer lead.
   */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    const lease = this.session.leaseId;
    const proclaimed = await this.txn()
      .then(op.put(this.key, value, { lease }))
      .commit(options);
    if (proclaimed.succeeded) return;
    this.lose("key");
    throw new NotOwnerError("proclaim", this.key);
  }

  /**
   * Gives the leadership to the next candidate; `lost` fires. Idempotent.
   *
   * @throws The store's error if it could not remove the key. Call it again: until that succeeds,
   *   the session keeps the leadership.
   */
  resign(): Promise<void> {
    return this.release();
  }
}
