import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { ChildProgram } from "../support/child-program.ts";

test("npm run demo metrics: a rule is added, changed and rolled back while all run", async () => {
  const path = fileURLToPath(new URL("../../examples/metrics.ts", import.meta.url));
  const { code, stdout, stderr } = await ChildProgram.run(process.execPath, [path], {
    timeoutMillis: 600_000,
  });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /rules verify .* 0 without data, 0 not run, 0 failed\./s);
  assert.match(stdout, /Done: the shop, Prometheus and the aggregators have run all the time\.$/m);
});
