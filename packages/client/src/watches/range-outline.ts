/**
 * A few facts about a watched range, by which the store can be asked whether it has the same
 * history, without sending the rows again.
 *
 * A store that is restored from an older copy can pass its former revision while a client is away.
 * The watch then resumes without an error. It has reported changes that the store has lost, and it
 * skips those that the store has made at the same revisions:
 *
 *     revision 40     the copy is made
 *     revision 41     a = 1, which the watch reports and the restore loses
 *     revision 41     b = 2, in the restored store; the watch resumes at 42
 *
 * A restore loses the newest changes first, so the last put and the last deletion show a loss. A
 * skipped creation or deletion changes the count.
 */
import type { Client } from "../client.ts";
import type { KeyRange } from "../calls/key-range.ts";
import type { KeyValue } from "../calls/key-value.ts";
import { ServerError, WatchCompactedError } from "../errors.ts";
import type { CallOptions } from "../options.ts";
import type { WatchEvent } from "./watcher.ts";

/** What is known of a range at one revision. @internal */
export interface RangeOutline {
  readonly count: number;
  /** No pair has a higher mod revision. */
  readonly putRevision: number;
  /** The pair that was written last, unless it has been deleted since. */
  readonly lastPut: KeyValue | undefined;
  /** The key that was deleted last, unless it has been written since. */
  readonly lastDeleted: Uint8Array | undefined;
}

/** The outline after some events. O(events). @internal */
export function outlineAfter(before: RangeOutline, events: readonly WatchEvent[]): RangeOutline {
  let { count, putRevision, lastPut, lastDeleted } = before;
  for (const { type, kv, isCreation } of events) {
    if (type === "delete") {
      count -= 1;
      lastDeleted = kv.key;
      if (isSame(lastPut?.key, kv.key)) lastPut = undefined;
    } else {
      if (isCreation) count += 1;
      putRevision = kv.modRevision;
      lastPut = kv;
      if (isSame(lastDeleted, kv.key)) lastDeleted = undefined;
    }
  }
  return { count, putRevision, lastPut, lastDeleted };
}

/**
 * Compares an outline with the store, which counts the range's keys and reads at most two pairs.
 *
 * @param options - `revision` is that of the comparison; by default the present one.
 * @returns The revision at which they agree; undefined if they differ, or if the store does not
 *   have that revision.
 * @throws The store's error.
 * @internal
 */
export async function compareOutline(
  client: Client,
  range: KeyRange,
  outline: RangeOutline,
  options: CallOptions & { readonly revision?: number },
): Promise<number | undefined> {
  try {
    return await findAgreement(client, range, outline, options);
  } catch (error) {
    if (isHistoryGone(error)) return undefined;
    throw error;
  }
}

/**
 * Whether a pair has been written after the outline's last put. For this, etcd before 3.7 loads
 * every value of the range.
 *
 * @throws The store's error.
 * @internal
 */
export async function hasNewerPut(
  client: Client,
  range: KeyRange,
  { putRevision }: RangeOutline,
  options: CallOptions,
): Promise<boolean> {
  const newer = { minModRevision: putRevision + 1, keysOnly: true, limit: 1 };
  const { kvs } = await client.range(range, { ...options, ...newer });
  return kvs.length > 0;
}

/** Whether a revision was compacted, or lies beyond that of a restored store. @internal */
export function isHistoryGone(error: unknown): boolean {
  if (error instanceof WatchCompactedError) return true;
  if (!(error instanceof ServerError)) return false;
  return error.code === "compacted" || error.code === "future-revision";
}

async function findAgreement(
  client: Client,
  range: KeyRange,
  { count, lastPut, lastDeleted }: RangeOutline,
  options: CallOptions & { readonly revision?: number },
): Promise<number | undefined> {
  const found = await client.range(range, { ...options, countOnly: true });
  if (found.count !== count) return undefined;
  const revision = options.revision ?? found.revision;
  const read = async (key: Uint8Array | undefined): Promise<KeyValue | undefined> =>
    key && (await client.range(key, { ...options, revision })).kvs[0];
  const [put, deleted] = await Promise.all([read(lastPut?.key), read(lastDeleted)]);
  const isPutKept =
    lastPut === undefined ||
    (put?.modRevision === lastPut.modRevision &&
      put.lease === lastPut.lease &&
      isSame(put.value, lastPut.value));
  return isPutKept && deleted === undefined ? revision : undefined;
}

function isSame(one: Uint8Array | undefined, other: Uint8Array): boolean {
  return one !== undefined && Buffer.compare(one, other) === 0;
}
