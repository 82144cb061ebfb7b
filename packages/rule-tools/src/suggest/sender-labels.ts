/** The labels that say which scraper has sent a series, and not what the series measures. */
import { usualReplicaLabels } from "@quorate/rules";
import type { SuggestInput } from "./advice.ts";

/**
 * Matches the usual external labels, such as `cluster` and `region`. A suggested rule keeps them:
 * the backlog of a sender that was cut off can fill its own results, but not a sum of all senders
 * that has been sent without it.
 */
export const senderLabel: RegExp =
  /^(?:(?:kubernetes|k8s|cloud|deployment)[_.])?(?:cluster|region|datacenter|dc|site|env|environment|monitor|prometheus|prometheus_shard)(?:[_.]?(?:name|id|uid))?$/;

/** Thanos names the scrapers of an HA pair in this label, but so do databases their replicas. */
export const doubtfulReplicaLabel = "replica";

/**
 * The labels that tell the scrapers of an HA pair apart. `replica` is one of them if it is an
 * external label, or if two series of `up` differ in nothing else: a target is scraped twice.
 */
export function replicaLabelsIn({ table, externalLabels = [] }: SuggestInput): readonly string[] {
  const up = table.metrics.get("up");
  const isPair =
    externalLabels.includes(doubtfulReplicaLabel) ||
    (up !== undefined && up.groupsWithout(new Set([doubtfulReplicaLabel])).count < up.count);
  return [...usualReplicaLabels, ...(isPair ? [doubtfulReplicaLabel] : [])];
}
