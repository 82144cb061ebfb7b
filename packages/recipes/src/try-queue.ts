/**
 * Takes a place at the head of a queue, or none: what `tryLock` and its kin do.
 *
 * A caller that is refused must not put a key into the queue. The next caller would take that key
 * for the holder's, and under a steady stream of callers nobody would ever get the lock. So one
 * transaction enters the queue only if it is empty, and otherwise reads its oldest keys.
 *
 * A queue that is not empty may still have room: beside readers, with permits left, or because its
 * keys belong to longer names. No condition of a transaction can say that, so the caller then joins
 * like a waiter, and leaves if another was faster. Whoever sees such a key is refused without
 * joining, so these keys cannot keep each other in the queue, and the fastest caller is admitted.
 */
import type { Bytes, KeyValue } from "@quorate/client";

import { RecipeError } from "./errors.ts";
import {
  abandonPlace,
  assertWaiting,
  findBlockers,
  joinQueue,
  leaveOnError,
  look,
  readOldest,
  type Admission,
  type HeadPlace,
  type JoinOptions,
  type Occupants,
  type QueuePlace,
} from "./owner-queue.ts";
import type { Session } from "./session.ts";
import { untilAvailable } from "./signals.ts";

/**
 * The place that an attempt has got, or else a key that it would have had to wait for. @internal
 */
export type Attempt =
  | { readonly head: HeadPlace; readonly blocker?: undefined }
  | { readonly head?: undefined; readonly blocker: KeyValue };

/**
 * Enters a queue if that needs no wait. It never passes a waiter.
 *
 * @throws What `joinQueue` and `waitForHead` throw.
 * @internal
 */
export async function tryQueue(
  session: Session,
  name: string,
  value: Bytes,
  signal: AbortSignal | undefined,
  { admission, ...options }: JoinOptions & { readonly admission: Admission },
): Promise<Attempt> {
  const ifEmpty = { limit: admission.limit };
  const joined = await joinQueue(session, name, value, signal, { ...options, ifEmpty });
  if ("kvs" in joined) {
    const blocker = await findBlocker(session, `${name}/`, joined, signal, admission);
    if (blocker !== undefined) return { blocker };
    const place = await joinQueue(session, name, value, signal, options);
    return await stayIfAdmitted(place, signal, admission);
  }
  // The key that a repeated transaction has found may be a waiting place of an earlier process.
  if (joined.isRepeated === true) return await stayIfAdmitted(joined, signal, admission);
  await leaveOnError(joined, signal, async () => {
    assertWaiting(session, signal, `wait for "${joined.prefix}"`);
  });
  return { head: { ...joined, revision: joined.createRevision } };
}

/** Finds a key in an occupied queue that a newcomer would have to wait for. */
async function findBlocker(
  session: Session,
  prefix: string,
  occupants: Occupants,
  signal: AbortSignal | undefined,
  admission: Admission,
): Promise<KeyValue | undefined> {
  const { client } = session;
  const either = AbortSignal.any([signal, session.lost].filter((each) => each !== undefined));
  const read = () => readOldest(client, prefix, admission.limit, { signal: either }, occupants);
  try {
    const { kvs } = await untilAvailable(client, read, either);
    return findBlockers(session, prefix, kvs.toReversed(), admission).at(-1);
  } catch (error) {
    if (!(error instanceof RecipeError)) assertWaiting(session, signal, `wait for "${prefix}"`);
    throw error;
  }
}

async function stayIfAdmitted(
  place: QueuePlace,
  signal: AbortSignal | undefined,
  admission: Admission,
): Promise<Attempt> {
  const { revision, blockers } = await leaveOnError(place, signal, () =>
    look(place, signal, admission),
  );
  const blocker = blockers.at(-1);
  if (blocker === undefined) return { head: { ...place, revision } };
  await abandonPlace(place, signal);
  return { blocker };
}
