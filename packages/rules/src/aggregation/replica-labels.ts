import type { Aggregate } from "./aggregate.ts";

/** The labels that tell the scrapers of an HA pair apart, as Mimir and Prometheus Operator do. */
export const usualReplicaLabels: readonly string[] = ["__replica__", "prometheus_replica"];

/** Whether a rule takes series that differ only in this label for one, scraped twice. */
export function isReplicaLabel(
  { grouping, labels, replicaLabel }: Aggregate,
  label: string,
): boolean {
  if (label === replicaLabel) return true;
  return usualReplicaLabels.includes(label) && !(grouping === "by" && labels.includes(label));
}
