import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { withGuardedGlobals } from "./globals-guard.ts";

test("a run leaves no listener for which Node would keep its world", async () => {
  const signal = await withGuardedGlobals(async () => {
    const joined = AbortSignal.any([new AbortController().signal]);
    joined.addEventListener("abort", () => assert.fail("nothing aborts"));
    return joined;
  });
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});
