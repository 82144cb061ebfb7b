import { isOwnedAt, type PoolStatus, type Savings } from "@quorate/placement";
import type { SkipReason } from "@quorate/samples";
import type { Instruments } from "@quorate/telemetry";
import type { aggregatorCatalogue } from "./aggregator-metrics.ts";
import type { StatsdListener } from "./input/statsd-listener.ts";
import { durationOf, type Status, type StatusSources } from "./status.ts";

/** Where the values of the metrics come from. */
export interface MetricSources extends StatusSources {
  readonly status: Status;
  readonly statsd: StatsdListener | undefined;
}

/** The value of the label `cause` for each reason why a parser skips a sample. */
const skipCauses = {
  "invalid-labels": "invalid_labels",
  "native-histogram": "native_histogram",
  "invalid-line": "invalid_line",
  "gauge-change": "gauge_change",
  set: "set",
  event: "event",
} as const satisfies Record<Exclude<SkipReason, "rejected">, string>;

/** Updates the aggregator's own metrics from its current state. */
export function collectMetrics(
  i: Instruments<typeof aggregatorCatalogue>,
  sources: MetricSources,
): void {
  const { replica, matcher, status, statsd } = sources;
  const { log, senders, shardSet, shardSetNumber } = replica;
  const { state, queue } = log ?? {};
  const aggregation = state?.aggregation;
  i.quorate_aggregator_is_ready.set(replica.isReady ? 1 : 0);
  // Drop the old label value: a new placement may have changed or removed this instance's shard
  // set.
  i.quorate_aggregator_is_leader.clear();
  i.quorate_aggregator_in_sync_replicas.clear();
  if (shardSet !== undefined && shardSetNumber !== undefined) {
    const labels = { shard_set: String(shardSetNumber) };
    i.quorate_aggregator_is_leader.with(labels).set(shardSet.isLeading ? 1 : 0);
    i.quorate_aggregator_in_sync_replicas
      .with(labels)
      .set(shardSet.keys.latest?.members.length ?? 0);
  }
  const isInSync =
    shardSet?.keys.latest?.members.includes(log?.replica ?? "") ?? shardSet === undefined;
  i.quorate_aggregator_is_in_sync.set(isInSync ? 1 : 0);
  i.quorate_aggregator_lost_state_timestamp_seconds.set((shardSet?.lostStateMillis ?? 0) / 1_000);
  for (const [windowMillis, closedMillis] of aggregation?.closed ?? []) {
    const labels = { window: durationOf(windowMillis) };
    i.quorate_aggregator_window_seconds.with(labels).set(windowMillis / 1_000);
    const lagMillis = status.lagMillis(windowMillis, closedMillis);
    i.quorate_aggregator_window_lag_seconds.with(labels).set(lagMillis / 1_000);
  }
  i.quorate_aggregator_sender_lag_seconds.set(status.lateSenders()?.[0]?.behindSeconds ?? 0);
  const backlogMillis = replica.leadership?.closer.backlog?.waitedMillis ?? 0;
  i.quorate_aggregator_backlog_wait_seconds.set(backlogMillis / 1_000);
  const owners = replica.watch.placement?.placement.instances.filter(({ shards }) =>
    shards.some((shard) => isOwnedAt(shard, senders.clock.wallMillis())),
  );
  i.quorate_aggregator_shard_sets.set(new Set(owners?.map((each) => each.shardSet) ?? [0]).size);
  i.quorate_aggregator_clock_step_seconds.set(senders.clock.stepMillis() / 1_000);
  i.quorate_aggregator_series.set(aggregation?.seriesCount ?? 0);
  i.quorate_aggregator_unaggregated_series.clear();
  for (const { rule, cause, series } of status.passed() ?? [])
    i.quorate_aggregator_unaggregated_series.with({ rule, cause }).set(series);
  i.quorate_aggregator_outputs.clear();
  for (const [metric, count] of aggregation?.outputCounts ?? [])
    i.quorate_aggregator_outputs.with({ metric }).set(count);
  for (const [source, { samples, newSeries }] of senders.tally.sources) {
    i.quorate_aggregator_source_samples_total.with({ source }).value = samples;
    i.quorate_aggregator_source_new_series_total.with({ source }).value = newSeries;
  }
  for (const [outcome, count] of Object.entries(state?.companions ?? {}))
    i.quorate_aggregator_companions_total.with({ outcome }).value = count;
  for (const [cause, count] of Object.entries(aggregation?.adjustedHistograms ?? {}))
    i.quorate_aggregator_adjusted_histograms_total.with({ cause }).value = count;
  collectBudgets(i, state?.budgets.status(sources.labelOf) ?? [], String(shardSetNumber ?? ""));
  i.quorate_aggregator_queued_samples.set(queue?.samples ?? 0);
  i.quorate_aggregator_queued_bytes.set(queue?.sizeBytes ?? 0);
  i.quorate_aggregator_queue_age_seconds.set((queue?.ageMillis ?? 0) / 1_000);
  const { silentMillis, lateChanges, lost } = matcher.status;
  i.quorate_aggregator_rules_are_lost.set(lost === undefined ? 0 : 1);
  i.quorate_aggregator_rules_silent_seconds.set(silentMillis / 1_000);
  i.quorate_aggregator_late_rule_changes_total.value = lateChanges;
  i.quorate_aggregator_samples_total.value = senders.tally.samples;
  const refused = senders.tally.rejected;
  for (const [cause, count = 0] of [
    ["repeated", refused.repeated],
    ["late", refused.late],
    ["future", refused.future],
    ["duplicate", refused.duplicate],
    ["out_of_order", refused.outOfOrder],
    ["other_type", refused.otherType],
    ["too_many_series", refused.tooManySeries],
    ["over_budget", refused.overBudget],
    ["labels_too_long", refused.labelsTooLong],
    ["not_summed", refused.notSummed],
    ["too_fast", statsd?.droppedLines],
  ] as const)
    i.quorate_aggregator_refused_samples_total.with({ cause }).value = count;
  for (const [reason, count] of senders.tally.skipped) {
    if (reason === "rejected") continue;
    const cause = skipCauses[reason];
    i.quorate_aggregator_refused_samples_total.with({ cause }).value = count;
  }
  collectReceivers(i, status);
  collectSavings(i, sources.savings?.(), String(shardSetNumber ?? ""));
}

function collectSavings(
  i: Instruments<typeof aggregatorCatalogue>,
  savings: Savings | undefined,
  shardSet: string,
): void {
  i.quorate_aggregator_saved_series.clear();
  i.quorate_aggregator_rule_input_series.clear();
  i.quorate_aggregator_rule_output_series.clear();
  i.quorate_aggregator_rule_saving_is_lost.clear();
  if (savings === undefined) return;
  i.quorate_aggregator_saved_series.with({ shard_set: shardSet }).set(savings.saved);
  for (const { rule, inputs, outputs, lostTo } of savings.rules) {
    i.quorate_aggregator_rule_input_series.with({ rule }).set(inputs);
    i.quorate_aggregator_rule_output_series.with({ rule }).set(outputs);
    // Of labels with as many values, any may come first. The alert must keep its labels.
    const label = lostTo.toSorted().join(", ");
    if (label !== "") i.quorate_aggregator_rule_saving_is_lost.with({ rule, label }).set(1);
  }
}

function collectReceivers(i: Instruments<typeof aggregatorCatalogue>, status: Status): void {
  // Only the leader has these.
  i.quorate_aggregator_receiver_age_seconds.clear();
  i.quorate_aggregator_receiver_overdue_seconds.clear();
  i.quorate_aggregator_receiver_newest_timestamp_seconds.clear();
  i.quorate_aggregator_receiver_usual_age_seconds.clear();
  for (const receiver of status.receivers()) {
    const { url, accepted, repeated, refused: rejected, isFailing, freshness = [] } = receiver;
    for (const { kind, ageSeconds, overdueSeconds, newestMillis, usualAgeSeconds } of freshness) {
      if (newestMillis !== undefined && usualAgeSeconds !== undefined) {
        const newestSeconds = newestMillis / 1_000;
        i.quorate_aggregator_receiver_newest_timestamp_seconds
          .with({ url, kind })
          .set(newestSeconds);
        i.quorate_aggregator_receiver_usual_age_seconds.with({ url, kind }).set(usualAgeSeconds);
      }
      i.quorate_aggregator_receiver_overdue_seconds.with({ url, kind }).set(overdueSeconds);
      if (ageSeconds !== undefined)
        i.quorate_aggregator_receiver_age_seconds.with({ url, kind }).set(ageSeconds);
    }
    const sum = Object.values(rejected).reduce((a, b) => a + b, 0);
    i.quorate_aggregator_receiver_is_failing.with({ url }).set(isFailing ? 1 : 0);
    i.quorate_aggregator_sent_samples_total.with({ url }).value = accepted;
    i.quorate_aggregator_rejected_samples_total.with({ url }).value = sum;
    i.quorate_aggregator_repeated_samples_total.with({ url }).value = repeated;
    for (const [name, count] of Object.entries(rejected)) {
      const cause = name.replaceAll("-", "_");
      i.quorate_aggregator_lost_samples_total.with({ url, cause }).value = count;
    }
  }
}

function collectBudgets(
  i: Instruments<typeof aggregatorCatalogue>,
  pools: readonly PoolStatus[],
  shardSet: string,
): void {
  i.quorate_aggregator_budget_series.clear();
  i.quorate_aggregator_budget_share_series.clear();
  i.quorate_aggregator_budget_rejected_samples_total.clear();
  i.quorate_aggregator_budget_exceeded.clear();
  for (const { budget, pool, share, series, rejectedSamples, exceeded } of pools) {
    i.quorate_aggregator_budget_series.with({ budget, pool, shard_set: shardSet }).set(series);
    i.quorate_aggregator_budget_share_series.with({ budget }).set(share);
    i.quorate_aggregator_budget_rejected_samples_total.with({ budget, pool }).value =
      rejectedSamples;
    if (exceeded === undefined) continue;
    const { metric, label } = exceeded;
    i.quorate_aggregator_budget_exceeded.with({ budget, pool, metric, label }).set(1);
  }
}
