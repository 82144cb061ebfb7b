/** No list of series takes more than linear time to read (S11). */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { growsLinearly } from "../../../test/support/growth.ts";
import { OperationError } from "../src/index.ts";
import { readSeries } from "../src/series/read-series.ts";
import { SeriesCollector } from "../src/series/series-collector.ts";

growsLinearly<string>("reading a file of series takes linear time", {
  shapes: {
    "a long line": (size) => "a".repeat(size),
    "a blank line": (size) => `${" ".repeat(size)}a`,
    "many lines": (size) => "a_series_name 1\n".repeat(size / 16),
  },
  read: async (text) => {
    const series = new SeriesCollector({ limit: 1 }, ({ name }) => assert.notEqual(name, ""));
    await readSeries(
      { name: "standard input", open: () => Readable.from(text.match(/[^]{1,1000}/g) ?? []) },
      series,
    );
  },
  isRefusal: (error) => error instanceof OperationError,
  size: 2 ** 17,
});
