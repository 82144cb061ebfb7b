/**
 * The key that an operator writes to accept a store as it is. Members report its value to programs
 * that may not read it. If a backup carries the key into another cluster, it is ignored there.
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
