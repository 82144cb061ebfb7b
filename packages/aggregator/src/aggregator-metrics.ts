/** The metrics that an aggregator exposes about itself. */
export const aggregatorCatalogue = {
  quorate_aggregator_samples_total: {
    type: "counter",
    help: "Samples ingested, whether or not a rule matches them.",
  },
  quorate_aggregator_refused_samples_total: {
    type: "counter",
    help: "Samples that the aggregator rejected or skipped, by cause: repeated, late for their window, too far in the future, in conflict with another sample of their series, over a budget or 64 KiB of labels, missing from a result because of --max-series, native histograms that a rule cannot sum, invalid or unsupported input, and StatsD lines that arrived too fast.",
    labels: {
      cause: [
        "repeated",
        "late",
        "future",
        "duplicate",
        "out_of_order",
        "other_type",
        "too_many_series",
        "over_budget",
        "labels_too_long",
        "not_summed",
        "invalid_labels",
        "native_histogram",
        "invalid_line",
        "gauge_change",
        "set",
        "event",
        "too_fast",
      ],
    },
  },
  quorate_aggregator_delayed_requests_total: {
    type: "counter",
    help: "Requests that the sender was asked to retry, because it exceeds --max-sender-rate.",
    labels: { source: "text" },
  },
  quorate_aggregator_series: {
    type: "gauge",
    help: "Input series that rules aggregate. Other series do not count against --max-series.",
  },
  quorate_aggregator_rule_input_series: {
    type: "gauge",
    help: "Series that a rule aggregates, without those that have stopped. M3's rules, and rules beyond the 200 largest, count as (other). Only the leader reports it.",
    labels: { rule: "text" },
  },
  quorate_aggregator_rule_output_series: {
    type: "gauge",
    help: "Series that a rule makes of quorate_aggregator_rule_input_series. Only the leader reports it.",
    labels: { rule: "text" },
  },
  quorate_aggregator_saved_series: {
    type: "gauge",
    help: "Aggregated series that do not pass through, less the series that are made of them. Only the leader reports it.",
    labels: { shard_set: "text" },
  },
  quorate_aggregator_rule_saving_is_lost: {
    type: "gauge",
    help: "1 while a rule no longer saves series, with the new label that keeps its inputs apart. Only the leader reports it.",
    labels: { rule: "text", label: "text" },
  },
  quorate_aggregator_unaggregated_series: {
    type: "gauge",
    help: "Series that pass through although a rule matches them, by cause: their type is unknown, they are beyond --max-series, they are late gauges, or they are quantiles or native histograms that the rule cannot aggregate. Only the leader reports it.",
    labels: { rule: "text", cause: "text" },
  },
  quorate_aggregator_active_series: {
    type: "gauge",
    help: "Series that senders have written within --count-window, before rules and budgets. All instances report the count of the whole cluster.",
    labels: { scope: ["cluster"] },
  },
  quorate_aggregator_metric_active_series: {
    type: "gauge",
    help: "Active series of the whole cluster, for the 50 metrics that have the most.",
    labels: { metric: "text" },
  },
  quorate_aggregator_group_active_series: {
    type: "gauge",
    help: "Active series of the whole cluster, for the 100 values of the label --count-by that have the most.",
    labels: { label: "text", value: "text" },
  },
  quorate_aggregator_exploding_series: {
    type: "gauge",
    help: "Active series of a metric and job in which a label explodes. The state is removed if a rule removes the label.",
    labels: { metric: "text", label: "text", sender_job: "text", state: "text" },
  },
  quorate_aggregator_budget_series: {
    type: "gauge",
    help: "Series of a budget's pool that this shard set sends to the receivers.",
    labels: { budget: "text", pool: "text", shard_set: "text" },
  },
  quorate_aggregator_budget_share_series: {
    type: "gauge",
    help: "Series that each pool of a budget may always have, in all shard sets together.",
    labels: { budget: "text" },
  },
  quorate_aggregator_budget_rejected_samples_total: {
    type: "counter",
    help: "Samples and results of new series for which a budget's pool had no room.",
    labels: { budget: "text", pool: "text" },
  },
  quorate_aggregator_budget_exceeded: {
    type: "gauge",
    help: "1 if the pool has rejected new series in the last five minutes, with the metric that most of them have, and its label with the most values.",
    labels: { budget: "text", pool: "text", metric: "text", label: "text" },
  },
  quorate_aggregator_rules_file_rejected: {
    type: "gauge",
    help: "1 while --rules-file is missing or invalid, so that the last valid rules stay in force.",
  },
  quorate_aggregator_clock_step_seconds: {
    type: "gauge",
    help: "Size of a forward step of the wall clock that the timestamps of senders do not confirm; normally 0.",
  },
  quorate_aggregator_outputs: {
    type: "gauge",
    help: "Output series, by metric name.",
    labels: { metric: "text" },
  },
  quorate_aggregator_source_samples_total: {
    type: "counter",
    help: "Samples received, by sender. Senders after the first 1,000 share one label value.",
    labels: { source: "text" },
  },
  quorate_aggregator_source_new_series_total: {
    type: "counter",
    help: "New input series, by the sender that first wrote them.",
    labels: { source: "text" },
  },
  quorate_aggregator_is_leader: {
    type: "gauge",
    help: "1 if this instance sends the results of its shard set, otherwise 0.",
    labels: { shard_set: "text" },
  },
  quorate_aggregator_in_sync_replicas: {
    type: "gauge",
    help: "Replicas of this instance's shard set that have all acknowledged samples, the leader included.",
    labels: { shard_set: "text" },
  },
  quorate_aggregator_is_in_sync: {
    type: "gauge",
    help: "1 if this instance has all samples that its shard set has acknowledged, and so may lead; otherwise 0.",
  },
  quorate_aggregator_lost_state_timestamp_seconds: {
    type: "gauge",
    help: "When this instance began to lead without its shard set's state, because no replica had it; 0 if it never did.",
  },
  quorate_aggregator_is_ready: {
    type: "gauge",
    help: "1 if this instance accepts samples, otherwise 0.",
  },
  quorate_aggregator_queued_samples: {
    type: "gauge",
    help: "Results that no receiver has accepted yet.",
  },
  quorate_aggregator_queued_bytes: {
    type: "gauge",
    help: "Size of the results that no receiver has accepted yet.",
  },
  quorate_aggregator_queue_age_seconds: {
    type: "gauge",
    help: "How long ago the oldest window ended whose results no receiver has accepted yet.",
  },
  quorate_aggregator_window_seconds: {
    type: "gauge",
    help: "Length of each window that rules use.",
    labels: { window: "text" },
  },
  quorate_aggregator_window_lag_seconds: {
    type: "gauge",
    help: "How long the oldest unsent results are overdue, by window length; 0 if all are on time.",
    labels: { window: "text" },
  },
  quorate_aggregator_backlog_wait_seconds: {
    type: "gauge",
    help: "How long outputs have waited for a sender's backlog, once 2 % of all outputs have stopped together for two minutes; otherwise 0.",
  },
  quorate_aggregator_companions_total: {
    type: "counter",
    help: "Companions, the short-lived series for late increases: all that were made, and those of them that a budget or the receiver refused, so that their totals took the increase.",
    labels: { outcome: "text" },
  },
  quorate_aggregator_adjusted_histograms_total: {
    type: "counter",
    help: "Results that are not the plain sum of their native histograms, by cause: the resolution was lowered to keep the bucket limit, custom buckets were left out beside exponential ones, or the total restarted from 0 to change its buckets.",
    labels: { cause: "text" },
  },
  quorate_aggregator_receiver_is_failing: {
    type: "gauge",
    help: "1 if requests to this receiver are failing, otherwise 0. Only the leader sends requests.",
    labels: { url: "text" },
  },
  quorate_aggregator_receiver_age_seconds: {
    type: "gauge",
    help: "Age of the newest result or pass-through sample that a receiver has accepted from this leader. It also grows while there is nothing to send.",
    labels: { url: "text", kind: ["results", "pass-through"] },
  },
  quorate_aggregator_receiver_newest_timestamp_seconds: {
    type: "gauge",
    help: "Timestamp of the newest result or pass-through sample that a receiver has accepted. Only the leader reports it.",
    labels: { url: "text", kind: ["results", "pass-through"] },
  },
  quorate_aggregator_receiver_usual_age_seconds: {
    type: "gauge",
    help: "Age that the newest accepted sample may have, given the windows, --lateness, and for how long senders have delivered none of its kind.",
    labels: { url: "text", kind: ["results", "pass-through"] },
  },
  quorate_aggregator_sender_lag_seconds: {
    type: "gauge",
    help: "How far the latest sender was behind in the last 30 seconds; 0 if none was later than --lateness. Only the leader reports it.",
  },
  quorate_aggregator_shard_sets: {
    type: "gauge",
    help: "Shard sets that own shards at present, each of which needs a leader.",
  },
  quorate_aggregator_receiver_overdue_seconds: {
    type: "gauge",
    help: "How long a receiver has lacked results or pass-through samples of any tenant, beyond --lateness; 0 if none are due. Only the leader reports it.",
    labels: { url: "text", kind: ["results", "pass-through"] },
  },
  quorate_aggregator_sent_samples_total: {
    type: "counter",
    help: "Results that a receiver has accepted.",
    labels: { url: "text" },
  },
  quorate_aggregator_rejected_samples_total: {
    type: "counter",
    help: "Results and pass-through samples that a receiver has rejected for good. They are lost there.",
    labels: { url: "text" },
  },
  quorate_aggregator_lost_samples_total: {
    type: "counter",
    help: "The samples of quorate_aggregator_rejected_samples_total, by cause: duplicate, out_of_order, out_of_bounds, too_old, limit, other, or queue_full if others needed their room in the queue.",
    labels: { url: "text", cause: "text" },
  },
  quorate_aggregator_repeated_samples_total: {
    type: "counter",
    help: "Results and pass-through samples that a new leader resent, and that a receiver rejected as duplicates or out of order; also those that it has from another scraper.",
    labels: { url: "text" },
  },
  quorate_aggregator_rules_silent_seconds: {
    type: "gauge",
    help: "Time since the store last confirmed that this instance's watch on the rules is working.",
  },
  quorate_aggregator_store_conflict: {
    type: "gauge",
    help: "1 while the store has lost its users or data and is not used (untrusted), or the endpoints lead to several clusters (split).",
    labels: { kind: ["untrusted", "split"] },
  },
  quorate_aggregator_rules_are_lost: {
    type: "gauge",
    help: "1 while this instance uses rules that the store has lost, otherwise 0.",
  },
  quorate_aggregator_late_rule_changes_total: {
    type: "counter",
    help: "Changes of rules that arrived after their cut-over.",
  },
} as const;
