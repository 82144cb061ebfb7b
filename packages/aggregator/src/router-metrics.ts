import type { Instruments } from "@quorate/telemetry";
import type { Router } from "./routing/router.ts";

/** The metrics that a router exposes about itself. */
export const routerCatalogue = {
  quorate_router_samples_total: {
    type: "counter",
    help: "Samples in the requests that the router has confirmed.",
  },
  quorate_router_retried_requests_total: {
    type: "counter",
    help: "Requests that the sender was asked to retry: because the store or all replicas of a shard set are unavailable, or because the sender exceeds --max-sender-rate.",
    labels: { cause: ["unavailable", "too_fast"] },
  },
  quorate_router_undelivered_samples_total: {
    type: "counter",
    help: "Samples that --down-shard-set drop has given up. One that is both aggregated and passed through counts twice.",
  },
  quorate_router_dropped_statsd_lines_total: {
    type: "counter",
    help: "StatsD lines that arrived too fast, or in a batch of which some shard set did not get its part.",
  },
  quorate_router_store_conflict: {
    type: "gauge",
    help: "1 while the store has lost its users or data and is not used (untrusted), or the endpoints lead to several clusters (split).",
    labels: { kind: ["untrusted", "split"] },
  },
  quorate_router_is_ready: {
    type: "gauge",
    help: "1 if the router has the rules and placement, and accepts samples.",
  },
  quorate_router_replica_is_up: {
    type: "gauge",
    help: "1 if an instance confirms samples, itself or through its leader; otherwise 0.",
    labels: { shard_set: "text", replica: "text" },
  },
  quorate_router_sent_samples_total: {
    type: "counter",
    help: "Samples that an instance has confirmed. One that is both aggregated and passed through counts twice.",
    labels: { shard_set: "text", replica: "text" },
  },
} as const;

/** Updates a router's own metrics from its current state. */
export function collectRouterMetrics(i: Instruments<typeof routerCatalogue>, router: Router): void {
  i.quorate_router_samples_total.value = router.tally.samples;
  i.quorate_router_retried_requests_total.with({ cause: "unavailable" }).value =
    router.tally.retriedRequests;
  i.quorate_router_undelivered_samples_total.value = router.tally.droppedSamples;
  i.quorate_router_is_ready.set(router.problem === undefined ? 1 : 0);
  // Drop the old label values: a new placement may have other instances.
  i.quorate_router_replica_is_up.clear();
  i.quorate_router_sent_samples_total.clear();
  for (const { id, shardSet, problem, sentSamples } of router.routes) {
    const labels = { shard_set: String(shardSet), replica: id };
    i.quorate_router_replica_is_up.with(labels).set(problem === undefined ? 1 : 0);
    i.quorate_router_sent_samples_total.with(labels).value = sentSamples;
  }
}
