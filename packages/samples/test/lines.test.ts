import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { read, receivedMillis } from "./read.ts";

const now = `@${receivedMillis}`;

describe("readInput of StatsD", () => {
  test("takes lines", () => {
    const cases = [
      ["page.views:1|c", `page_views delta 1${now}`],
      ["page-views:3|c|@0.1", `page_views delta 30${now}`],
      ["queue:12.5|g", `queue gauge 12.5${now}`],
      ["request:320|ms", `request timer 320${now}`],
      ["request:1:2.5:3|h", `request timer 1${now} 2.5${now} 3${now}`],
      ["request:7|d|@0.5", `request timer 7${now} 7${now}`],
      [
        "a:1|c|#code:200,cached,url:http://x,",
        `a{cached="true",code="200",url="http://x"} delta 1${now}`,
      ],
      ["a:1|c|#b:2,b:1", `a{b="2;1"} delta 1${now}`],
      ["a:1|c|T1767225601|c:ci-1|#x.y:z", 'a{x_y="z"} delta 1@1767225601000'],
      ["2xx:1|c", `_2xx delta 1${now}`],
    ] as const;
    const { series, counts } = read("statsd", `${cases.map(([line]) => line).join("\n")}\r\n\n`);
    assert.deepEqual(
      series,
      cases.map(([, expected]) => expected),
    );
    assert.deepEqual(counts.skipped, []);
  });

  test("leaves out lines that it cannot take, and says why", () => {
    const cases = [
      ["hello", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      [":1|c", "invalid-line", 'is not StatsD, expected "name:1|c"'],
      ["a:1|x", "invalid-line", 'has type "x", expected c, g, ms, h or d'],
      ["a:one|c", "invalid-line", 'has the value "one", expected a number'],
      ["a:|c", "invalid-line", 'has the value "", expected a number'],
      ["a:1|c|@0", "invalid-line", 'has the rate "0", expected a number above 0, up to 1'],
      ["a:1|ms|@0.0001", "invalid-line", 'has the rate "0.0001", expected at least 0.001'],
      ["a:1|c|Tnow", "invalid-line", 'has the time "now", expected Unix seconds'],
      ["a:+5|g", "gauge-change", "changes a gauge, expected its value without a sign"],
      ["a:765|s", "set", "counts different values, expected a counter"],
      ["_e{1,1}:a|b", "event", "is no metric"],
      ["_sc|a|0", "event", "is no metric"],
    ] as const;
    for (const [line, reason, problem] of cases) {
      const { series, counts } = read("statsd", `b:1|c\n${line}\nb:2|c`);
      assert.deepEqual(series, [`b delta 1${now}`, `b delta 2${now}`]);
      const example = `Line "${line}" ${problem}`;
      assert.deepEqual(counts.skipped, [{ reason, count: 1, example }]);
    }
  });
});

describe("readInput of M3's JSON", () => {
  const tags = { __name__: "up", job: "a" };

  test("takes one sample or several", () => {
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

  test("says what is wrong", () => {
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
