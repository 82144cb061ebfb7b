import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock, SimScheduler } from "../../../../test/support/sim/index.ts";
import { SenderLimit } from "../../src/input/sender-limit.ts";

test("a sender over its rate must wait until it is back within it, and others are not affected", async () => {
  const scheduler = new SimScheduler();
  const limit = new SenderLimit(100, new SimClock(scheduler));
  limit.add("a", 3_000);
  assert.equal(limit.isExceeded("a"), false, "a scrape comes at once");
  limit.add("a", 1_000);
  assert.deepEqual([limit.isExceeded("a"), limit.isExceeded("b")], [true, false]);
  await scheduler.advanceAndDrain(10_000);
  assert.equal(limit.isExceeded("a"), false);
  const any = new SenderLimit(0, new SimClock(scheduler));
  any.add("a", 1e9);
  assert.equal(any.isExceeded("a"), false);
});
