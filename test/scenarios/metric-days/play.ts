/**
 * Runs the aggregator's ingestion and closing through a day on a driven clock, and writes both
 * sides to a store.
 */
import assert from "node:assert/strict";
import { withLabel } from "@quorate/planner";
import type { CompiledRules } from "@quorate/rules";
import { readBatch, Scratch } from "@quorate/samples";
import type { Emit } from "../../../packages/aggregator/src/aggregate/aggregation.ts";
import { Budgets } from "../../../packages/aggregator/src/budgets/budgets.ts";
import { closingOf } from "../../../packages/aggregator/src/decide/closing.ts";
import type { Flush } from "../../../packages/aggregator/src/model/flush.ts";
import { seriesIn } from "../../../packages/aggregator/src/model/queued-series.ts";
import { Deliveries } from "../../../packages/aggregator/src/pipeline/deliveries.ts";
import { flushOf } from "../../../packages/aggregator/src/pipeline/result-flush.ts";
import { countRefused } from "../../../packages/aggregator/src/pipeline/sent-results.ts";
import { splitCompanions } from "../../../packages/aggregator/src/replication/companion-delivery.ts";
import { RemoteWriteFlushBuilder } from "../../../packages/aggregator/src/storage/remote-write-flush-builder.ts";
import { Harness } from "../../../packages/aggregator/test/aggregate/harness.ts";
import { rulesOf } from "../../../packages/aggregator/test/aggregate/rules-of.ts";
import { remoteWrite } from "../../support/prometheus.ts";
import { encodeSamples, type Sample } from "../../support/traffic/write-request.ts";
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
  const newest = new Map<string, number>();
  const deliveries = new Deliveries({ latenessMillis });
  const scratch = new Scratch();
  const samples = [] as Sample[];
  let builder = new RemoteWriteFlushBuilder({ windowMillis: 0, endMillis: 0 });
  /** @returns Whether all its series had room. */
  const send = ({ requests }: Flush): boolean => {
    let hasRoom = true;
    for (const { key, samples: results } of seriesIn(requests))
      for (const [atMillis, value] of results) {
        assert.ok(typeof value === "number");
        if (!tenant.hasRoomFor(key)) hasRoom = false;
        else if (tenant.store(key, atMillis, value))
          builder.add(withLabel(key, "side", "aggregated"), atMillis, value);
      }
    return hasRoom;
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
      const { windowMillis, endMillis } = due;
      const close = (emit: Emit) =>
        aggregation.close(
          windowMillis,
          endMillis,
          (key, atMillis, ...rest) => {
            // The flush would hide a sample that is out of order within it.
            if (atMillis <= (newest.get(key) ?? 0)) return void (tenant.outOfOrder += 1);
            newest.set(key, atMillis);
            emit(key, atMillis, ...rest);
          },
          deliveries.slowReachedMillis(now),
          day.hasCompanions && receiver !== "VictoriaMetrics",
        );
      const { results, refused = [] } = finish(flushOf({ budgets, results: close }, due));
      countRefused(aggregation, refused);
      if (results === undefined) continue;
      const parts = splitCompanions(results);
      send(parts?.totals ?? results);
      if (parts === undefined) continue;
      if (send(parts.zeros)) send(parts.rest);
      else countRefused(aggregation, parts.companions);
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

function finish<Result>(steps: Iterator<undefined, Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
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
