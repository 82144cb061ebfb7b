import assert from "node:assert/strict";
import { test } from "node:test";
import {
  SeededRandom,
  SimClock,
  SimScheduler,
  SimTimers,
} from "../../../test/support/sim/index.ts";
import { RetryBudget } from "../src/calls/retry-budget.ts";

function createBudget() {
  const scheduler = new SimScheduler();
  const clock = new SimClock(scheduler);
  const timers = new SimTimers(scheduler);
  return { scheduler, budget: new RetryBudget({ clock, timers, random: new SeededRandom(1n) }) };
}

test("a thousand calls that fail are retried no more often than one, and drain once a retry succeeds", async () => {
  for (const calls of [1, 1_000]) {
    const { scheduler, budget } = createBudget();
    let retries = 0;
    let done = 0;
    let isUp = false;
    const call = async (): Promise<void> => {
      while ((await budget.spendOnRetry(Infinity, {})) && !isUp) retries += 1;
      budget.noteSuccess("retry");
      done += 1;
    };
    for (let count = 0; count < calls; count += 1) void call();
    await scheduler.advanceAndDrain(60_000);
    assert.ok(retries > 30 && retries < 50, `${retries} retries of ${calls} calls in a minute`);
    assert.equal(budget.spendOnConnection(), false);
    isUp = true;
    await scheduler.advanceAndDrain(2_500);
    assert.equal(done, calls);
  }
});

test("connections use up the budget of retries, and a heartbeat is retried first", async () => {
  const { scheduler, budget } = createBudget();
  const spares = Array.from({ length: 3 }, () => budget.spendOnConnection());
  assert.deepEqual(spares, [true, true, false]);
  const order: string[] = [];
  for (const name of ["read", "heartbeat"])
    void budget.spendOnRetry(Infinity, { isUrgent: name !== "read" }).then(() => order.push(name));
  await scheduler.advanceAndDrain(1_000);
  assert.deepEqual(order, ["heartbeat", "read"]);
});
