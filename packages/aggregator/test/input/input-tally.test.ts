import assert from "node:assert/strict";
import { test } from "node:test";
import { readBatch } from "@quorate/samples";
import { encode } from "../../../samples/test/messages.ts";
import { Ingester } from "../../src/aggregate/ingester.ts";
import { InputTally } from "../../src/pipeline/input-tally.ts";
import { Harness, rollup } from "../aggregate/harness.ts";

test("the counts for a sender include repeated samples, but not the exemplars of rejected series", () => {
  const { aggregation } = new Harness(rollup(), { maxSeries: 1 });
  const series = (route: string, exemplars: number, samples: readonly object[]): object => ({
    labels: [
      { name: "__name__", value: "requests" },
      { name: "route", value: route },
    ],
    samples,
    exemplars: Array.from({ length: exemplars }, () => ({})),
  });
  const one = [{ value: 1, timestamp: 1_000 }];
  const bytes = encode("WriteRequest", {
    timeseries: [series("/a", 1, one), series("/a", 2, one), series("/b", 4, one)],
  });
  const batch = readBatch({ format: "prometheus-1", bytes, source: "", receivedMillis: 1_000 });
  const arrival = { tenant: "", receivedMillis: 1_000, canRepeat: true };
  const tally = new InputTally();
  const counts = tally.add("", batch, new Ingester(aggregation).ingest(batch, arrival), 7);
  assert.deepEqual(tally.lastRejectedMillis, { repeated: 7, tooManySeries: 7 });
  assert.deepEqual([counts.samples, counts.exemplars, counts.skipped[0]?.count], [2, 3, 1]);
});
