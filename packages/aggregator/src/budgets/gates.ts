/**
 * Puts pass-through samples and results before the budgets, and holds back those without a place.
 */
import { familyKeyOf, type Plan } from "@quorate/planner";
import { prometheusMetric } from "@quorate/rules";
import {
  decodeLabels,
  hashedLayoutOf,
  isStaleMarker,
  type SeriesBatch,
  seriesLayout,
} from "@quorate/samples";
import type { Emit } from "../aggregate/aggregation.ts";
import type { IngestResult, Rejected } from "../aggregate/ingester.ts";
import { viewOf } from "../series/interner.ts";
import type { SeriesRef } from "../series/series-ref.ts";
import type { Budgets } from "./budgets.ts";
import { Candidate } from "./candidate.ts";
import type { Pool } from "./pool.ts";

/** Where a batch has come from. */
export interface BatchOrigin {
  readonly tenant: string;
  readonly isDivided: boolean;
}

/**
 * Removes the series without a place from what a batch passes through, and reports them as
 * rejected.
 */
// Hot: once for each pass-through series, if there are budgets.
export function gatePassThrough(
  budgets: Budgets,
  batch: SeriesBatch,
  ingested: IngestResult,
  { tenant, isDivided }: BatchOrigin,
): IngestResult {
  if (!budgets.begin()) return ingested;
  budgets.noteTraffic(!isDivided);
  const { passThrough } = ingested;
  const candidate = new Candidate();
  candidate.setTenant(tenant);
  candidate.isEverywhere = !isDivided;
  const { numbers, histograms } = batch;
  let layout: Int32Array | undefined;
  let rejected: Rejected | undefined;
  let { rejectedExemplars } = ingested;
  candidate.series.bytes = viewOf(batch.bytes);
  for (let index = 0; index < batch.seriesCount; index++) {
    if (!passThrough.hasSeries(index)) continue;
    layout ??= hashedLayoutOf(batch);
    const row = index * seriesLayout.stride;
    const first =
      index === 0 ? 0 : (layout[row - seriesLayout.stride + seriesLayout.samplesEnd] ?? 0);
    const end = layout[row + seriesLayout.samplesEnd] ?? 0;
    candidate.series.begin = layout[row + seriesLayout.labelsBegin] ?? 0;
    candidate.series.end = layout[row + seriesLayout.labelsEnd] ?? 0;
    candidate.setHash(layout, row + seriesLayout.hash);
    candidate.hasValue = candidate.hasEnded = false;
    for (let at = first; at < end; at++) {
      candidate.hasEnded = isStaleMarker(numbers[2 * at + 1] ?? 0);
      candidate.hasValue ||= !candidate.hasEnded;
    }
    candidate.atMillis = numbers[2 * end - 2] ?? 0;
    const pool = budgets.admit(candidate);
    if (pool === undefined) continue;
    const samples = passThrough.dropSeries(index);
    rejectedExemplars += layout[row + seriesLayout.exemplars] ?? 0;
    // The marker or exemplar of a rejected series is no error, but would create the series in the
    // receiver.
    if (!candidate.hasValue) continue;
    budgets.noteRejection(pool, candidate.series, samples);
    pool.rejectedPassThroughMillis = budgets.nowMillis;
    rejected ??= { samples: 0, histograms: 0, example: describe(candidate.series, pool) };
    rejected.samples += samples;
    if (histograms.has(first)) rejected.histograms += samples;
  }
  candidate.hasValue = false;
  candidate.hasEnded = true;
  candidate.atMillis = budgets.nowMillis;
  passThrough.filterMarkers((key) => budgets.admit(candidate.setKey(key)) === undefined);
  if (rejected === undefined) return { ...ingested, rejectedExemplars };
  const inputs = ingested.rejected.get("overBudget");
  rejected.samples += inputs?.samples ?? 0;
  rejected.histograms += inputs?.histograms ?? 0;
  const all = new Map(ingested.rejected).set("overBudget", rejected);
  return { ...ingested, rejected: all, rejectedExemplars };
}

/** Wraps `emit`, so that it gets only the results of output series that have a place. */
export function gateResults(budgets: Budgets, emit: Emit): Emit {
  if (!budgets.begin()) return emit;
  const candidate = new Candidate();
  candidate.isOutput = true;
  return (key, atMillis, value, plan, startMillis) => {
    candidate.plan = plan;
    candidate.intervalMillis = plan.windowMillis;
    candidate.keepsHistogramsWhole = budgets.ledger.held.keepsHistogramsWhole;
    candidate.hasEnded = typeof value === "number" && isStaleMarker(value);
    candidate.hasValue = !candidate.hasEnded;
    candidate.setTenant(plan.tenant);
    const pool = budgets.admit(candidate.setKey(key));
    if (pool === undefined) emit(key, atMillis, value, plan, startMillis);
    else if (candidate.hasValue) budgets.noteRejection(pool, candidate.series, 1);
  };
}

/**
 * Hands each companion to `emit` if its budget has room, and otherwise to `refuse`. They keep their
 * places until the last one is judged, since the receiver gets them all at once. The series of a
 * histogram get companions all or none, because quantiles need their increases at the same times.
 */
export function* gateCompanions(
  budgets: Budgets,
  results: readonly Parameters<Emit>[],
  { emit, refuse }: Readonly<Record<"emit" | "refuse", Emit>>,
): Generator<undefined> {
  const hasBudgets = budgets.begin();
  const candidate = new Candidate();
  candidate.isOutput = true;
  const admits = ([key, , , plan]: Parameters<Emit>, hasEnded: boolean): boolean => {
    candidate.plan = plan;
    candidate.intervalMillis = plan.windowMillis;
    candidate.keepsHistogramsWhole = budgets.ledger.held.keepsHistogramsWhole;
    candidate.hasEnded = hasEnded;
    candidate.hasValue = !hasEnded;
    candidate.setTenant(plan.tenant);
    return !hasBudgets || budgets.admit(candidate.setKey(key)) === undefined;
  };
  const admitted: Parameters<Emit>[] = [];
  const familyOf = ({ tenant, key }: Plan): string => `${tenant}\0${familyKeyOf(key)}`;
  const withoutRoom = new Set<string>();
  for (const [at, result] of results.entries()) {
    const [key, , , plan] = result;
    const before = results[at - 1];
    if (before?.[0] !== key || before[3] !== plan) {
      if (admits(result, false)) admitted.push(result);
      else withoutRoom.add(familyOf(plan));
    }
    if ((at + 1) % resultsPerSlice === 0) yield;
  }
  for (const [at, result] of results.entries()) {
    const isRefused = withoutRoom.size > 0 && withoutRoom.has(familyOf(result[3]));
    (isRefused ? refuse : emit)(...result);
    if ((at + 1) % resultsPerSlice === 0) yield;
  }
  for (const result of admitted) admits(result, true);
}

const resultsPerSlice = 4_000;

function describe(series: SeriesRef, { name, settings }: Pool): string {
  const { id } = prometheusMetric(decodeLabels(series.key()));
  const pool = settings?.per === undefined ? "" : ` for ${settings.per}="${name.value}"`;
  const limit =
    settings?.limit === undefined ? "" : ` and what it may borrow, up to ${settings.limit}`;
  return (
    `Rejected the new series ${id.length > 300 ? `${id.slice(0, 300)}…` : id}: the budget ` +
    `"${name.budget}"${pool} has no room beyond its share of ${settings?.share} series${limit}; ` +
    "all other samples were accepted. Send fewer series, aggregate them by a rule, or raise the budget"
  );
}
