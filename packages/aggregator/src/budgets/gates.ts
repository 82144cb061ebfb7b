/** Puts pass-through samples and results before the budgets, and holds back those without a place. */
import { shardOf } from "@quorate/placement";
import { lastKeyOf, type Plan } from "@quorate/planner";
import { prometheusMetric } from "@quorate/rules";
import {
  decodeLabels,
  hashedLayoutOf,
  isStaleMarker,
  type SeriesBatch,
  type SeriesKey,
  seriesLayout,
  withoutType,
} from "@quorate/samples";
import { hashLabels } from "@quorate/samples/internal";
import type { Emit } from "../aggregate/aggregation.ts";
import type { IngestResult, Rejected } from "../aggregate/ingester.ts";
import { mix } from "../model/mix.ts";
import { shardKeyOf, spreadOfLabels } from "../model/ownership.ts";
import { viewOf } from "../series/interner.ts";
import { SeriesRef } from "../series/series-ref.ts";
import type { Budgets, Candidate } from "./budgets.ts";
import { kinds } from "./places.ts";
import type { Pool } from "./pool.ts";

/** Where a batch has come from. */
export interface BatchOrigin {
  readonly tenant: string;
  readonly isRouted: boolean;
}

/** Removes the series without a place from what a batch passes through, and reports them as rejected. */
// Hot: once for each pass-through series, if there are budgets.
export function gatePassThrough(
  budgets: Budgets,
  batch: SeriesBatch,
  ingested: IngestResult,
  { tenant, isRouted }: BatchOrigin,
): IngestResult {
  if (!budgets.begin()) return ingested;
  budgets.noteTraffic(!isRouted);
  const { passThrough } = ingested;
  const candidate = new MutableCandidate();
  candidate.setTenant(tenant);
  candidate.isDirect = !isRouted;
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
    // The marker or exemplar of a rejected series is no error, but would create the series in the receiver.
    if (!candidate.hasValue) continue;
    budgets.noteRejection(pool, candidate.series, samples);
    pool.rejectedPassThroughMillis = budgets.nowMillis;
    rejected ??= { samples: 0, histograms: 0, example: describe(candidate.series, pool) };
    rejected.samples += samples;
    if (histograms.has(first)) rejected.histograms += samples;
  }
  [candidate.hasValue, candidate.hasEnded] = [false, true];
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
  const candidate = new MutableCandidate();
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

/** One object that stands for each series of a batch or flush in turn. */
class MutableCandidate implements Candidate {
  readonly series = new SeriesRef();
  low = 0;
  high = 0;
  isOutput = false;
  isDirect = false;
  hasValue = false;
  hasEnded = false;
  atMillis = -Infinity;
  intervalMillis = 0;
  /** The plan of an output series; undefined for a pass-through series. */
  plan: Plan | undefined;
  keepsHistogramsWhole = true;
  #tenantHash = 0;
  readonly #labelHash = new Int32Array(2);
  #keyBytes = Buffer.alloc(0);

  setTenant(tenant: string): void {
    if (tenant === this.series.tenant) return;
    this.series.tenant = tenant;
    this.#tenantHash = shardOf(tenant, 2 ** 32) | 0;
  }

  /** Takes the hash of the labels from `words[at]` and the next word. It must not change: places are saved. */
  setHash(words: Int32Array, at: number): void {
    const first = mix((this.#labelHash[0] = words[at] ?? 0) ^ this.#tenantHash);
    this.high = mix((this.#labelHash[1] = words[at + 1] ?? 0) ^ first);
    this.low = mix(first ^ this.high);
  }

  setKey(key: SeriesKey): this {
    const { series } = this;
    if (key.length > this.#keyBytes.length) {
      this.#keyBytes = Buffer.alloc(2 * key.length);
      series.bytes = viewOf(this.#keyBytes);
    }
    series.begin = 0;
    series.end = this.#keyBytes.write(key, "latin1");
    hashLabels(series.bytes, 0, series.end, this.#labelHash, 0);
    this.setHash(this.#labelHash, 0);
    return this;
  }

  locate(): readonly [kind: number, spread: number] {
    const { plan } = this;
    if (plan === undefined)
      return [this.isDirect ? kinds.direct : kinds.spread, spreadOfLabels(this.#labelHash, 0)];
    const key = lastKeyOf(plan);
    const shardKey = this.keepsHistogramsWhole ? shardKeyOf(key) : withoutType(key);
    const isAlone = shardKey === withoutType(this.series.key());
    const kind = plan.isShardedByName ? kinds.whole : isAlone ? kinds.spread : kinds.bucket;
    return [kind, shardOf(shardKey, 2 ** 32)];
  }
}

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
