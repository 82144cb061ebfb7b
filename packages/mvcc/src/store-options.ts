/** Tuning of a store; every field has a default. */
export interface StoreOptions {
  /** Stored versions removed in one slice of a compaction, 1 to 10^6. @default 1000 */
  readonly compactionBatchLimit: number;
  /** Pause between slices in milliseconds. @default 10 */
  readonly compactionPauseMillis: number;
  /** Most distinct revisions in one catch-up batch. @default 1000 */
  readonly maxWatchBatchRevisions: number;
  /** Most bytes of events in one catch-up batch before it is cut at a revision. @default 1 MiB */
  readonly maxWatchBatchBytes: number;
  /** Most watchers served by one slice of catch-up. @default 512 */
  readonly maxCatchUpWatchers: number;
  /**
   * Most watchers that get new events in one turn; the others follow in the next ones.
   *
   * @default 1000
   */
  readonly maxLiveWatchers: number;
  /**
   * Hash the history up to a compaction before removing it, and keep the last ten hashes for
   * `hashKv`, as etcd does. This reads every row up to the compacted revision.
   *
   * @default true
   */
  readonly isHashingCompactions: boolean;
}

/** Defaults of {@link StoreOptions}. */
export const defaultStoreOptions: StoreOptions = {
  compactionBatchLimit: 1000,
  compactionPauseMillis: 10,
  maxWatchBatchRevisions: 1000,
  maxWatchBatchBytes: 1024 * 1024,
  maxCatchUpWatchers: 512,
  maxLiveWatchers: 1000,
  isHashingCompactions: true,
};
