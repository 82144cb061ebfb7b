/** Settings of a member. */
export interface MemberTiming {
  /** One tick of consensus is one heartbeat. */
  readonly tickMillis: number;
  /** Ticks without a leader before an election. */
  readonly electionTicks: number;
  readonly isPreVote: boolean;
  /** Whether the first election starts without waiting for a whole timeout. */
  readonly isElectionExpedited?: boolean;
  /** A request without an outcome fails after this: 5 s and two election timeouts, as etcd's. */
  readonly requestTimeoutMillis: number;
  /** Applied entries after which the log is compacted. */
  readonly snapshotCount: number;
  /** Entries that are kept then, for followers that lag a little. */
  readonly catchupEntries: number;
  /** Bytes of log in memory after which it is compacted, whatever the number of entries. */
  readonly logBytesMax: number;
  readonly warningApplyMillis: number;
  /** Whether a change of members must leave a quorum of started, connected voters. @default true */
  readonly isStrictReconfigCheck?: boolean;
  /** Most learners at a time. @default 1 */
  readonly learnersMax?: number;
  /** @default defaultMemberLimits */
  readonly limits?: MemberLimits;
  /** How often a leader looks for leases that are due. @default 100 */
  readonly leaseScanMillis?: number | undefined;
  /** How often a leader records the time that leases with a longer TTL have left. @default never */
  readonly leaseCheckpointMillis?: number | undefined;
  /** @default only when another member asks for it */
  readonly corruptionCheck?: CorruptionCheckTiming | undefined;
}

/** When a member has all members compare their states. */
export interface CorruptionCheckTiming {
  /** When it has started, and when it has installed a snapshot. */
  readonly isInitial: boolean;
  /** As leader, this long after the last comparison; 0: never. */
  readonly periodMillis: number;
  /** The same, but only if a compaction came since. */
  readonly afterCompactionMillis: number;
}

/** Bounds of queues and slices. Simulators make them tiny, to reach the paths beyond them. */
export interface MemberLimits {
  /** Bytes of one batch of requests in the log. */
  readonly batchBytesMax: number;
  /** Requests of one batch. */
  readonly batchRequestsMax: number;
  /** Requests without an outcome; more are refused. */
  readonly proposalsMax: number;
  /** Bytes of {@link MemberLimits.proposalsMax}. */
  readonly proposalBytesMax: number;
  /** Reads that wait; more are refused. */
  readonly readsMax: number;
  /** Bytes that the store may hold in memory before applying waits for its disk. */
  readonly stagedBytesMax: number;
  /** Longest time spent on applying in one turn; 0 applies one entry a turn. */
  readonly applySliceMillis: number;
  /** Bytes of entries in one append message. */
  readonly appendBytesMax: number;
  /** Unacknowledged append messages to one follower. */
  readonly inflightAppendsMax: number;
  /** Bytes of committed entries that consensus returns at once. */
  readonly committedBytesMax: number;
  /** Bytes of uncommitted entries after which a leader accepts no more. */
  readonly uncommittedBytesMax: number;
}

/** The limits of a real member. */
export const defaultMemberLimits: MemberLimits = {
  batchBytesMax: 1024 * 1024,
  batchRequestsMax: 10_000,
  proposalsMax: 200_000,
  proposalBytesMax: 512 * 1024 * 1024,
  readsMax: 200_000,
  stagedBytesMax: 256 * 1024 * 1024,
  applySliceMillis: 10,
  appendBytesMax: 1024 * 1024,
  inflightAppendsMax: 256,
  committedBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 256 * 1024 * 1024,
};
