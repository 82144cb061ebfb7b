/** Plays one day at its receiver, and judges it. */
import { type Finding, judge } from "./judge.ts";
import { arrivalsOf, type Day, play } from "./play.ts";
import type { Tenant } from "./tenant.ts";
import { startVictoriaMetrics } from "./victoria-metrics.ts";

export interface Outcome {
  readonly findings: readonly Finding[];
  readonly tenant: Tenant;
  /** What is wrong with the stored results, whatever the queries show. */
  readonly faults: readonly string[];
}

export async function playAndJudge(day: Day, prometheusUrl: string): Promise<Outcome> {
  await using victoria =
    day.receiver === "VictoriaMetrics" ? await startVictoriaMetrics() : undefined;
  const storeUrl = victoria?.url ?? prometheusUrl;
  const arrivals = arrivalsOf(day);
  const tenant = await play(day, arrivals, storeUrl);
  await victoria?.flush();
  const faults = [];
  if (tenant.outOfOrder > 0) faults.push(`${tenant.outOfOrder} results were out of order`);
  if (day.receiver.startsWith("full")) {
    const { requests } = await play({ ...day, receiver: "Prometheus" }, arrivals);
    if (Math.abs(tenant.requests - requests) >= 1)
      faults.push(
        `the ${day.receiver} holds ${tenant.requests} requests, and one with room ${requests}`,
      );
  }
  return { findings: await judge(day, storeUrl), tenant, faults };
}

/** Whether the results that a finding concerns may have companions that the receiver stores. */
export function takesCompanions({ hasCompanions, receiver, gaps }: Day, { job }: Finding): boolean {
  return hasCompanions && receiver === "Prometheus" && job.prefix === "" && gaps !== "keep-total";
}
