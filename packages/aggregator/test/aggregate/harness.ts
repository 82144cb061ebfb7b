import { type CompiledRules, parseMetric, prometheusMetric } from "@quorate/rules";
import {
  decodeLabels,
  encodeLabels,
  isStaleMarker,
  readInput,
  rereadBatch,
  type SeriesBatch,
} from "@quorate/samples";
import { BatchWriter, type SeriesNotes } from "../../../samples/src/batch-writer.ts";
import { InputBudget } from "../../../samples/src/input-limits.ts";
import type { NativeHistogram } from "../../../samples/src/native-histogram.ts";
import { staleMarker } from "../../../samples/src/stale-marker.ts";
import { Aggregation, type AggregationOptions } from "../../src/aggregate/aggregation.ts";
import { type Arrival, Ingester } from "../../src/aggregate/ingester.ts";
import type { Share } from "../../src/model/routed-part.ts";
import { Restorer } from "../../src/storage/restorer.ts";
import type { SavedState } from "../../src/storage/saved-state.ts";
import { snapshotOf } from "../../src/storage/snapshot.ts";
import { decodeState, encodeStateChunks } from "../../src/storage/state-format.ts";
import { rulesOf } from "./rules-of.ts";

export type Value = number | NativeHistogram | "stale";
/** An input sample: `[series, seconds, value, notes]`. */
export type Given = readonly [string, number, Value, (SeriesNotes | undefined)?];

/**
 * The YAML of a rule that rolls `requests` up by route, with optional steps before and after the
 * rollup.
 */
export function rollup({ before = "", aggregation = "[Sum]", after = "", more = "" } = {}): string {
  return `
rollupRules:
  - name: by route
    filter: "name:requests* route:*"
    ${more}
    targets:
      - pipeline: [${before}{ rollup: { newName: by_route, tags: [route], aggregation: ${aggregation} } }${after}]
        storagePolicies: [1m:40d]
`;
}

/** @param metadata - The messages of metadata that come with the samples. */
export function batchOf(
  samples: readonly Given[],
  ...metadata: readonly (Uint8Array | undefined)[]
): SeriesBatch {
  const writer = new BatchWriter(new InputBudget("samples", false));
  for (const [series, seconds, value, notes] of samples) {
    writer.beginSeries(encodeLabels(parseMetric(series).labels));
    if (typeof value === "object") writer.histogram(seconds * 1_000, value);
    else writer.sample(seconds * 1_000, value === "stale" ? staleMarker : value);
    writer.endSeries(
      typeof value === "object" && value.kind === "delta" ? { kind: "delta" } : notes,
    );
  }
  for (const each of metadata) if (each !== undefined) writer.field(0x1a, each);
  return rereadBatch(writer.finish());
}

export function gaugesIn(samples: readonly Given[]): readonly Uint8Array[] {
  const plain = samples.filter(([, , value, notes]) => typeof value !== "object" && !notes?.kind);
  return [...new Set(plain.map(([series]) => /^\w+/.exec(series)?.[0] ?? ""))]
    .filter((name) => name !== "" && !/_(total|sum|count|bucket)$/.test(name))
    .map((name) => Uint8Array.of(0x08, 2, 0x12, name.length, ...Buffer.from(name)));
}

/** An aggregation for tests. Series are written as text, and times in seconds. */
export class Harness {
  rules: CompiledRules;
  aggregation: Aggregation;
  /** The pass-through samples so far, in the same form as the results of `close`. */
  readonly passed: Record<string, Value> = {};
  hasCompanions = false;
  /**
   * Whether `add` declares the metrics without a counter's suffix as gauges, as a sender's metadata
   * does. It stops once a test has sent metadata of its own.
   */
  declaresGauges = true;
  ingester: Ingester;

  constructor(rules: string | CompiledRules, options: Partial<AggregationOptions> = {}) {
    this.rules = typeof rules === "string" ? rulesOf(rules) : rules;
    this.aggregation = new Aggregation({
      rules: () => new Map([["default", this.rules]]),
      ownership: {
        has: () => true,
        owns: () => true,
        passesThrough: () => true,
        signature: "",
        routedSince: () => undefined,
      },
      passesOriginals: false,
      latenessMillis: 15_000,
      maxSeries: 1_000,
      seriesTtlMillis: 3_600_000,
      settlingMillis: 300_000,
      ...options,
    });
    this.ingester = new Ingester(this.aggregation);
    // Pretend that ingestion began at time 0. Otherwise the window of the first sample would have
    // no results.
    this.aggregation.tracker.beganMillis = 0;
  }

  /** Ingests samples as one request. @returns How many were rejected, by cause. */
  add(samples: readonly Given[], arrival: Partial<Arrival> = {}, metadata?: Uint8Array) {
    const receivedMillis = 1_000 * Math.max(0, ...samples.map(([, seconds]) => seconds));
    this.declaresGauges &&= metadata === undefined;
    const declared = this.declaresGauges ? gaugesIn(samples) : [metadata];
    return this.ingest(batchOf(samples, ...declared), {
      tenant: "",
      receivedMillis,
      canRepeat: true,
      ...arrival,
    });
  }

  ingest(batch: SeriesBatch, arrival: Arrival, share?: Share) {
    const { receivedMillis } = arrival;
    const { rejected, passThrough } = this.ingester.ingest(batch, arrival, share);
    let key = "";
    const note = (millis: number, value: number | NativeHistogram) =>
      put(this.passed, key, millis, value);
    const bytes = passThrough.finish()?.bytes ?? new Uint8Array();
    readInput(
      { format: "prometheus-1", source: "", receivedMillis, bytes },
      { series: (each) => (key = each), sample: note, histogram: note },
    );
    return Object.fromEntries([...rejected].map(([cause, { samples: count }]) => [cause, count]));
  }

  /** Closes all windows that end by `seconds`, and returns their results. */
  close(
    seconds: number,
    hasSlowSenders = false,
    slowReachedSeconds = Infinity,
  ): Record<string, Value> {
    const results: Record<string, Value> = {};
    for (let due; (due = this.aggregation.nextDue(() => seconds * 1_000));) {
      const { windowMillis, endMillis } = due;
      for (const _ of this.aggregation.prepareClose(windowMillis, endMillis));
      const steps = this.aggregation.close(
        windowMillis,
        endMillis,
        (key, millis, value, to) =>
          put(results, key, millis, value, [
            to.tenant,
            ...to.storagePolicies.filter((each) => each !== "originals"),
          ]),
        hasSlowSenders ? 1_000 * slowReachedSeconds : undefined,
        this.hasCompanions,
      );
      for (const _ of steps);
    }
    return results;
  }

  /**
   * Saves and restores the state. `meanwhile` runs after the snapshot is taken and before it is
   * read.
   */
  restart(meanwhile = (): void => undefined): void {
    const parts = snapshotOf(this.aggregation, {});
    meanwhile();
    const restorer = new Restorer(this.aggregation.options);
    for (const part of parts)
      restorer.add(decodeState(Buffer.concat(encodeStateChunks(part))) as SavedState);
    this.aggregation = restorer.finish();
    this.ingester = new Ingester(this.aggregation);
  }
}

function put(
  into: Record<string, Value>,
  key: string,
  millis: number,
  value: number | NativeHistogram,
  places: readonly string[] = [],
): void {
  const series = prometheusMetric(decodeLabels(key)).id.replaceAll('"', "");
  const id = [...places.filter(Boolean), series, `@${millis / 1_000}`].join(" ");
  if (id in into) throw new Error(`${id} has two values`);
  into[id] = typeof value === "number" && isStaleMarker(value) ? "stale" : value;
}
