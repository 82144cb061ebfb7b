/** No input crashes quoratectl or takes more than linear time (S11). */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { growsLinearly } from "../../../test/support/growth.ts";
import { Failure } from "../src/program/failure.ts";
import { formatTable } from "../src/program/table.ts";
import { readSeries } from "../src/series/read-series.ts";
import { SeriesIntake } from "../src/series/series-intake.ts";

test("formatTable accepts more rows than a function call can have arguments", () => {
  assert.equal(
    formatTable(
      ["a"],
      Array.from({ length: 150_000 }, () => ["b"]),
    ).length,
    300_002,
  );
});

growsLinearly<string>("reading a file of series takes linear time", {
  shapes: {
    "a long line": (size) => "a".repeat(size),
    "a blank line": (size) => `${" ".repeat(size)}a`,
    "many lines": (size) => "a_series_name 1\n".repeat(size / 16),
  },
  read: async (text) => {
    const series = new SeriesIntake({ limit: 1 }, ({ name }) => assert.notEqual(name, ""));
    await readSeries("-", Readable.from(text.match(/[^]{1,1000}/g) ?? []), series);
  },
  isRefusal: (error) => error instanceof Failure,
  size: 2 ** 17,
});
