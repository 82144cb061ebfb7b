import assert from "node:assert/strict";
import { test } from "node:test";
import { ChildProgram } from "../../../test/support/child-program.ts";

const fill =
  "for (const kept = []; kept.length < 2_000; await turn()) kept.push(Array(10_000).fill(0));";
/** A collection that shrinks the space, and frees one of its two halves. */
const shrink = 'gc({ type: "major", execution: "sync", flavor: "last-resort" }); await turn();';

for (const [name, call, maxMebibytes, ...more] of [
  ["tuneV8", "", 32],
  ["after V8 has shrunk it, tuneV8", fill + shrink, 32, "--expose-gc", "--min-semi-space-size=4"],
  ["startWithSmallHeap", "startWithSmallHeap(8 * 2 ** 20)();", 16],
] as const) {
  test(`${name} bounds the space for new objects, even if all of them survive`, async () => {
    const program = `
      import { setImmediate as turn } from "node:timers/promises";
      import { getHeapSpaceStatistics } from "node:v8";
      import { tuneV8 } from "@quorate/platform";
      import { startWithSmallHeap } from "@quorate/platform";
      tuneV8();
      ${call}
      ${fill}
      const space = getHeapSpaceStatistics().find((each) => each.space_name === "new_space");
      console.log(String(space.space_size / 2 ** 20));`;
    // V8's own limit must lie above ours.
    const flags = ["--max-semi-space-size=64", ...more, "--input-type=module", "--eval", program];
    const { stdout, stderr } = await ChildProgram.run(process.execPath, flags);
    assert.ok(Number.parseFloat(stdout) <= maxMebibytes, `${stdout} MiB ${stderr}`);
  });
}
