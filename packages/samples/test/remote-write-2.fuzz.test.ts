import assert from "node:assert/strict";
import { fuzz } from "../../../test/support/fuzz.ts";
import { fc } from "../../../test/support/property.ts";
import { encode } from "./messages.ts";
import { read } from "./read.ts";

const names = ["__name__", "a", "b", "cc", "d"];
const values = ["", "x", "y", "xx", "yy", "l".repeat(500), "m".repeat(500)];
const symbols = ["", ...names, ...values];
const samples = [{ value: 1, timestamp: 5 }];

/** Each series has one of the values for each name, or lacks the name. Some are out of order. */
const series = fc
  .tuple(
    fc.array(fc.integer({ min: -1, max: values.length - 1 }), { minLength: 5, maxLength: 5 }),
    fc.nat(9),
  )
  .map(([choices, turn]) => {
    const labels = choices.flatMap((at, name) =>
      at < 0 ? [] : { name: names[name] ?? "", value: values[at] ?? "" },
    );
    return turn === 0 ? labels.toReversed() : labels;
  });

fuzz(
  "remote write 2.0 gives the series of 1.0, whatever series come before",
  { inputs: fc.array(series, { minLength: 10, maxLength: 30 }), runs: 100 },
  (all) => {
    const one = { timeseries: all.map((labels) => ({ labels, samples })) };
    const timeseries = all.map((labels) => ({
      labelsRefs: labels.flatMap(({ name, value }) => [name, value].map((s) => symbols.indexOf(s))),
      samples,
    }));
    assert.deepEqual(
      read("prometheus-2", encode("Request", { symbols, timeseries })).series,
      read("prometheus-1", encode("WriteRequest", one)).series,
    );
  },
);
