/** Checks for senders whose parallel queues reorder more than the aggregator can put in order. */
import type { Facts } from "../facts/gather.ts";
import { type Finding, findingIfAny, step } from "../finding.ts";
import { recentMillis } from "./replicas.ts";

/**
 * Names the senders' settings if a receiver of pass-through samples rejects some as out of order.
 */
export function checkSenderQueues({ aggregators, nowMillis }: Facts): readonly Finding[] {
  if ("error" in aggregators) return [];
  const urls = aggregators.instances
    .flatMap(({ status }) => (status?.settings?.originals === "send" ? status.receivers : []))
    .filter(({ isFailing, refused }) => !isFailing && (refused?.["out-of-order"] ?? 0) > 0)
    .filter(({ lastError }) => nowMillis - (lastError?.atMillis ?? 0) <= recentMillis)
    .map(({ url }) => url);
  return findingIfAny([...new Set(urls)], {
    code: "sender-reorders",
    severity: "notice",
    summary:
      "Receivers reject samples as out of order. By default, some senders reorder their backlog after an outage.",
    steps: [
      step(
        "In the exporter of OpenTelemetry's collector, set sending_queue: { num_consumers: 1 }.",
      ),
      step("Start vmagent with -remoteWrite.queues=1."),
      step("Or let the receiver accept such samples: in Prometheus, set out_of_order_time_window."),
    ],
  });
}
