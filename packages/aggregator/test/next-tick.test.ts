import assert from "node:assert/strict";
import { test } from "node:test";
import type { Timers } from "@quorate/platform";
import { nextTick } from "../src/model/next-tick.ts";

/** Timers that fire only when the test says so. */
function heldTimers(): Timers & { readonly due: Set<() => void> } {
  const due = new Set<() => void>();
  return {
    due,
    setTimer: (_millis, callback) => {
      due.add(callback);
      return { cancel: () => void due.delete(callback) };
    },
    setImmediate: () => assert.fail("a tick needs no immediate"),
  };
}

test("checks share one timer, which still wakes the others when one has ended", async () => {
  const timers = heldTimers();
  const [ended, running] = [new AbortController(), new AbortController()];
  const waits = [ended, running, running].map(({ signal }) => nextTick(timers, signal));
  ended.abort();
  assert.equal(timers.due.size, 1);
  for (const fire of timers.due) fire();
  assert.deepEqual(await Promise.all(waits), [false, true, true]);
});

test("the last check to end cancels the timer, and a later one gets a new timer", async () => {
  const timers = heldTimers();
  const ended = new AbortController();
  const first = nextTick(timers, ended.signal);
  ended.abort();
  assert.deepEqual([await first, await nextTick(timers, ended.signal)], [false, false]);
  assert.equal(timers.due.size, 0);
  const later = nextTick(timers, new AbortController().signal);
  for (const fire of timers.due) fire();
  assert.equal(await later, true);
});
