import assert from "node:assert/strict";
import { test } from "node:test";
import { passedText } from "../src/page/format.ts";

test("the explanation of a series that passes through says whether it is thinned", () => {
  assert.match(passedText(60_000), /^passed through.* thinned to a sample every 60 s$/);
  assert.doesNotMatch(passedText(undefined), /thinned/);
});
