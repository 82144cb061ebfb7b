import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { read } from "./read.ts";

describe("readInput of M3's JSON", () => {
  const tags = { __name__: "up", job: "a" };

  test("reads a single sample or a list", () => {
    const one = { tags, timestamp: "1534952005", value: 10.45 };
    const series = 'up{job="a"} unknown 10.45@1534952005000';
    assert.deepEqual(read("m3", JSON.stringify(one)).series, [series]);
    const times = [
      1534952005,
      "1534952005.5",
      "2018-08-22T15:33:25Z",
      "2018-08-22T17:33:25.25+02:00",
    ];
    const many = times.map((timestamp) => ({ ...one, timestamp }));
    assert.deepEqual(
      read("m3", JSON.stringify(many)).series.map((text) => text.split("@")[1]),
      ["1534952005000", "1534952005500", "1534952005000", "1534952005250"],
    );
  });

  test("says what is wrong with an invalid sample", () => {
    const cases = [
      [{ tags, timestamp: "1", value: "x" }, 'value is "x", expected a number'],
      [{ tags, timestamp: "1" }, "value is missing, expected a number"],
      [[{ tags, value: 1 }], "[0].timestamp is missing, expected seconds such as"],
      [{ tags, value: 1, timestamp: "yesterday" }, 'timestamp is "yesterday", expected seconds'],
      [{ tags: { a: 1 }, value: 1, timestamp: 1 }, "tags.a is 1, expected a string"],
    ] as const;
    for (const [given, problem] of cases)
      assert.throws(
        () => read("m3", JSON.stringify(given)),
        (error) => String(error).includes(`M3 samples in JSON: ${problem}`),
      );
  });
});
