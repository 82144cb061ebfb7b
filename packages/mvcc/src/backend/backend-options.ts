/** Tuning of a backend; every field has a default. */
export interface BackendOptions {
  /** Longest time a write waits for its commit, in milliseconds. @default 500 */
  readonly commitIntervalMillis: number;
  /** Staged writes that start a commit at once. @default 65536 */
  readonly maxCommitRows: number;
  /** Staged bytes that start a commit at once. @default 32 MiB */
  readonly maxCommitBytes: number;
  /**
   * Writes handed to LMDB in one turn of the event loop; a unit is never split, so a greater one
   * goes over in one turn. @default 4096
   */
  readonly maxFeedRows: number;
  /** Bytes of stored rows kept in memory for reads; 0 for none. @default 32 MiB */
  readonly maxCacheBytes: number;
  /**
   * Called once when storage failed. The process should stop: nothing is retried, because after a
   * failed flush it is not known what is on the disk.
   */
  readonly onFailure: (error: Error) => void;
}

/** Defaults of {@link BackendOptions}; a failure is then only thrown by the next call. */
export const defaultBackendOptions: BackendOptions = {
  commitIntervalMillis: 500,
  maxCommitRows: 65_536,
  maxCommitBytes: 32 * 1024 * 1024,
  maxFeedRows: 4096,
  maxCacheBytes: 32 * 1024 * 1024,
  onFailure: () => undefined,
};
