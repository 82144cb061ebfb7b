/** The rates depend on punctual scrapes, so they are not checked on a busy machine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { ChildProgram } from "../support/child-program.ts";

test("npm run demo metrics prints the rates of the shop's steady load", async () => {
  const path = fileURLToPath(new URL("../../examples/metrics.ts", import.meta.url));
  const { stdout, stderr } = await ChildProgram.run(process.execPath, [path], {
    timeoutMillis: 600_000,
  });
  assert.match(stdout, /1 in agreement, 0 different/);
  assert.doesNotMatch(stdout, /Warning/);
  const rates = stdout.match(/\d+(?= a second$)/gm)?.map(Number) ?? [];
  const expected = [20, 20, 20, 60, 60, 60, 60, 60, 180, 180, 240];
  assert.equal(rates.length, expected.length, stdout + stderr);
  for (const [index, rate] of rates.toSorted((a, b) => a - b).entries())
    assert.ok(Math.abs(rate / (expected[index] ?? 0) - 1) <= 0.05, stdout);
});
