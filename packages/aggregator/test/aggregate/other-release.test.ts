/** `test/integration/compatibility` has real journals; these are the cases that they lack. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseMetric } from "@quorate/rules";
import { encodeLabels } from "@quorate/samples";
import { observe } from "../../../samples/test/observe.ts";
import { followResults } from "../../src/pipeline/sent-results.ts";
import { RemoteWriteFlushBuilder } from "../../src/storage/remote-write-flush-builder.ts";
import { type Given, Harness } from "./harness.ts";

const keyOf = (series: string) => encodeLabels(parseMetric(series).labels);
const kinds = {
  "a counter": (count: number) => count,
  "a native histogram": (count: number) => observe(Array<number>(count).fill(3), { schema: 0 }),
};

for (const [kind, valueOf] of Object.entries(kinds))
  suite(`the total of ${kind}`, () => {
    /**
     * Two pods rise by 1 a second, but one has no samples from 35 s to `back`. Another release has
     * sent a total and a companion up to 80 s. @returns The results from 100 s to 160 s.
     */
    function after(back: number, total: number, companion = 0) {
      const it = new Harness("rules: [{ match: x_total, without: [pod], interval: 20s }]");
      for (let at = 5; at < 200; at += 10) {
        const pods = at <= 35 || at >= back ? ["a", "b"] : ["a"];
        it.add(pods.map((pod): Given => [`x_total{pod="${pod}"}`, at, valueOf(at)]));
      }
      it.close(80);
      const plan = it.aggregation.outputs.sending(keyOf("x_total"), "")[0]?.plan;
      const builder = new RemoteWriteFlushBuilder({ windowMillis: 20_000, endMillis: 80_000 });
      builder.add(keyOf('x_total{pod="quorate-late-1"}'), 40_000, valueOf(0), plan);
      builder.add(keyOf('x_total{pod="quorate-late-1"}'), 60_000, valueOf(companion), plan);
      builder.add(keyOf("x_total"), 80_000, valueOf(total), plan);
      followResults(it.aggregation, builder.finish());
      it.restart();
      it.hasCompanions = true;
      const results = Object.values(it.close(160));
      return results.map((value) => (typeof value === "object" ? value.count : value));
    }

    test("counts what another release still owed in its next result", () => {
      assert.deepEqual(after(65, 110, 20), [160, 200, 240, 280]);
    });

    test("neither falls nor counts twice if that release has sent a part of an open gap", () => {
      assert.deepEqual(after(125, 130, 20), [130, 130, 240, 280]);
    });

    test("goes on from a higher total of that release", () => {
      assert.deepEqual(after(45, 1_000), [1_040, 1_080, 1_120, 1_160]);
    });
  });
