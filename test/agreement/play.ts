/** Runs the aggregator's ingestion and closing through a day on a driven clock, and writes both sides to a Prometheus. */
import assert from "node:assert/strict";
import { withLabel } from "@quorate/planner";
import type { CompiledRules } from "@quorate/rules";
import { readBatch, Scratch } from "@quorate/samples";
import { closingOf } from "../../packages/aggregator/src/decide/closing.ts";
import { Deliveries } from "../../packages/aggregator/src/pipeline/deliveries.ts";
import { RemoteWriteFlushBuilder } from "../../packages/aggregator/src/storage/remote-write-flush-builder.ts";
import { Harness } from "../../packages/aggregator/test/aggregate/harness.ts";
import { rulesOf } from "../../packages/aggregator/test/aggregate/rules-of.ts";
import { remoteWrite } from "../support/prometheus.ts";
import { encodeSamples, type Sample } from "../support/traffic/write-request.ts";
import { daySeconds, type Job } from "./plan.ts";
import { type Request, Traffic } from "./traffic.ts";

export interface Day {
  readonly seed: number;
  readonly jobs: readonly Job[];
  /** The day's beginning, in seconds since 1970. */
  readonly begin: number;
  /** `keep-total` for that option in all rules; `spread` for a receiver that takes no companions. */
  readonly gaps?: string | undefined;
}

/** Both sides are written at this interval, and the aggregator then goes on from a checkpoint. */
const writeSeconds = 900;
const unhindered = { blockedAgoMillis: Infinity, overloadedAgoMillis: Infinity };

/** The label `side` is `raw` or `aggregated`. @returns The number of results that were out of order. */
export async function play(day: Day, prometheusUrl: string): Promise<number> {
  const { seed, jobs, begin } = day;
  const arrivals = Array.from({ length: daySeconds + 10 }, (): Request[] => []);
  for (const job of jobs)
    for (const request of new Traffic(job, seed, begin).requests)
      arrivals[request.second]?.push(request);
  const harness = new Harness(rulesThrough(day));
  const { latenessMillis } = harness.aggregation.options;
  let [clockMillis, rejected] = [0, 0];
  const deliveries = new Deliveries({ latenessMillis });
  const [scratch, samples] = [new Scratch(), [] as Sample[]];
  const newest = new Map<string, number>();
  let builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
  for (const [second, requests] of arrivals.entries()) {
    clockMillis = 1_000 * (begin + second);
    for (const { body, source, raw } of requests) {
      const arrival = { tenant: "", receivedMillis: clockMillis, canRepeat: true };
      const batch = readBatch({ ...body, ...arrival, source }, { scratch });
      const { newestMillis, oldestMillis } = harness.ingester.ingest(batch, arrival);
      deliveries.apply({ ...arrival, newestMillis, source, oldestMillis });
      samples.push(...raw);
    }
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
        (key, atMillis, value) => {
          // The builder would sort a sample that Prometheus rejects if each window has a request of its own.
          if (atMillis <= (newest.get(key) ?? 0)) return void (rejected += 1);
          newest.set(key, atMillis);
          builder.add(withLabel(key, "side", "aggregated"), atMillis, value);
        },
        deliveries.slowReachedMillis(now),
        day.gaps !== "spread",
      );
      for (const _ of steps);
    }
    if (second % writeSeconds !== daySeconds % writeSeconds) continue;
    for (const request of [encodeSamples(samples.splice(0)), ...builder.finish().requests]) {
      const { status, body } = await remoteWrite(prometheusUrl, request);
      assert.equal(status, 204, `Day ${seed}: ${body}`);
    }
    builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
    harness.restart();
  }
  return rejected;
}

/** One rule for each job, with all changes of the day. */
function rulesThrough({ jobs, begin, gaps }: Day): CompiledRules {
  const ruleOf = (name: string, seconds: number, replicaLabel?: string) => {
    const match = ["requests_total", "queue_length"].map((metric) => `${metric}{job="${name}"}`);
    return {
      name,
      match,
      without: ["instance"],
      interval: `${seconds}s`,
      replicaLabel,
      ...(gaps !== "spread" && { gaps }),
    };
  };
  const rules = jobs.map(({ name, ruleSeconds, path }) =>
    ruleOf(name, ruleSeconds, path === "HA pair" ? "replica" : undefined),
  );
  let compiled = rulesOf(JSON.stringify({ rules }));
  for (let second = 60; second < daySeconds; second += 60) {
    const before = JSON.stringify({ rules });
    for (const [at, { slots }] of jobs.entries())
      for (const { kind, from, to } of slots.map(({ trouble }) => trouble)) {
        const own = rules[at];
        if (own === undefined || 60 * Math.round((from + to) / 120) !== second) continue;
        if (kind === "new interval") own.interval = own.interval === "30s" ? "60s" : "30s";
        if (kind === "backlog and another rule") rules.push(ruleOf(`job-${rules.length}`, 60));
      }
    const text = JSON.stringify({ rules });
    if (text !== before) compiled = rulesOf(text, compiled, begin + second);
  }
  return compiled;
}
