/**
 * The queue used by locks and elections: the session that created its key first owns the name.
 *
 * The keys and the rule are those of etcd's Go package `concurrency`, so `etcdctl lock` and `elect`
 * use the same queue:
 *
 *   <name>/<lease a, hex>   created at revision 12   <- owner
 *   <name>/<lease b, hex>   created at revision 15   waits for the deletion of a
 *   <name>/<lease c, hex>   created at revision 20   waits for the deletion of b
 *
 * Each waiter watches only its predecessor, so a release wakes one waiter, not all. It also watches
 * its own key, so the wait ends if its session is lost.
 *
 * A deletion is only a hint. When b's lease expired while b waited, the deletion of a must not make
 * b the owner: that would give the lock to a dead session. So before a wait returns, it reads both
 * keys at one revision and checks its clock. There must be no older key, its own key must still
 * exist, and its session must still be alive.
 *
 * Readers and semaphores use the same queue, with another {@link Admission}.
 *
 * The queue of `<name>/<other>` lies in the same range. Its keys are skipped, so that the two names
 * are independent.
 *
 * All keys in a queue have a lease. One without was put there by mistake, and waiting for it could
 * last forever. It is reported as an error.
 */
import {
  type Bytes,
  type CallOptions,
  type Client,
  compare,
  EtcdError,
  explainRefusal,
  type KeyRange,
  type KeyValue,
  op,
  type RangeOptions,
  WatchCompactedError,
} from "@quorate/client";
import { inBackground, parseFields, sleep, within } from "@quorate/platform";

import {
  AlreadyQueuedError,
  ForeignKeyError,
  NotOwnerError,
  RecipeError,
  SessionLostError,
  WaitCancelledError,
} from "./errors.ts";
import type { Session } from "./session.ts";
import { SessionPlaces, type Claim } from "./session-places.ts";
import { untilAvailable } from "./signals.ts";

/** Pause before joining or leaving the queue is retried, in milliseconds. */
const retryPauseMillis = 100;
const foreverMillis = 2 ** 31 - 1;

/** A place in the queue of a name. @internal */
export interface QueuePlace extends Claim {
  readonly session: Session;
  /** `<name>/`. */
  readonly prefix: string;
  readonly createRevision: number;
  /** Whether an earlier attempt to create the key may still be on its way. */
  readonly isRepeated?: boolean;
  readonly isCandidacy?: boolean;
}

/** A place at the head of the queue. @internal */
export interface HeadPlace extends QueuePlace {
  /** Store revision at which the place was at the head. */
  readonly revision: number;
}

/** Which older keys a place has to wait for. @internal */
export interface Admission {
  /** How many of the nearest older keys are read; 0 means all. */
  readonly limit: number;
  /**
   * @param older - Newest first.
   * @returns None if the place is admitted; else keys of which one must go before it can be.
   */
  blockersOf(older: readonly KeyValue[]): readonly KeyValue[];
}

/** Admits a place when there is no older one. @internal */
export const exclusive: Admission = { limit: 1, blockersOf: (older) => older };

/** Ranges that must be empty for a session to join a queue. @internal */
export interface Conflicts {
  readonly ranges: readonly KeyRange[];
  toError(found: KeyValue): RecipeError;
}

/** The oldest keys in the range of a queue, oldest first. @internal */
export interface Occupants {
  readonly kvs: readonly KeyValue[];
  readonly revision: number;
}

/** Options of {@link joinQueue}. @internal */
export interface JoinOptions {
  readonly conflicts?: Conflicts | undefined;
  readonly isOnePlace?: boolean;
  /** A lease that gets a key of its own at the same place, and keeps the place until it ends. */
  readonly keptBy?: bigint | undefined;
}

/** Joins only if the queue's range is empty, and otherwise reads `limit` keys; 0 means all. */
interface IfEmpty {
  readonly ifEmpty: { readonly limit: number };
}

/**
 * Joins the queue at its end.
 *
 * The transaction creates the key only if it does not exist, and only this task uses the key. So
 * it can be repeated if its outcome is unknown: finding the key then means that it worked.
 * @throws {@link AlreadyQueuedError} if an earlier process with this session is in the queue, or
 *   with `isOnePlace` any task.
 * @internal
 */
export function joinQueue(
  session: Session,
  name: string,
  value: Bytes,
  signal: AbortSignal | undefined,
  options: JoinOptions & IfEmpty,
): Promise<QueuePlace | Occupants>;
/** @internal */
export function joinQueue(
  session: Session,
  name: string,
  value: Bytes,
  signal: AbortSignal | undefined,
  options?: JoinOptions,
): Promise<QueuePlace>;
export async function joinQueue(
  session: Session,
  name: string,
  value: Bytes,
  signal: AbortSignal | undefined,
  options: JoinOptions & Partial<IfEmpty> = {},
): Promise<QueuePlace | Occupants> {
  const { conflicts, isOnePlace = false } = options;
  const places = SessionPlaces.of(session);
  const claim = isOnePlace ? places.claimCandidacy(name) : places.claim(name);
  const attempt = { session, name, key: claim.key, value, isRepeated: false };
  const giveUp = (): void => {
    if (attempt.isRepeated) places.strays.add(claim.key);
    claim.free();
  };
  try {
    const created = await createKey(attempt, signal, options);
    if (typeof created !== "number") {
      giveUp();
      return created;
    }
    return {
      ...claim,
      session,
      prefix: `${name}/`,
      createRevision: created,
      isRepeated: attempt.isRepeated,
      isCandidacy: isOnePlace,
    };
  } catch (error) {
    giveUp();
    // A semaphore's queue is `<name>/<limit>`.
    const whole = conflicts === undefined ? name : name.replace(/\/\d+$/, "");
    throw explainRefusal(error, session.client, {
      doing: `queue for "${whole}"`,
      access: "write",
      prefixes: [`${whole}/`],
      flag: [isOnePlace ? "--lead" : "--lock", whole],
    });
  }
}

/**
 * Sets `isRepeated` once an outcome is unknown.
 *
 * @returns The create revision of the key, or the keys because of which `ifEmpty` has not created
 *   it.
 */
async function createKey(
  attempt: { session: Session; name: string; key: string; value: Bytes; isRepeated: boolean },
  signal: AbortSignal | undefined,
  { conflicts, ifEmpty, keptBy }: JoinOptions & Partial<IfEmpty>,
): Promise<number | Occupants> {
  const { session, name, key, value } = attempt;
  const queue = { prefix: `${name}/` };
  const ranges = conflicts?.ranges ?? [];
  const empty = ifEmpty === undefined ? ranges : [...ranges, queue];
  const reads = ranges.map((range) => op.get(range, { limit: 1 }));
  if (ifEmpty !== undefined) reads.push(op.get(queue, oldestFirst(ifEmpty.limit)));
  const puts = [op.put(key, value, { lease: session.leaseId })];
  if (keptBy !== undefined)
    puts.push(op.put(`${name}/${keptBy.toString(16)}`, value, { lease: keptBy }));
  const either = AbortSignal.any([signal, session.lost].filter((each) => each !== undefined));
  for (;;) {
    assertWaiting(session, signal, `queue for "${name}"`);
    try {
      const joined = await session.client
        .txn()
        .if(compare.missing(key), ...empty.map((range) => compare.createRevision(range, "==", 0)))
        .then(...puts)
        .else(op.get(key), ...reads)
        .commit({ signal: either });
      if (joined.succeeded) return joined.revision;
      const [own, ...others] = joined.results;
      const [pair] = own.kvs;
      const [conflict] = others.slice(0, ranges.length).flatMap(({ kvs }) => kvs);
      const occupants = others[ranges.length];
      if (pair === undefined && conflicts && conflict) throw conflicts.toError(conflict);
      if (pair === undefined && occupants) return { kvs: occupants.kvs, revision: joined.revision };
      if (!attempt.isRepeated) throw new AlreadyQueuedError(key);
      if (pair !== undefined) return pair.createRevision;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (error.isOutcomeUnknown) attempt.isRepeated = true;
      else if (!error.isTransient && !either.aborted) {
        assertWaiting(session, signal, `queue for "${name}"`);
        throw error;
      }
      await sleep(session.client.runtime.timers, retryPauseMillis, either);
    }
  }
}

/**
 * Finds the oldest place that the session took earlier, in this process or a previous one. Gives up
 * those of a previous process's other tasks, which would block the queue. O(length of the queue).
 * @internal
 */
export async function findPlace(
  session: Session,
  name: string,
): Promise<QueuePlace & { readonly value: string }> {
  const places = SessionPlaces.of(session);
  const prefix = `${name}/`;
  // Not keysOnly, because etcd 3.7 would omit the lease.
  const { kvs } = await session.client.range({ prefix }, { sort: { by: "create-revision" } });
  const [pair, ...others] = kvs.filter((each) => places.isPlace(name, each));
  if (pair === undefined) throw new NotOwnerError("resume", places.firstKey(name));
  const placeOf = ({ createRevision }: KeyValue, claim: Claim): QueuePlace => ({
    ...claim,
    session,
    prefix,
    createRevision,
  });
  for (const other of others.filter((each) => !places.isClaimed(each.keyText())))
    await abandonPlace(placeOf(other, places.resume(other.keyText())));
  return { ...placeOf(pair, places.resume(pair.keyText())), value: pair.text() };
}

/**
 * Waits until the place is at the head of the queue.
 *
 * @throws {@link SessionLostError}, {@link WaitCancelledError} or {@link ForeignKeyError}; or the
 *   store's error. It leaves the queue first, or in the background once the signal has aborted.
 * @internal
 */
export function waitForHead(
  place: QueuePlace,
  signal: AbortSignal | undefined,
  admission: Admission = exclusive,
): Promise<HeadPlace> {
  const { session, prefix } = place;
  const doing = `wait for "${prefix}"`;
  let holder: KeyValue | undefined;
  const wait = async (): Promise<HeadPlace> => {
    for (;;) {
      const { revision, blockers } = await look(place, signal, admission);
      if (blockers.length === 0) return { ...place, revision };
      const either = AbortSignal.any([signal, session.lost].filter((each) => each !== undefined));
      const oldest = await readHead(session.client, prefix, { signal: either }).catch(
        () => undefined,
      );
      holder =
        oldest?.head?.keyText() === place.key
          ? blockers[0]
          : (oldest?.head ?? holder ?? blockers[0]);
      await waitForChange(place, blockers, revision, signal);
    }
  };
  return leaveOnError(place, signal, wait).catch((error: unknown) => {
    if (!(error instanceof WaitCancelledError) || holder === undefined) throw error;
    throw new WaitCancelledError(doing, error.cause, holderOf(holder));
  });
}

/** Who has a place: as the value of its key names them, or else that key. @internal */
export function holderOf(pair: KeyValue): string {
  const { holder } = parseFields(pair.text());
  return typeof holder === "string" ? holder : pair.text() || pair.keyText();
}

/**
 * Finds the keys that a place of a session has to wait for.
 *
 * @param older - Keys of the queue, newest first.
 * @throws {@link ForeignKeyError} or {@link AlreadyQueuedError} if that wait would never end.
 * @internal
 */
export function findBlockers(
  session: Session,
  prefix: string,
  older: readonly KeyValue[],
  admission: Admission,
): readonly KeyValue[] {
  const blockers = admission.blockersOf(older.slice(0, admission.limit || undefined));
  for (const blocker of blockers) {
    if (blocker.lease === 0n) throw new ForeignKeyError(prefix, blocker.keyText());
    // Only `resume` or the end of our own session would remove it.
    if (SessionPlaces.of(session).isLeftBehind(blocker))
      throw new AlreadyQueuedError(blocker.keyText());
  }
  return blockers;
}

/** Whether a key under a queue's prefix belongs to the queue of a longer, nested name. */
function isNested(prefix: string, pair: KeyValue): boolean {
  return pair.lease !== 0n && pair.keyText().includes("/", prefix.length);
}

/** Reads the oldest key of a queue. @internal */
export async function readHead(
  client: Client,
  prefix: string,
  options: CallOptions,
): Promise<{ readonly head: KeyValue | undefined; readonly revision: number }> {
  const { kvs, revision } = await readOldest(client, prefix, 1, options);
  return { head: kvs[0], revision };
}

/**
 * Reads the oldest keys of a queue, without those of nested names.
 *
 * @param count - How many at most; 0 means all.
 * @param known - The oldest `count` keys of the range, if they have been read already.
 * @internal
 */
export async function readOldest(
  client: Client,
  prefix: string,
  count: number,
  options: CallOptions,
  known?: Occupants,
): Promise<Occupants> {
  const read = (limit: number) => client.range({ prefix }, { ...options, ...oldestFirst(limit) });
  let limit = count;
  let found = known ?? (await read(limit));
  for (;;) {
    const queued = found.kvs.filter((pair) => !isNested(prefix, pair));
    if (queued.length >= count || found.kvs.length < limit)
      return { kvs: queued.slice(0, count || undefined), revision: found.revision };
    limit *= 32;
    found = await read(limit);
  }
}

/**
 * Reads the oldest keys. They are not read with `keysOnly`, because etcd 3.7 would omit the lease.
 */
function oldestFirst(limit: number): RangeOptions {
  return { sort: { by: "create-revision" }, limit };
}

/** Leaves the queue, unless the key is already gone. @internal */
export async function leaveQueue(place: QueuePlace): Promise<void> {
  const { session, key } = place;
  const remove = ({ createRevision }: { readonly createRevision: number }) =>
    session.client
      .txn()
      .if(compare.createRevision(key, "==", createRevision))
      .then(op.delete(key))
      .else(op.get(key, { keysOnly: true }))
      .commit();
  if (place.isRepeated === true) SessionPlaces.of(session).strays.add(key);
  const left = await remove(place);
  // A restore may have brought back an earlier place with this key, which nobody else would remove.
  const other = left.succeeded ? undefined : left.results[0].kvs[0];
  if (other && other.createRevision < place.createRevision && place.isClaimed())
    await remove(other);
  place.free();
}

/**
 * Leaves the queue where there is no caller to handle an error. Never throws.
 *
 * If that fails, it goes on trying in the background until the session is lost. A live session
 * keeps its keys, so a forgotten place would block the name for as long as that.
 * @param signal - Ends the wait for the first attempt, but not the attempt.
 * @internal
 */
export async function abandonPlace(place: QueuePlace, signal?: AbortSignal): Promise<void> {
  const { client, lost } = place.session;
  const { timers } = client.runtime;
  const leave = (): Promise<boolean> =>
    leaveQueue(place).then(
      () => true,
      () => false,
    );
  const first = leave();
  inBackground(client.runtime, async () => {
    for (let hasLeft = await first; !hasLeft; hasLeft = await leave())
      if (!(await sleep(timers, retryPauseMillis, lost))) return;
  });
  if (await within(timers, foreverMillis, first, signal)) return;
  // The session's next candidacy must not find this one's key.
  if (place.isCandidacy === true) SessionPlaces.of(place.session).strays.add(place.key);
}

/** Runs a wait, and leaves the queue if that fails. @internal */
export async function leaveOnError<Result>(
  place: QueuePlace,
  signal: AbortSignal | undefined,
  wait: () => Promise<Result>,
): Promise<Result> {
  try {
    return await wait();
  } catch (error) {
    await abandonPlace(place, signal);
    if (!(error instanceof RecipeError))
      assertWaiting(place.session, signal, `wait for "${place.prefix}"`);
    throw error;
  }
}

/** Reads our key and those that block it at one revision, then checks the session. @internal */
export async function look(
  place: QueuePlace,
  signal: AbortSignal | undefined,
  admission: Admission,
  limit: number = admission.limit,
): Promise<{ readonly revision: number; readonly blockers: readonly KeyValue[] }> {
  const { session, key, prefix, createRevision } = place;
  const doing = `wait for "${prefix}"`;
  assertWaiting(session, signal, doing);
  const newestOlder = {
    maxCreateRevision: createRevision - 1,
    sort: { by: "create-revision", order: "descending" },
    limit,
    // Not keysOnly, because etcd 3.7 would omit the lease.
  } as const;
  const either = AbortSignal.any([signal, session.lost].filter((each) => each !== undefined));
  const read = session.client
    .txn()
    .then(op.get(key, { keysOnly: true }), op.get({ prefix }, newestOlder));
  const seen = await untilAvailable(session.client, () => read.commit({ signal: either }), either);
  if (!seen.succeeded) throw new NotOwnerError("look at", key);
  const [own, older] = seen.results;
  if (own.kvs[0]?.createRevision !== createRevision) {
    throw new SessionLostError(doing, new NotOwnerError("hold", key));
  }
  const queued = older.kvs.filter((pair) => !isNested(prefix, pair));
  if (queued.length < admission.limit && older.kvs.length === limit)
    return await look(place, signal, admission, 32 * limit);
  const blockers = findBlockers(session, prefix, queued, admission);
  assertWaiting(session, signal, doing);
  return { revision: seen.revision, blockers };
}

/** Waits until a blocker or our own key is deleted, or until the watch is interrupted. */
async function waitForChange(
  place: QueuePlace,
  blockers: readonly KeyValue[],
  revision: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { session, key } = place;
  const over = new AbortController();
  const either = AbortSignal.any(
    [signal, session.lost, over.signal].filter((each) => each !== undefined),
  );
  const options = {
    startRevision: revision + 1,
    only: "deletes",
    resumptions: true,
    signal: either,
  } as const;
  const awaited = new Set([key, ...blockers.map((blocker) => blocker.keyText())]);
  const deleted = async (watched: KeyRange): Promise<void> => {
    try {
      for await (const batch of session.client.watch(watched, options).batches()) {
        if (batch.kind !== "events" || batch.events.some(({ kv }) => awaited.has(kv.keyText())))
          return;
      }
    } catch (error) {
      // Reading the queue again shows what happened, even if the history was compacted.
      if (!either.aborted && !(error instanceof WatchCompactedError)) throw error;
    }
  };
  const watches =
    blockers.length > 1
      ? [deleted({ prefix: place.prefix })]
      : [...blockers.map((blocker) => deleted(blocker.key)), deleted(key)];
  try {
    await Promise.race(watches);
  } finally {
    over.abort();
    await Promise.allSettled(watches);
  }
}

/** @throws {@link SessionLostError} or {@link WaitCancelledError} if a wait must end. @internal */
export function assertWaiting(
  session: Session,
  signal: AbortSignal | undefined,
  doing: string,
): void {
  if (!session.isAlive()) throw new SessionLostError(doing, session.lost.reason);
  if (signal?.aborted === true) throw new WaitCancelledError(doing, signal.reason);
}
