/** Alarms by the names that health checks use; UNKNOWN for any that this version does not know. */
export type AlarmName = "NOSPACE" | "CORRUPT" | "UNKNOWN";

/** What the health endpoints need to know of a member. The server implements it. */
export interface MemberHealth {
  /** Active alarms of the whole cluster, oldest first. */
  alarms(): readonly AlarmName[];
  hasLeader(): boolean;
  isLearner(): boolean;
  /**
   * Whether it has caught up with the cluster that it joined. It serves no clients before that.
   *
   * @default true
   */
  hasJoined?(): boolean;
  /**
   * Reads one key from the state of this member, without checking permissions.
   *
   * @param timeoutMillis - After this time the result is no longer needed.
   * @returns Rejects with an Error that has the message for clients.
   */
  serializableRead(timeoutMillis: number): Promise<void>;
  /** The same as a linearizable read, which needs a quorum. */
  linearizableRead(timeoutMillis: number): Promise<void>;
}

/** The versions in the response of `/version`. */
export interface MemberVersions {
  readonly server: string;
  /** The cluster's version; undefined until its members have agreed on one. */
  readonly cluster: string | undefined;
  /** The storage version; undefined until it is known. */
  readonly storage: string | undefined;
}
