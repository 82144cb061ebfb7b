/**
 * The key by which an operator accepts a store as it is. Members state it to programs that may not read it.
 * A backup carries the key into another cluster, where it no longer counts.
 */
export const acceptedStoreKey = "/quorate/accepted-store";

/** The value of {@link acceptedStoreKey}, as JSON. */
export interface AcceptedStore {
  /** The id of the cluster, in hexadecimal. */
  readonly clusterId: string;
  readonly atMillis: number;
  /** The auth revision, if the store was accepted without users. */
  readonly openAtAuthRevision?: number;
}
