/** When a history that nothing compacts deserves a warning. A member and `doctor` both ask this. */

/** What a store says about its history. */
export interface HistoryFacts {
  readonly revision: number;
  /** 0 if the history was never compacted. */
  readonly compactRevision: number;
  readonly keys: number;
  readonly sizeInUseBytes: number;
  /** The store's quota; undefined if there is no limit. */
  readonly quotaBytes: number | undefined;
  /** Time since the last compaction, or else since the process started; undefined if unknown. */
  readonly quietMillis: number | undefined;
}

/** A client may compact once a night. */
const compactionPeriodMaxMillis = 25 * 3_600_000;
const defaultQuotaBytes = 2 * 1024 ** 3;
const smallBytes = 1024 ** 2;
const longHistoryRevisions = 100_000;

/**
 * Whether a store without automatic compaction is on its way to its quota. It is not while a client
 * compacts it, as Kubernetes does. Otherwise it is once half of the quota is in use; or a tenth, or
 * 100,000 revisions, if there are twice as many revisions as keys.
 */
export function isHistoryGrowing(facts: HistoryFacts): boolean {
  const { revision, compactRevision, keys, sizeInUseBytes, quietMillis } = facts;
  const revisions = revision - compactRevision;
  // Without a time: a client that compacts keeps only a small part of all revisions.
  const isRecent =
    quietMillis === undefined
      ? revisions <= compactRevision
      : quietMillis < compactionPeriodMaxMillis;
  if (revisions <= 0 || (compactRevision > 0 && isRecent)) return false;
  const share =
    sizeInUseBytes < smallBytes ? 0 : sizeInUseBytes / (facts.quotaBytes ?? defaultQuotaBytes);
  return (
    share >= 0.5 || (revisions > 2 * keys && (share >= 0.1 || revisions > longHistoryRevisions))
  );
}
