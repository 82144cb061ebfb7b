import assert from "node:assert/strict";
import { test } from "node:test";
import { describeMetric, findReaders, textSource } from "@quorate/operations";

test("a hand-made rule begins with the labels of processes, and up gets none", async () => {
  const lines = ["a", "b", "c"].flatMap((pod) => [
    `up{instance="${pod}"} 1`,
    ...["x", "y"].map((queue) => `waiting{instance="${pod}",pod="${pod}",queue="${queue}"} 1`),
  ]);
  const sources = { texts: [textSource("series", lines.join("\n"))] };
  const { readers } = await findReaders(undefined);
  const { removable, isProtected } = await describeMetric(sources, ["waiting"], readers);
  assert.deepEqual([removable, isProtected], [["instance", "pod"], false]);
  assert.equal((await describeMetric(sources, ["up"], readers)).isProtected, true);
});
