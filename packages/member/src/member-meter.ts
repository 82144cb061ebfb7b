import type { Counter, Gauge, Histogram } from "@quorate/platform";

/** Instruments that a member writes to. The catalogue in `telemetry` names them. */
export interface MemberMeter {
  readonly leaderChanges: Counter;
  readonly leasesGranted: Counter;
  readonly leasesRevoked: Counter;
  readonly leasesRenewed: Counter;
  readonly leasesExpired: Counter;
  /** Seconds of granted leases. */
  readonly leaseTtlSeconds: Histogram;
  /** Proposals that failed without an outcome. */
  readonly proposalsFailed: Counter;
  /** Requests refused because the queue of proposals was full. */
  readonly proposalsShed: Counter;
  /** Requests of one batch of this member. */
  readonly batchRequests: Histogram;
  readonly readRounds: Counter;
  /** Reads of one round. */
  readonly readRoundRequests?: Histogram;
  /** Seconds until a round was confirmed. */
  readonly readRoundSeconds?: Histogram;
  readonly readsFailed: Counter;
  /** Read rounds that were not confirmed in time. */
  readonly slowReads: Counter;
  readonly slowApplies: Counter;
  /** Entries applied in one turn. */
  readonly applyBatchEntries?: Histogram;
  /** Heartbeats that came more than two intervals after the one before. */
  readonly lateHeartbeats?: Counter;
  /** Learners that this leader has made voters. */
  readonly promotions?: Counter;
  /** Counts promotions that this leader refused. */
  readonly countRefusedPromotion?: (reason: string) => void;
  /** Seconds to apply one entry. */
  readonly applySeconds: Histogram;
  readonly snapshotSend: SnapshotMeter;
  readonly snapshotReceive: SnapshotMeter;
  /** 1 while a received snapshot is installed. */
  readonly snapshotApplyInProgress: Gauge;
}

/** Counts snapshots in one direction; `peer` is the other member's id in hex. */
export interface SnapshotMeter {
  /** Seconds until the last bytes were durable. @default not measured */
  synced?(seconds: number): void;
  begin(peer: string): void;
  end(peer: string, isOk: boolean, seconds: number): void;
}
