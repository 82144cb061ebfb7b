import type { MemberMetrics } from "@quorate/telemetry";
import { addressOf } from "../services/client-queues.ts";
import type { ServiceContext } from "../services/service-context.ts";

const maxNamedClients = 10;

/**
 * Reports at each scrape whether the member is saturated, and which clients send more than it can
 * handle.
 */
export function reportOverload(
  { registry, instruments }: MemberMetrics,
  { member, slices, access }: ServiceContext,
): void {
  const refused = instruments.quorate_requests_shed_total.with({ bound: "client-queue" });
  let counted = 0;
  registry.onCollect(() => {
    instruments.quorate_saturated_seconds.set(member.saturation.lastingMillis / 1_000);
    refused.add(slices.clients.refusedCount - counted);
    counted = slices.clients.refusedCount;
    const gauge = instruments.quorate_greedy_client_requests;
    const greedy = slices.clients.greedyClients().toSorted((a, b) => b.requests - a.requests);
    gauge.clear();
    for (const { call, requests } of greedy.slice(0, maxNamedClients))
      gauge.with({ address: addressOf(call.peer), user: access.nameOf(call) }).shift(requests);
  });
}
