/** Work that runs a command to its end. */
import assert from "node:assert/strict";
import { ChildProgram } from "../../support/child-program.ts";
import { ChildrenMeter } from "./meter.ts";
import type { Work } from "./stage.ts";

/** Measures the command alone, without the servers that it calls. It has to print `expected`. */
export function running(words: readonly string[], expected: string | RegExp, units = 1): Work {
  const [command = "", ...rest] = words;
  const meter = new ChildrenMeter();
  const options = { input: "", timeoutMillis: 240_000, environment: { CHECKPOINT_DISABLE: "1" } };
  return {
    meter,
    // Only the caches on disk get warm.
    steps: { warm: 1 },
    step: async () => {
      const program = new ChildProgram(command, rest, options);
      const [end] = await Promise.all([program.end(), meter.follow([program.pid])]);
      const output = end.stdout + end.stderr;
      const isRight =
        typeof expected === "string" ? output.includes(expected) : expected.test(output);
      assert.ok(end.code === 0 && isRight, `${words.join(" ")}: ${end.code} ${output.slice(-600)}`);
      return units;
    },
  };
}

/** The words of a bare Node that runs a script. */
export function bareNode(script: string): readonly string[] {
  return [process.execPath, "-e", script];
}
