/**
 * What the processes of one `--join` list tell each other about their data. All ids are
 * hexadecimal.
 */
import type { MemberRecord } from "@quorate/state-machine";

/** Why a process serves no clients. */
export const standbyReasons = [
  "joining",
  "unusable-data",
  "other-cluster",
  "last-copy",
  "recovering",
] as const;

/** The state of a process that serves no clients, with a sentence for the operator. */
export interface Standby {
  readonly reason: (typeof standbyReasons)[number];
  readonly message: string;
}

/** Orders clusters by the recoveries that made them. */
export interface Generation {
  /**
   * 0 for a cluster that was founded; otherwise the Unix time of its recovery in milliseconds, or
   * more.
   */
  readonly generation: number;
  /** Whether `snapshot restore` has made these data, and they have not served yet. */
  readonly isUnstarted: boolean;
  /**
   * The revision and time of the data from which a recovery started. Only the member that ran it
   * knows them.
   */
  readonly origin?: Origin | undefined;
}

/** The point up to which a recovered cluster has the writes of the former one. */
export interface Origin {
  readonly revision: number;
  /**
   * Known only for a scheduled backup, and otherwise 0: a survivor may have stopped receiving
   * writes at any time.
   */
  readonly atMillis: number;
}

/** A key prefix, with the last revision that changed a key under it. */
export type ChangedPrefix = readonly [prefix: string, revision: number];

/** The data of a member. */
export interface DataReport extends Generation {
  readonly clusterId: string;
  readonly memberId: string;
  /**
   * The members that it knows of, also removed ones, except those whose log has diverged from its
   * own.
   */
  readonly knownIds: readonly string[];
  readonly voters: number;
  readonly isVoter: boolean;
  readonly hasLeader: boolean;
  readonly isQuarantined: boolean;
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** The last terms of its log, as an encoded `TermHistory`. */
  readonly history: string;
  /** The revision of the applied entries. The log may have more. */
  readonly revision: number;
  readonly appliedIndex: number;
  /**
   * The prefixes recently written to, newest first. A member reports them when it stands by or
   * makes a plan.
   */
  readonly prefixes?: readonly ChangedPrefix[] | undefined;
}

/** The newest scheduled backup of a member. */
export interface BackupReport {
  /** The name of the file in the member's `--backup-dir`. */
  readonly file: string;
  readonly atMillis: number;
  /** The cluster's id; empty, and the numbers 0, if the member has not recorded them. */
  readonly clusterId: string;
  readonly revision: number;
  readonly appliedIndex: number;
  /**
   * The members' URLs at backup time, for a process that has lost its member list. Only in the
   * local report.
   */
  readonly urls?: readonly UrlPair[];
  /**
   * The member that saved the backup, and the end of its `TermHistory`. Only in the local report.
   */
  readonly memberId?: string | undefined;
  readonly history?: string | undefined;
  /**
   * Whether the backup has another member name: this member was renamed, or the directory is
   * shared.
   */
  readonly isOfOtherName?: boolean;
}

/** A peer URL and a client URL of one member. */
export type UrlPair = readonly [peer: string, client: string];

/** The pairs of URLs in a member list. */
export function urlPairsOf(members: readonly MemberRecord[]): readonly UrlPair[] {
  return members.flatMap(({ peerUrls, clientUrls }) =>
    peerUrls.flatMap((peer) => clientUrls.map((client) => [peer, client] as const)),
  );
}

/** The state of one process. */
export interface Report {
  readonly name: string;
  /** Tells processes of one name apart. */
  readonly processId?: string;
  /** The reason why it serves no clients; undefined while its member runs. */
  readonly standby: Standby | undefined;
  /** Whether it has been ordered to create a new cluster. Its member may still be running. */
  readonly isOrdered: boolean;
  /** The data of its member; undefined if there are none that can be read. */
  readonly data: DataReport | undefined;
  readonly backup: BackupReport | undefined;
  /** Why its last recovery failed; empty if none did. */
  readonly failure: string;
}

/** What `quoratectl recover` asks of one process. */
export interface Order {
  /**
   * `prevail` keeps the process' cluster. The others make a new one, from its data, from a backup,
   * or from nothing.
   */
  readonly kind: "prevail" | "continue" | "restore" | "empty";
  readonly generation: number;
  /**
   * The member ids of the targets, when the plan was made. A process that has joined anew since
   * then has another id.
   */
  readonly memberIds: readonly string[];
  /** The highest revision that any process has reported. */
  readonly revision: number;
  /** A name in `--backup-dir`; empty for the file that was uploaded to this process. */
  readonly file: string;
}
