/** No input crashes quoratectl (S11). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatTable } from "../src/program/table.ts";

test("formatTable accepts more rows than a function call can have arguments", () => {
  assert.equal(
    formatTable(
      ["a"],
      Array.from({ length: 150_000 }, () => ["b"]),
    ).length,
    300_002,
  );
});
