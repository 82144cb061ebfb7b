/** `test/compatibility` has real journals; these are the cases that they lack. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMetric } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import { followResults } from "../../src/pipeline/sent-results.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { type Given, Harness } from "./harness.ts";

/** Pod a rises by 1 a second. Pod b does too, but has no samples from 35 s to `back`. */
function behind(back: number, sent: number) {
  const it = new Harness("rules: [{ match: x_total, without: [pod], interval: 20s }]");
  for (let at = 5; at < 200; at += 10) {
    const pods = at <= 35 || at >= back ? ["a", "b"] : ["a"];
    it.add(pods.map((pod): Given => [`x_total{pod="${pod}"}`, at, at]));
  }
  it.close(80);
  const key = encodeLabels(parseMetric("x_total").labels);
  const builder = new RemoteWriteFlushBuilder({ windowMillis: 20_000, endMillis: 80_000 });
  builder.add(key, 80_000, sent, it.aggregation.outputs.sending(key, "")[0]?.plan);
  followResults(it.aggregation, builder.finish());
  it.restart();
  return Object.values(it.close(140));
}

test("what another release still owed counts in the next result", () => {
  assert.deepEqual(behind(65, 120), [180, 220, 260]);
});

test("a total neither falls nor counts twice where another release has sent a part of an open gap", () => {
  assert.deepEqual(behind(125, 140), [140, 140, 260]);
});

test("a total goes on from a higher one of another release", () => {
  assert.deepEqual(behind(45, 1_000), [1_000, 1_040, 1_080]);
});
