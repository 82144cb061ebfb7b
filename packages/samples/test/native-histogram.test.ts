import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import {
  increaseOfHistogram,
  type NativeHistogram,
  sumOfHistograms,
} from "../src/native-histogram.ts";
import { indexOf, observe } from "./observe.ts";

// These values add up exactly, and only powers of two among them lie near a bucket's bound.
const value = fc.integer({ min: -(2 ** 20), max: 2 ** 20 }).map((each) => each / 1024);
const values = fc.array(value, { maxLength: 30 });
const power = fc.integer({ min: -8, max: 4 }).map((exponent) => 2 ** exponent);

/** Returns the smallest zero threshold that splits no bucket of any source histogram. */
function commonThreshold(sources: readonly (readonly [readonly number[], Options])[]): number {
  let threshold = Math.max(...sources.map(([, options]) => options.zeroThreshold));
  for (let before = -1; before !== threshold;) {
    before = threshold;
    for (const [observed, { schema, zeroThreshold }] of sources) {
      for (const size of observed.map(Math.abs).filter((each) => each > zeroThreshold)) {
        const index = indexOf(size, schema);
        const begin = 2 ** ((index - 1) / 2 ** schema);
        const end = 2 ** (index / 2 ** schema);
        if (zeroThreshold < threshold && begin < threshold * (1 - 1e-14) && end > threshold) {
          threshold = end;
        }
      }
    }
  }
  return threshold;
}

type Options = Pick<NativeHistogram, "schema" | "zeroThreshold">;

suite("NativeHistogram", () => {
  test("the sum of histograms is the histogram of all values", async () => {
    const threshold = fc.oneof(fc.constant(0), power, fc.double({ min: 0, max: 40, noNaN: true }));
    const options = fc.record({
      schema: fc.integer({ min: -4, max: 8 }),
      zeroThreshold: threshold.map((each) => each + 0),
    });
    const sources = fc.array(fc.tuple(values, options), { minLength: 1, maxLength: 6 });
    await fc.assert(
      fc.property(sources, (drawn) => {
        const histograms = drawn.map(([observed, each]) => observe(observed, each));
        const expected = observe(
          drawn.flatMap(([observed]) => observed),
          {
            schema: Math.min(...drawn.map(([, { schema }]) => schema)),
            zeroThreshold: commonThreshold(drawn),
          },
        );
        assert.deepEqual(sumOfHistograms(histograms), expected);
        assert.deepEqual(sumOfHistograms(histograms.toReversed()), expected);
      }),
      { numRuns: 1_000 },
    );
  });

  test("the increase is the histogram of the new values, even if the buckets have widened", async () => {
    const schema = fc.integer({ min: 0, max: 8 });
    await fc.assert(
      fc.property(values, values, schema, schema, power, power, (before, since, a, b, c, d) => {
        const previous = observe(before, {
          schema: Math.max(a, b),
          zeroThreshold: Math.min(c, d),
        });
        const now = { schema: Math.min(a, b), zeroThreshold: Math.max(c, d) };
        const current = observe([...before, ...since], now);
        const expected = observe(since, { ...now, kind: "delta" });
        assert.deepEqual(increaseOfHistogram(current, previous), expected);
      }),
    );
  });

  test("after a counter reset, the increase is the whole histogram", () => {
    const previous = observe([1, 2, 3, 0.1, -5], { schema: 1, zeroThreshold: 0.25 });
    const same = { schema: 1, zeroThreshold: 0.25 };
    const cases: Readonly<Record<string, NativeHistogram>> = {
      "fewer values": observe([1, 2, 3, 0.1], same),
      "fewer in a bucket": observe([1, 2, 2, 2, 0.1, -5], same),
      "fewer in a negative bucket": observe([1, 2, 3, 0.1, 3], same),
      "fewer around 0": observe([1, 2, 3, 4, -5], same),
      "a higher schema": observe([1, 2, 3, 0.1, -5], { ...same, schema: 2 }),
      "a lower zero threshold": observe([1, 2, 3, 0.1, -5], { schema: 1 }),
      "a zero threshold within a bucket": observe([1, 2, 3, 0.1, -5, 1], {
        ...{ schema: 1, zeroThreshold: 0.9 },
      }),
      "it says so": { ...observe([1, 2, 3, 0.1, -5, 7], same), hasReset: true },
    };
    for (const [title, current] of Object.entries(cases)) {
      const expected = { ...current, kind: "delta", hasReset: false };
      assert.deepEqual(increaseOfHistogram(current, previous), expected, title);
    }
  });
});
