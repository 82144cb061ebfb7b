import assert from "node:assert/strict";
import { test } from "node:test";
import { ChildProgram } from "../../../../test/support/child-program.ts";

test("beside a large heap, the space for new objects grows to a 24th of it", async () => {
  const program = `
    import { setImmediate as turn, setTimeout as pause } from "node:timers/promises";
    import { getHeapSpaceStatistics } from "node:v8";
    import { tuneV8 } from "@quorate/platform";
    import { startWithSmallHeap } from "@quorate/platform";
    tuneV8(32 * 2 ** 20);
    startWithSmallHeap(8 * 2 ** 20)();
    const large = Array.from({ length: 120 }, () => Array(1_000_000).fill(0));
    // The size of the heap is read every two seconds.
    await pause(2_001);
    for (const kept = []; kept.length < 2_000; await turn()) kept.push(Array(10_000).fill(0));
    const space = getHeapSpaceStatistics().find((each) => each.space_name === "new_space");
    console.log(String(space.space_size / 2 ** 20), large.length);`;
  const flags = ["--max-semi-space-size=64", "--max-old-space-size=2048", "--input-type=module"];
  const { stdout, stderr } = await ChildProgram.run(process.execPath, [...flags, "-e", program]);
  // A 24th of the heap is 38 to 45 MiB. Without it, the space would end at 16 MiB.
  const mebibytes = Number.parseFloat(stdout);
  assert.ok(mebibytes > 16 && mebibytes <= 45, `${stdout} MiB ${stderr}`);
});
