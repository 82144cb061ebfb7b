/** OTLP deltas, whose times are nanoseconds while the aggregator's are milliseconds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readBatch, rereadBatch } from "@quorate/samples";
import { fc } from "../../../../test/support/property.ts";
import { encode } from "../../../samples/test/messages.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import { Harness, rollup } from "./harness.ts";

/**
 * A delta: its start and end in nanoseconds after second 70, and its value. Without an end it has
 * no times.
 */
type Delta = readonly [start: number, end: number | undefined, value: number];

/**
 * Ingests one request, from the bytes that the journal would hold.
 * @returns The causes of rejections.
 */
function add({ aggregation }: Harness, deltas: readonly Delta[]): readonly string[] {
  const dataPoints = deltas.map(([start, end, asDouble]) => ({
    attributes: [{ key: "route", value: { stringValue: "a" } }],
    asDouble,
    ...(end !== undefined && {
      startTimeUnixNano: `${70e9 + start}`,
      timeUnixNano: `${70e9 + end}`,
    }),
  }));
  const sum = { aggregationTemporality: 1, isMonotonic: true, dataPoints };
  const resourceMetrics = [{ scopeMetrics: [{ metrics: [{ name: "requests", sum }] }] }];
  const bytes = encode("ExportMetricsServiceRequest", { resourceMetrics });
  const arrival = { tenant: "", receivedMillis: 70_000, canRepeat: true };
  const batch = rereadBatch(readBatch({ format: "otlp", source: "", bytes, ...arrival }).bytes);
  return [...new Ingester(aggregation).ingest(batch, arrival).rejected.keys()];
}

const totalOf = (harness: Harness): unknown => Object.values(harness.close(120)).at(-1);

test("each delta counts once, in any order, however often it is sent, and across checkpoints", async () => {
  const nanos = fc.constantFrom(0, 1, 2, 999_999, 1_000_000, 1_000_001, 5_000_000);
  const request = fc.tuple(fc.array(fc.tuple(nanos, nanos), { minLength: 1 }), fc.boolean());
  await fc.assert(
    fc.property(fc.array(request, { minLength: 1 }), (requests) => {
      const harness = new Harness(rollup());
      const distinct = new Set<string>();
      for (const [times, restarts] of requests) {
        const deltas = times.map(([length, end]): Delta => [end - length, end, 1]);
        for (const delta of deltas) distinct.add(delta.join());
        for (const cause of add(harness, deltas)) assert.equal(cause, "repeated");
        if (restarts) harness.restart();
      }
      assert.equal(totalOf(harness), distinct.size);
    }),
  );
});

test("a delta that cannot be told from an earlier one is rejected", () => {
  const harness = new Harness(rollup());
  const many = Array.from({ length: 1_000 }, (_, at): Delta => [at, at + 1, 1]);
  assert.deepEqual(add(harness, many), []);
  assert.deepEqual(add(harness, many), ["outOfOrder", "repeated"]);
  assert.deepEqual(add(harness, [[999, 1_000, 2]]), ["duplicate"]);
  assert.equal(totalOf(harness), 1_000);
});

test("deltas without a timestamp all count", () => {
  const harness = new Harness(rollup());
  for (const _ of [1, 2, 3]) assert.deepEqual(add(harness, [[0, undefined, 1]]), []);
  assert.equal(totalOf(harness), 3);
});
