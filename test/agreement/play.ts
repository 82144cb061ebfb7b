/** Runs the aggregator's ingestion and closing through a day on a driven clock, and writes both sides to a store. */
import assert from "node:assert/strict";
import { withLabel } from "@quorate/planner";
import type { CompiledRules } from "@quorate/rules";
import { readBatch, Scratch } from "@quorate/samples";
import type { Emit } from "../../packages/aggregator/src/aggregate/aggregation.ts";
import { Budgets } from "../../packages/aggregator/src/budgets/budgets.ts";
import { gateResults } from "../../packages/aggregator/src/budgets/gates.ts";
import { closingOf } from "../../packages/aggregator/src/decide/closing.ts";
import { Deliveries } from "../../packages/aggregator/src/pipeline/deliveries.ts";
import { RemoteWriteFlushBuilder } from "../../packages/aggregator/src/storage/remote-write-flush-builder.ts";
import { Harness } from "../../packages/aggregator/test/aggregate/harness.ts";
import { rulesOf } from "../../packages/aggregator/test/aggregate/rules-of.ts";
import { remoteWrite } from "../support/prometheus.ts";
import { encodeSamples, type Sample } from "../support/traffic/write-request.ts";
import { daySeconds, type Job, type Receiver } from "./plan.ts";
import { Tenant } from "./tenant.ts";
import { type Request, Traffic } from "./traffic.ts";

export interface Day {
  readonly seed: number;
  readonly jobs: readonly Job[];
  /** The day's beginning, in seconds since 1970. */
  readonly begin: number;
  readonly receiver: Receiver;
  /** Whether the aggregator's setting allows companions. */
  readonly hasCompanions: boolean;
  /** The option `gaps` of all rules. */
  readonly gaps?: string | undefined;
}

/** Both sides are written at this interval, and the aggregator then goes on from a checkpoint. */
const writeSeconds = 900;
const unhindered = { blockedAgoMillis: Infinity, overloadedAgoMillis: Infinity };
/** A job has two counters and a gauge. A full tenant, and its budget, have room for no more. */
const resultsPerJob = 3;

/** The requests of a day, by the second in which they arrive. */
export function arrivalsOf({ seed, jobs, begin }: Day): readonly (readonly Request[])[] {
  const arrivals = Array.from({ length: daySeconds + 10 }, (): Request[] => []);
  for (const job of jobs)
    for (const request of new Traffic(job, seed, begin).requests)
      arrivals[request.second]?.push(request);
  return arrivals;
}

/** @param storeUrl - Gets both sides, with `raw` or `aggregated` in the label `side`. */
export async function play(
  day: Day,
  arrivals: readonly (readonly Request[])[],
  storeUrl?: string,
): Promise<Tenant> {
  const { seed, jobs, begin, receiver } = day;
  const tenant = new Tenant(receiver.startsWith("full") ? resultsPerJob * jobs.length : Infinity);
  const harness = new Harness(rulesThrough(day));
  const { latenessMillis } = harness.aggregation.options;
  let clockMillis = 0;
  const budgets = new Budgets({
    ...harness.aggregation.options,
    clock: { wallMillis: () => clockMillis, monotonicMillis: () => clockMillis },
    ownership: { placement: undefined, shardSet: 0 },
  });
  const deliveries = new Deliveries({ latenessMillis });
  const [scratch, samples] = [new Scratch(), [] as Sample[]];
  let builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
  const store: Emit = (key, atMillis, value) => {
    assert.ok(typeof value === "number");
    // The builder would sort a sample that Prometheus rejects if each window has a request of its own.
    if (tenant.hasRoomFor(key) && tenant.store(key, atMillis, value))
      builder.add(withLabel(key, "side", "aggregated"), atMillis, value);
  };
  for (const [second, requests] of arrivals.entries()) {
    clockMillis = 1_000 * (begin + second);
    for (const { body, source, raw } of requests) {
      const arrival = { tenant: "", receivedMillis: clockMillis, canRepeat: true };
      const batch = readBatch({ ...body, ...arrival, source }, { scratch });
      const { newestMillis, oldestMillis } = harness.ingester.ingest(batch, arrival);
      deliveries.apply({ ...arrival, newestMillis, source, oldestMillis });
      samples.push(...raw);
      budgets.noteTraffic(true);
    }
    budgets.maintain();
    const { aggregation } = harness;
    const now = deliveries.momentAt(clockMillis);
    const senders = deliveries.view(
      now,
      Math.max(...aggregation.closed.map(([, end]) => end)),
      unhindered,
    );
    const { untilMillis } = closingOf({ clockMillis, latenessMillis, entrances: [], senders });
    for (let due; (due = aggregation.nextDue(() => untilMillis));) {
      for (const _ of aggregation.prepareClose(due.windowMillis, due.endMillis));
      const steps = aggregation.close(
        due.windowMillis,
        due.endMillis,
        gateResults(budgets, store),
        deliveries.slowReachedMillis(now),
        day.hasCompanions && receiver !== "VictoriaMetrics",
      );
      for (const _ of steps);
    }
    if (second % writeSeconds !== daySeconds % writeSeconds) continue;
    for (const request of [encodeSamples(samples.splice(0)), ...builder.finish().requests]) {
      if (storeUrl === undefined) break;
      const { status, body } = await remoteWrite(storeUrl, request);
      assert.equal(status, 204, `Day ${seed}: ${body}`);
    }
    builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    harness.restart();
  }
  return tenant;
}

/** One rule for each job, with all changes of the day. */
function rulesThrough({ jobs, begin, gaps, receiver }: Day): CompiledRules {
  const ruleOf = (name: string, seconds: number, replicaLabel?: string, prefix = "") => {
    const match = ["requests_total", "queue_length"].map((metric) => `${metric}{job="${name}"}`);
    return {
      name,
      match,
      without: ["instance"],
      interval: `${seconds}s`,
      replicaLabel,
      gaps,
      ...(prefix !== "" && { record: `${prefix}\${name}`, dropInputs: true }),
    };
  };
  const rules = jobs.map(({ name, ruleSeconds, path, prefix }) =>
    ruleOf(name, ruleSeconds, path === "HA pair" ? "replica" : undefined, prefix),
  );
  const budget = { name: "all", match: '{job=~".+"}', share: resultsPerJob * jobs.length };
  const budgets = receiver === "full tenant with a budget" ? [budget] : [];
  let compiled = rulesOf(JSON.stringify({ rules, budgets }));
  for (let second = 60; second < daySeconds; second += 60) {
    const before = JSON.stringify({ rules, budgets });
    for (const [at, { slots }] of jobs.entries())
      for (const { kind, from, to } of slots.map(({ trouble }) => trouble)) {
        const own = rules[at];
        if (own === undefined || 60 * Math.round((from + to) / 120) !== second) continue;
        if (kind === "new interval") own.interval = own.interval === "30s" ? "60s" : "30s";
        if (kind === "backlog and another rule") rules.push(ruleOf(`job-${rules.length}`, 60));
      }
    const text = JSON.stringify({ rules, budgets });
    if (text !== before) compiled = rulesOf(text, compiled, begin + second);
  }
  return compiled;
}
