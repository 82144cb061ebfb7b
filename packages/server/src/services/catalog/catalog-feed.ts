/**
 * Keeps a {@link PartIndex} at the store's revision, and passes the changes of parts on to their
 * followers.
 */
import { decodeEvent, encodeFollowResponse, encodeKeyValue, EventEventType } from "@quorate/api";
import { ListenedRead } from "@quorate/member";
import { type Key, keyFromBytes, keyToBytes, prefixRangeEnd } from "@quorate/mvcc";
import type { RangeCursor, WatchStream } from "@quorate/mvcc";
import type { ServiceContext } from "../service-context.ts";
import { ServiceError } from "../status.ts";
import { indexRow, type Roots } from "./indexed-row.ts";
import { PartIndex, type RowChange } from "./part-index.ts";

/** A stream, as its feed sees it. None of the methods may throw. */
export interface Follower {
  /** Receives the encoded change of one piece of a part. */
  collect(part: string, group: string, change: Uint8Array): void;
  /** Sends what it has collected. */
  flush(): void;
  fail(error: unknown): void;
}

const rowsPerSlice = 500;
/**
 * How often a feed looks whether its watch has caught up, as after the installation of a snapshot.
 */
const catchUpMillis = 20;
/** Routine probes within this time share the confirmation of a quorum. */
const gatherMillis = 200;
/** A catalog that changes after it has had no follower for this long is dropped. */
const idleMillis = 60_000;

/** One catalog of the store. All its followers are at {@link CatalogFeed.revision}. */
export class CatalogFeed {
  readonly index: PartIndex;
  readonly followers: Set<Follower> = new Set();
  /** The index has all changes up to this revision; 0 while it is being read. */
  revision = 0;
  readonly #context: ServiceContext;
  readonly #roots: Roots;
  readonly #watch: WatchStream;
  readonly #onClose: () => void;
  readonly #parts = new Map<string, { digest: number; readonly followers: Set<Follower> }>();
  readonly #events: Uint8Array[] = [];
  #waiters: { readonly revision: number; readonly callback: () => void }[] = [];
  readonly #gathered: (() => void)[] = [];
  #followedMillis: number;
  #isScheduled = false;
  #isClosed = false;

  constructor(context: ServiceContext, roots: Roots, onClose: () => void) {
    const { store } = context.member.state;
    this.#context = context;
    this.#roots = roots;
    this.#onClose = onClose;
    this.index = new PartIndex(roots);
    this.#followedMillis = context.clock.monotonicMillis();
    this.#watch = store.openWatchStream({
      send: (_id, { events }) => {
        for (const event of events) this.#events.push(event);
        return true;
      },
      flush: () => this.#schedule(0),
      compacted: () => context.timers.setImmediate(() => this.close(behind())),
    });
    const ranges = Object.values(roots).map((key: Key) => ({ key, rangeEnd: prefixRangeEnd(key) }));
    for (const range of ranges) this.#watch.watch(range);
    const cursors = ranges.map((range) => store.openRange(range));
    const revision = store.currentRevision;
    const runSlice = (): boolean => this.#guarded(() => this.#read(cursors, revision)) === true;
    context.slices.add({ heldBytes: undefined, isCancelled: false, runSlice });
  }

  /** Adds a follower to a part. @returns The part's digest, which is never 0. */
  follow(part: string, follower: Follower): number {
    let entry = this.#parts.get(part);
    if (entry === undefined) {
      this.#parts.set(part, (entry = { digest: 1, followers: new Set() }));
      for (const group of this.index.groupsOf(part))
        for (const { checksum } of this.index.pieceOf(part, group).values())
          entry.digest += checksum;
    }
    entry.followers.add(follower);
    return entry.digest;
  }

  unfollow(part: string, follower: Follower): void {
    const followers = this.#parts.get(part)?.followers;
    if (followers?.delete(follower) === true && followers.size === 0) this.#parts.delete(part);
  }

  digestOf(part: string): number {
    return this.#parts.get(part)?.digest ?? 0;
  }

  /** Calls back in a moment, together with others, so that they share one round of the quorum. */
  gather(callback: () => void): void {
    if (this.#gathered.push(callback) > 1) return;
    this.#context.timers.setTimer(gatherMillis, () => {
      for (const each of this.#gathered.splice(0)) each();
    });
  }

  /**
   * Calls back once the index has everything committed before this call; with false if no quorum
   * confirms that.
   */
  whenCurrent(callback: (isCurrent: boolean) => void): void {
    const { member } = this.#context;
    const read = new ListenedRead((failure) => {
      if (failure !== undefined) callback(false);
      else this.whenAt(member.state.store.currentRevision, () => callback(true));
    });
    member.readUrgent(read);
  }

  /** Calls back once the index has all changes up to a revision. */
  whenAt(revision: number, callback: () => void): void {
    this.#waiters.push({ revision, callback });
    this.#schedule(0);
  }

  /** Ends all followers. Idempotent. */
  close(error: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#watch.close();
    this.#onClose();
    for (const follower of [...this.followers]) follower.fail(error);
  }

  /** @returns Whether there is more to read. */
  #read(cursors: readonly RangeCursor[], revision: number): boolean {
    // Agents wait for this read and renew no leases meanwhile, so it counts as saturation.
    const { member, clock } = this.#context;
    if (this.followers.size > 0)
      member.saturation.note(clock.monotonicMillis() - this.#followedMillis);
    const cursor = cursors.find(({ isDone }) => !isDone);
    if (cursor === undefined) {
      this.revision = revision;
      this.#schedule(0);
      return false;
    }
    const rows = cursor.next(rowsPerSlice).map((stored) => indexRow(this.#roots, stored));
    this.index.apply(
      rows.map((row) => ({ key: row.key, row })),
      this.#parts,
    );
    return true;
  }

  #schedule(delayMillis: number): void {
    if (this.#isScheduled || this.revision === 0) return;
    this.#isScheduled = true;
    const run = (): void => {
      this.#isScheduled = false;
      this.#guarded(() => this.#advance());
    };
    if (delayMillis === 0) this.#context.timers.setImmediate(run);
    else this.#context.timers.setTimer(delayMillis, run);
  }

  /** Reads of the store fail after a compaction, and must not run while a snapshot replaces it. */
  #guarded<Result>(work: () => Result): Result | undefined {
    try {
      if (this.#context.member.isRestoring) this.close(behind());
      return this.#isClosed ? undefined : work();
    } catch (error) {
      this.#context.logger.warn("cannot follow the catalog", { error: String(error) });
      this.close(behind());
      return undefined;
    }
  }

  #advance(): void {
    const revision = this.#watch.progressRevision();
    const nowMillis = this.#context.clock.monotonicMillis();
    if (this.followers.size > 0) this.#followedMillis = nowMillis;
    else if (revision === undefined || nowMillis > this.#followedMillis + idleMillis)
      return this.close(undefined);
    if (revision === undefined) return this.#schedule(catchUpMillis);
    this.revision = revision;
    if (this.#events.length > 0) this.#apply(this.#events.splice(0));
    const due = this.#waiters.filter((each) => each.revision <= revision);
    this.#waiters = this.#waiters.filter((each) => each.revision > revision);
    for (const { callback } of due) callback();
    if (this.#waiters.length > 0 && this.followers.size > 0) this.#schedule(catchUpMillis);
  }

  #apply(events: readonly Uint8Array[]): void {
    const changes = new Map<Key, RowChange & { readonly revision: number }>();
    for (const { type, kv } of events.map((event) => decodeEvent(event))) {
      if (kv === undefined) continue;
      const isPut = type === EventEventType.PUT;
      const row = isPut ? indexRow(this.#roots, encodeKeyValue(kv)) : undefined;
      const key = row?.key ?? keyFromBytes(kv.key);
      changes.set(key, { key, row, revision: kv.modRevision });
    }
    const told = new Set<Follower>();
    for (const delta of this.index.apply(changes.values(), this.#parts)) {
      const { part, group } = delta;
      const entry = this.#parts.get(part);
      if (entry === undefined) continue;
      entry.digest += delta.digestChange;
      const puts = delta.puts.map(({ bytes }) => bytes);
      const removals = delta.removals.map((key) => {
        const modRevision = changes.get(key)?.revision ?? this.revision;
        return encodeKeyValue({ key: keyToBytes(key), modRevision });
      });
      const change = { name: part, puts, removals, digest: entry.digest };
      const encoded = encodeFollowResponse({ changes: [change] });
      for (const follower of entry.followers) {
        follower.collect(part, group, encoded);
        told.add(follower);
      }
    }
    for (const follower of told) follower.flush();
  }
}

function behind(): ServiceError {
  return new ServiceError("timeout-applied-index");
}
