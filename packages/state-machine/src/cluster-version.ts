/** Appended to the version, in log and store, while the cluster is being downgraded to it. */
const downgradeMark = " downgrade";

/**
 * The version in a request that downgrades the cluster.
 *
 * @param version - As `3.6.0`.
 * @returns A text that members store unchanged, even those that do not know downgrades.
 */
export function toDowngradeVersion(version: string): string {
  return version + downgradeMark;
}

/** The version that a cluster serves. */
export interface ClusterVersion {
  /** The version, such as `3.7.0`. */
  readonly version: string;
  /** Whether the cluster is being downgraded to it. */
  readonly isDowngrade: boolean;
}

/** Reads what is stored. */
export function parseClusterVersion(stored: string): ClusterVersion {
  const isDowngrade = stored.endsWith(downgradeMark);
  return { version: isDowngrade ? stored.slice(0, -downgradeMark.length) : stored, isDowngrade };
}
