import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../test/support/property.ts";
import { readInput } from "../../../samples/src/read-input.ts";
import type { NativeHistogram } from "../../../samples/src/native-histogram.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { encodeRequest } from "./messages.ts";
import { toVersion2 } from "../../src/remote-write/write-request-2.ts";
import { encodePoints, pointsOf } from "../../src/remote-write/request-points.ts";
import { countSamples } from "../../src/model/write-request.ts";
import { observe } from "../../../samples/test/observe.ts";
import { key, minute } from "./harness.ts";

const end = 1_800_000_000_000;

type Row = readonly [key: string, timeMillis: number, value: number | NativeHistogram];

function read(format: "prometheus-1" | "prometheus-2", bytes: Uint8Array): readonly Row[] {
  const rows: Row[] = [];
  let series = "";
  const take = (timeMillis: number, value: number | NativeHistogram): void => {
    rows.push([series, timeMillis, value]);
  };
  const input = { format, source: "", receivedMillis: end, bytes };
  readInput(input, { series: (each) => (series = each), sample: take, histogram: take });
  return rows;
}

test("native histograms and floats survive encoding in remote write 1.0 and 2.0", async () => {
  const size = fc.integer({ min: 1, max: 2 ** 40 }).map((each) => each / 2 ** 20);
  const value = fc.oneof(
    size,
    size.map((each) => -each),
  );
  const options = fc.record({
    kind: fc.constantFrom("counter", "gauge"),
    schema: fc.integer({ min: -4, max: 8 }),
    zeroThreshold: fc.constantFrom(0, 2 ** -10),
  });
  const scale = fc.constantFrom(1, 0.3, 2 ** 30);
  const histograms = fc.array(fc.tuple(fc.array(value), options, scale), { maxLength: 5 });
  await fc.assert(
    fc.property(histograms, (drawn) => {
      const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
      const rows = drawn.flatMap(([values, each, factor], at): Row[] => [
        [key(`h${at}`), end - minute, scaled(observe([], each), factor)],
        [key(`h${at}`), end, scaled(observe(values, each), factor)],
        [key(`s${at}`), end, at],
      ]);
      for (const row of rows) builder.add(...row);
      const { requests, samples } = builder.finish();
      const [request = new Uint8Array()] = requests;
      assert.deepEqual(read("prometheus-1", request), rows);
      assert.deepEqual(read("prometheus-2", toVersion2(request).body), rows);
      assert.deepEqual([samples, countSamples(request)], [rows.length, rows.length]);
      const parts = pointsOf(request).map((point) => encodePoints([point]));
      assert.deepEqual(
        parts.flatMap((part) => read("prometheus-1", part)),
        rows,
      );
    }),
  );
});

test("remote write 2.0 encodes an exemplar's labels as symbols", () => {
  const labels = [{ name: "a", value: "b" }];
  const exemplars = [{ labels: [{ name: "c", value: "a" }], timestamp: 5 }];
  const request = encodeRequest({
    timeseries: [{ labels, samples: [{}], exemplars }],
  });
  const symbols = "2200 220161 220162 220163";
  const series = "2a0e 0a020102 1200 2206 0a020301 1805";
  assert.equal(
    Buffer.from(toVersion2(request).body).toString("hex"),
    `${symbols}${series}`.replaceAll(" ", ""),
  );
});

function scaled(histogram: NativeHistogram, factor: number): NativeHistogram {
  const { count, zeroCount, positive, negative } = histogram;
  const by = (counts: readonly number[]): number[] => counts.map((each) => each * factor);
  const scaledCounts = {
    zeroCount: zeroCount * factor,
    positive: { ...positive, counts: by(positive.counts) },
    negative: { ...negative, counts: by(negative.counts) },
  };
  const inBuckets = [...scaledCounts.negative.counts, ...scaledCounts.positive.counts];
  // Rounding must not make the count smaller than the sum of the buckets.
  const least = inBuckets.reduce((sum, each) => sum + each, 0);
  return { ...histogram, ...scaledCounts, count: Math.max(count * factor, least * (1 + 1e-15)) };
}

test("at one timestamp a histogram wins against a float, and the same histogram in any order", () => {
  const small = observe([1]);
  const large = observe([1, 2]);
  for (const values of [
    [small, large, 5],
    [5, large, small],
  ]) {
    const builder = new RemoteWriteFlushBuilder({ windowMillis: minute, endMillis: end });
    builder.add(key("a"), end, small);
    builder.add(key("b"), end, 1);
    for (const value of values) builder.add(key("a"), end, value);
    const { requests, samples } = builder.finish();
    const rows = requests.flatMap((request) => read("prometheus-1", request));
    assert.deepEqual(
      [rows, samples],
      [
        [
          [key("a"), end, large],
          [key("b"), end, 1],
        ],
        2,
      ],
    );
  }
});
