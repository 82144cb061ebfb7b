import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { withTimeLimit } from "../src/client/time-limit.ts";

test("withTimeLimit aborts with its source, or in time even after a garbage collection", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const source = new AbortController();
  const short = withTimeLimit(source.signal, 10);
  const long = withTimeLimit(source.signal, 20);
  // Weak references last until the end of the turn.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  t.mock.timers.tick(10);
  source.abort("stopped");
  assert.match(String(short.reason), /^TimeoutError/);
  assert.equal(long.reason, "stopped");
});
