import assert from "node:assert/strict";
import { test } from "node:test";
import { Reloadable } from "@quorate/platform";

test("Reloadable keeps the last good value, and logs a failure once until it changes or ends", () => {
  const logged: string[] = [];
  let content = "missing";
  const read = (): number => Number(content) || assert.fail(content);
  const open = () => new Reloadable(read, (reason) => logged.push(reason));
  assert.throws(open, /missing/);

  content = "1";
  const file = open();
  const values = ["empty", "empty", "invalid", "2", "invalid"].map((each) => {
    content = each;
    return `${file.reload()}${file.hasFailed ? " failed" : ""}`;
  });
  assert.deepEqual(values, ["1 failed", "1 failed", "1 failed", "2", "2 failed"]);
  assert.deepEqual(logged, ["empty", "invalid", "invalid"]);
});
