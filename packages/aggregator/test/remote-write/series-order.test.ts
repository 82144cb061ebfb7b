import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { SeriesOrder, verdicts } from "../../src/remote-write/pass-through/series-order.ts";
import { batchOf } from "../aggregate/harness.ts";

const heldMillis = 15_000;
const names = Object.keys(verdicts);

/** The verdict on one sample of a series. Times are in seconds. */
function judge(order: SeriesOrder, at: number, now: number, value = 1, tenant = "") {
  const found = order.add(tenant, batchOf([["up", at, value]]), now * 1_000, heldMillis);
  return names[found.verdicts?.[0] ?? verdicts.send];
}

test("SeriesOrder drops copies, sends what is a little late, and sets old samples apart", () => {
  const order = new SeriesOrder();
  for (const at of [0, 15, 45, 60, 75]) assert.equal(judge(order, at, at), "send");
  const copy = new SeriesOrder();
  copy.restore(order.save(), 75_000);
  for (const each of [order, copy]) {
    assert.deepEqual(
      [75, 60, 45, 30, 0].map((at) => judge(each, at, 76)),
      ["repeated", "repeated", "repeated", "send", "old"],
    );
    assert.equal(judge(each, 75, 76, 2), "old", "another value at the same time");
    assert.equal(judge(each, 30, 100), "old", "the newer samples have been sent");
    assert.equal(judge(each, 75, 76, 1, "shop"), "send", "another tenant");
  }
});

test("a restored SeriesOrder knows the live series that were saved among ended ones", () => {
  const order = new SeriesOrder();
  judge(order, 0, 0);
  for (let first = 0; first < 10_000; first += 1_000) {
    const ended = Array.from(
      { length: 1_000 },
      (_, at) => [`load{pod="${first + at}"}`, 0, 1] as const,
    );
    order.add("", batchOf(ended), 0, heldMillis);
  }
  judge(order, 3_600, 3_600);
  const copy = new SeriesOrder();
  copy.restore(order.save(), 3_600_000);
  assert.equal(judge(copy, 3_600, 3_601), "repeated");
});

test("SeriesOrder calls no sample repeated that it has not seen, if scrapes arrive a little out of order", async () => {
  const scrape = fc.record({
    jitterMillis: fc.integer({ min: 0, max: 20 }),
    /** The time by which its request is late, in scrape intervals. */
    delay: fc.constantFrom(0, 0, 0, 0, 1.5, 2.5),
    copyDelay: fc.constantFrom(undefined, 0.1, 3),
    hasFailed: fc.constantFrom(false, false, false, false, false, true),
  });
  await fc.assert(
    fc.property(fc.array(scrape, { maxLength: 30, size: "max" }), (scrapes) => {
      const arrivals = scrapes.flatMap(({ jitterMillis, delay, copyDelay, hasFailed }, index) => {
        const at = 1_000 + 5 * index + jitterMillis / 1_000;
        const delays = hasFailed ? [] : copyDelay === undefined ? [delay] : [delay, copyDelay];
        return delays.map((each) => ({ at, now: at + 5 * each }));
      });
      const order = new SeriesOrder();
      const seen = new Set<number>();
      for (const { at, now } of arrivals.sort((one, other) => one.now - other.now)) {
        const verdict = judge(order, at, now);
        if (!seen.has(at)) assert.equal(verdict, "send", `the sample of ${at}`);
        seen.add(at);
      }
    }),
    { numRuns: 300 },
  );
});
