import type { ProgramReport } from "@quorate/client";
import type { MatcherStatus } from "@quorate/rule-store";
import type { Savings } from "./savings.ts";
import type { Explosion } from "./series-counts.ts";

/**
 * The JSON body of an aggregator instance's `GET /status`. The aggregator writes it; `quoratectl`,
 * the doctor and the console read it.
 *
 * An optional field is absent while the instance starts, or in the response of an earlier release.
 */
export interface AggregatorStatus {
  readonly id: string;
  readonly state: AggregatorState;
  /** The instance's shard set; null if the placement does not list the instance. */
  readonly shardSet: number | null;
  readonly placementVersion?: number | null;
  /** The leader of the shard set; null if the instance knows none. */
  readonly leader: { readonly id: string; readonly url: string } | null;
  readonly fencingToken?: number | null;
  /** The ids of the replicas that have all acknowledged samples, the leader's first. */
  readonly inSync?: readonly string[] | undefined;
  /** When the instance began to lead without its shard set's state, in Unix milliseconds. */
  readonly lostStateMillis?: number | undefined;
  /** Why windows wait beyond the lateness. Only the leader has it. */
  readonly windowsWaitFor?: string | undefined;
  /**
   * The senders whose samples arrive late, so that the results that they feed wait. Only the leader
   * has it.
   */
  readonly lateSenders?:
    | readonly { readonly sender: string; readonly behindSeconds: number }[]
    | undefined;
  /** The age of the newest sample that has arrived. Only the leader has it. */
  readonly newestSampleAgeSeconds?: number | undefined;
  /** Why the instance cannot use the store, and therefore accepts no samples. */
  readonly storeProblem?: string | undefined;
  /**
   * How long the store has been silent, while the instance accepts samples with the rules from
   * before.
   */
  readonly oldRulesSeconds?: number | undefined;
  /** Why the instance neither leads nor gets the leader's log. */
  readonly startProblem?: string | undefined;
  /** URLs of other instances that run with the same id. */
  readonly sameIdAt?: readonly string[];
  readonly settings?: {
    /** The flag `--originals`: whether input series pass through. */
    readonly originals: "drop" | "send";
    readonly latenessSeconds: number;
    readonly storagePolicies: readonly string[];
  };
  readonly layout?: LayoutStatus;
  readonly windows?: readonly WindowStatus[] | undefined;
  /** Number of input series in memory, those that have stopped included. */
  readonly series?: number | undefined;
  /** Number of output series in memory, those that have stopped included. */
  readonly outputs?: number;
  /** The series that rules take and make at present. Only the leader has it. */
  readonly savings?: Savings | undefined;
  readonly capacity?: CapacityStatus | undefined;
  /** The series that rules match, but do not aggregate. Only the leader has it. */
  readonly passed?: readonly PassedStatus[] | undefined;
  /** Number of samples ingested. */
  readonly samples?: number | undefined;
  /** Number of samples that the instance has rejected, by cause. */
  readonly refusedSamples?: Readonly<Record<string, number>> | undefined;
  /** The time of the last rejection for each cause, in Unix milliseconds. */
  readonly lastRefusedMillis?: Readonly<Record<string, number>> | undefined;
  /** The results that wait to be sent to the receivers. */
  readonly queue: {
    readonly samples?: number | undefined;
    readonly bytes?: number | undefined;
    readonly ageSeconds?: number;
  };
  /** The labels that explode anywhere in the cluster. */
  readonly explosions?: readonly Explosion[] | undefined;
  /** The pools of all budgets. */
  readonly budgets?: readonly PoolStatus[] | undefined;
  /** The number of series up to which pools may borrow; absent if no budget sets one. */
  readonly budgetTotal?: number | undefined;
  readonly receivers: readonly ReceiverStatus[];
  readonly warnings?: readonly string[];
  readonly rules?: Partial<MatcherStatus>;
  readonly program?: ProgramReport;
  /** Whether texts that may name tenants, metrics or rules were hidden from this caller. */
  readonly isRedacted?: boolean;
}

/** How many input series an instance can hold. */
export interface CapacityStatus {
  /** The lowest limit: the flag, the container or machine, V8's heap, or the index of labels. */
  readonly limit: "max-series" | "memory" | "heap" | "index";
  /** The number of series at that limit; an estimate, unless the limit is the flag. */
  readonly series: number;
  /** An estimate of the instance's series that have ended, if this limit makes them give way. */
  readonly endedSeries?: number;
}

/** The series that one rule has lately matched and left alone for one cause, in one shard set. */
export interface PassedStatus {
  readonly rule: string;
  /**
   * `unknown_type`, `series_limit`, `late`, `quantile` or `unfit_histogram`. Releases may add
   * causes.
   */
  readonly cause: string;
  /** An estimate, unless they are few. */
  readonly series: number;
  /** The first few of their metric names. */
  readonly metrics?: readonly string[];
  /** Whether results lack them, and passing them through cannot make up for that. */
  readonly isMissing: boolean;
}

/** One pool of a budget, in one shard set. */
export interface PoolStatus {
  readonly budget: string;
  /** The value of the budget's `per` label; empty without one. */
  readonly pool: string;
  readonly share: number;
  readonly limit?: number | undefined;
  /** False until the budget's cut-over, while it only counts. */
  readonly isEnforced: boolean;
  /** The pool's series that this shard set sends. */
  readonly series: number;
  /** The samples and results that had no room, since the instance started. */
  readonly rejectedSamples: number;
  /** The last rejection and its likely cause; absent if there was none in the last five minutes. */
  readonly exceeded?:
    | {
        readonly lastMillis: number;
        readonly metric: string;
        readonly label: string;
      }
    | undefined;
}

/** How an instance stands between its senders and receivers. */
export interface LayoutStatus {
  readonly loops: readonly LoopStatus[];
}

/** A receiver that also writes to the instance, and therefore has the input series. */
export interface LoopStatus {
  /** The receiver's URL, without user and password. */
  readonly url: string;
  /** The windows of the receiver's storage policies; absent if it gets the results of all rules. */
  readonly windowsMillis?: readonly number[] | undefined;
}

/** Whether an instance leads its shard set, follows, or cannot work yet. */
export type AggregatorState =
  | "starting"
  | "waiting for the disk"
  | "waiting for the store"
  | "waiting for the leader"
  | "catching up"
  | "leader"
  | "follower";

/**
 * The progress of all windows of one length. Times are in ISO 8601, and null before the first
 * window.
 */
export interface WindowStatus {
  /** The length of the windows, such as `1m`. */
  readonly window: string;
  readonly closedUntil?: string | null;
  readonly sentUntil: string | null;
  /** How long the oldest unsent results are overdue. */
  readonly lagSeconds: number;
}

/** How fresh one kind of data is at a receiver. */
export interface FreshnessStatus {
  readonly kind: "results" | "pass-through";
  /**
   * The age of the newest sample that it has accepted from this leader; absent before the first.
   */
  readonly ageSeconds?: number | undefined;
  /**
   * The timestamp of the newest sample that the receiver accepted, so that any clock can tell its
   * age.
   */
  readonly newestMillis?: number | undefined;
  /**
   * The expected age of that sample, given the windows, the lateness, and the time with nothing to
   * send.
   */
  readonly usualAgeSeconds?: number | undefined;
  /** How long it has lacked samples of any tenant, beyond the lateness; 0 if none are due. */
  readonly overdueSeconds: number;
  /** What those wait for: a sender, the receiver or another shard set. */
  readonly cause?: string | undefined;
}

/** The state of remote write to one receiver. Counts are since the instance started. */
export interface ReceiverStatus {
  /** The receiver's URL, without user and password. */
  readonly url: string;
  /** Whether the receiver accepts nothing at present, or nothing of one tenant. */
  readonly isFailing: boolean;
  /** Only the leader has it. */
  readonly freshness?: readonly FreshnessStatus[] | undefined;
  readonly lastError?: { readonly atMillis: number; readonly reason: string } | undefined;
  readonly lastSuccessMillis?: number | undefined;
  /** The receiver's version of remote write; absent until a request has been tried as 2.0. */
  readonly protocol?: "1.0" | "2.0" | undefined;
  /** Number of requests that were sent again. */
  readonly retries?: number;
  /** Number of samples that the receiver has accepted. */
  readonly accepted?: number;
  /** Number of samples that a new leader sent again, and that the receiver already had. */
  readonly repeated?: number;
  /** Number of other samples that the receiver has rejected, by cause. */
  readonly refused?: Readonly<Record<string, number>>;
}
