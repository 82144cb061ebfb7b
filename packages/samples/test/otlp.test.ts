import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { InputError } from "../src/input-error.ts";
import { otlpMetricName } from "../src/otlp/metric-name.ts";
import { encode } from "./messages.ts";
import { read, receivedMillis } from "./read.ts";

const time = { timeUnixNano: "1767225601999999999" };
const at = "@1767225601999";

/** Builds an OTLP request with one metric, as an object in the shape of OTLP's JSON. */
function request(metric: object, resource: readonly object[] = []): object {
  const scopeMetrics = [{ metrics: [{ name: "a.b", ...metric }] }];
  return { resourceMetrics: [{ resource: { attributes: resource }, scopeMetrics }] };
}

const attribute = (key: string, value: object): object => ({ key, value });
const text = (key: string, stringValue: string): object => attribute(key, { stringValue });

describe("readInput of OTLP", () => {
  const cases: Readonly<Record<string, readonly [request: object, series: readonly string[]]>> = {
    "a gauge, and a point without a time": [
      request({ gauge: { dataPoints: [{ ...time, asInt: "-5" }, { asDouble: 1.5 }] } }),
      [`a_b gauge -5${at}`, `a_b gauge 1.5@${receivedMillis}`],
    ],
    "points of one metric whose attributes change": [
      request(
        {
          gauge: {
            dataPoints: [
              [text("z", "1"), text("A", "2")],
              [text("z", "3"), text("A", "")],
              [text("A", "4"), text("z", "5")],
              [text("A", "6"), text("job", "own")],
              [text("A", "7"), text("z", "8")],
            ].map((attributes) => ({ ...time, asInt: "1", attributes })),
          },
        },
        [text("service.name", "s")],
      ),
      [
        `a_b{A="2",job="s",z="1"} gauge 1${at}`,
        `a_b{job="s",z="3"} gauge 1${at}`,
        `a_b{A="4",job="s",z="5"} gauge 1${at}`,
        `a_b{A="6",job="s"} gauge 1${at}`,
        `a_b{A="7",job="s",z="8"} gauge 1${at}`,
      ],
    ],
    "a total": [
      request({
        unit: "By",
        sum: {
          aggregationTemporality: 2,
          isMonotonic: true,
          dataPoints: [{ ...time, asInt: "5" }],
        },
      }),
      [`a_b_bytes_total counter 5${at}`],
    ],
    "a sum that goes down as well": [
      request({ sum: { aggregationTemporality: 2, dataPoints: [{ ...time, asInt: "5" }] } }),
      [`a_b gauge 5${at}`],
    ],
    "sums that begin anew with each point": [
      request({
        sum: {
          aggregationTemporality: 1,
          isMonotonic: true,
          dataPoints: [{ ...time, asInt: "5" }],
        },
      }),
      [`a_b_total delta 5${at}`],
    ],
    "a histogram": [
      request({
        unit: "s",
        histogram: {
          aggregationTemporality: 2,
          dataPoints: [
            {
              ...time,
              count: "6",
              sum: 7.5,
              bucketCounts: ["1", "2", "3"],
              explicitBounds: [0.0000005, 2.5],
            },
          ],
        },
      }),
      [
        `a_b_seconds_sum counter 7.5${at}`,
        `a_b_seconds_count counter 6${at}`,
        `a_b_seconds_bucket{le="0.0000005"} counter 1${at}`,
        `a_b_seconds_bucket{le="2.5"} counter 3${at}`,
        `a_b_seconds_bucket{le="+Inf"} counter 6${at}`,
      ],
    ],
    "a histogram without sum and buckets": [
      request({ histogram: { aggregationTemporality: 1, dataPoints: [{ ...time, count: "6" }] } }),
      [`a_b_count delta 6${at}`, `a_b_bucket{le="+Inf"} delta 6${at}`],
    ],
    "an exponential histogram, in a schema that Prometheus has": [
      request({
        exponentialHistogram: {
          aggregationTemporality: 2,
          dataPoints: [
            {
              ...{ ...time, count: "15", sum: 7.5, scale: 9, zeroCount: "2" },
              positive: { offset: -3, bucketCounts: ["1", "2", "0", "4"] },
              negative: { offset: 5, bucketCounts: ["6"] },
            },
          ],
        },
      }),
      [`a_b counter counter 15 sum 7.5 schema 8 zero 2<=1e-128 -[3]6 +[-1]1 +[0]2 +[1]4${at}`],
    ],
    "exponential histograms that begin anew with each point, and the end of one": [
      request({
        exponentialHistogram: {
          aggregationTemporality: 1,
          dataPoints: [
            { ...time, count: "1", positive: { offset: 0, bucketCounts: ["1"] } },
            { ...time, flags: 1 },
          ],
        },
      }),
      [`a_b delta delta 1 sum 0 schema 0 zero 0<=1e-128 +[1]1${at}`, `a_b delta NaN${at}`],
    ],
    "a summary": [
      request({
        summary: {
          dataPoints: [
            { ...time, count: "6", sum: 7, quantileValues: [{ quantile: 0.99, value: 3 }] },
          ],
        },
      }),
      [`a_b_sum counter 7${at}`, `a_b_count counter 6${at}`, `a_b{quantile="0.99"} gauge 3${at}`],
    ],
    "labels of all types": [
      request(
        {
          gauge: {
            dataPoints: [
              {
                ...time,
                asInt: "1",
                attributes: [
                  text("http.method", "GET"),
                  text("x/y", "2"),
                  text("x.y", "1"),
                  text("job", "mine"),
                  text("empty", ""),
                  attribute("bool", { boolValue: false }),
                  attribute("int", { intValue: "9007199254740993" }),
                  attribute("double", { doubleValue: 0.5 }),
                  attribute("bytes", { bytesValue: "aGk=" }),
                  attribute("list", {
                    arrayValue: { values: [{ intValue: "1" }, { stringValue: "b" }] },
                  }),
                  attribute("map", { kvlistValue: { values: [text("k", "v")] } }),
                ],
              },
            ],
          },
        },
        [
          text("service.name", "cart"),
          text("service.namespace", "shop"),
          text("service.instance.id", "7"),
          text("host.name", "h"),
        ],
      ),
      [
        'a_b{bool="false",bytes="aGk=",double="0.5",http_method="GET",instance="7",' +
          'int="9007199254740993",job="shop/cart",list="[1,\\"b\\"]",map="{\\"k\\":\\"v\\"}",' +
          `x_y="1;2"} gauge 1${at}`,
        `target_info{host_name="h",instance="7",job="shop/cart"} gauge 1${at}`,
      ],
    ],
  };
  for (const [title, [given, series]] of Object.entries(cases)) {
    test(`translates ${title}`, () => {
      const sorted = series.toSorted();
      const message = encode("ExportMetricsServiceRequest", given);
      assert.deepEqual(read("otlp", message).series.toSorted(), sorted);
      assert.deepEqual(read("otlp-json", JSON.stringify(given)).series.toSorted(), sorted);
    });
  }

  test("turns points without a value into staleness markers, and counts skipped points", () => {
    const stale = request({ gauge: { dataPoints: [{ ...time, flags: 1 }] } });
    assert.deepEqual(read("otlp-json", JSON.stringify(stale)).series, [`a_b gauge NaN${at}`]);
    const dataPoints = [{ scale: -5 }, { scale: 21 }];
    const exponential = request({
      exponentialHistogram: { aggregationTemporality: 2, dataPoints },
    });
    const { counts } = read("otlp", encode("ExportMetricsServiceRequest", exponential));
    const [skipped] = counts.skipped;
    assert.deepEqual([skipped?.reason, skipped?.count], ["native-histogram", 2]);
  });

  test("says where a request is wrong", () => {
    const metric = "resourceMetrics[0].scopeMetrics[0].metrics[0]";
    const cases = [
      ["hello", "they are not JSON: "],
      ["[]", "the whole is [], expected an object"],
      ['{"resourceMetrics":5}', "resourceMetrics is 5, expected a list"],
      [request({ name: "", gauge: { dataPoints: [{}] } }), `${metric}.name is "", expected a name`],
      [
        request({ sum: { dataPoints: [{ asInt: "5" }] } }),
        `${metric}.sum.aggregationTemporality is missing, expected 1 (delta) or 2 (cumulative)`,
      ],
      [
        request({ gauge: { dataPoints: [{ asInt: "9223372036854775808" }] } }),
        `${metric}.gauge.dataPoints[0].asInt is "9223372036854775808", expected a whole number of 64`,
      ],
      [
        request({ gauge: { dataPoints: [{}] }, summary: { dataPoints: [{}] } }),
        `${metric}.summary is a second list of points, expected one for a metric`,
      ],
      [
        request({ gauge: { dataPoints: [{ asInt: "1" }, { asDouble: "five" }] } }),
        `${metric}.gauge.dataPoints[1].asDouble is "five", expected a number`,
      ],
      [
        request({
          histogram: {
            aggregationTemporality: 2,
            dataPoints: [{ bucketCounts: [1], explicitBounds: [1] }],
          },
        }),
        `${metric}.histogram.dataPoints[0].bucketCounts is [1], expected 2 numbers`,
      ],
    ] as const;
    for (const [given, problem] of cases) {
      const bytes = typeof given === "string" ? given : JSON.stringify(given);
      const series: string[] = [];
      assert.throws(
        () => read("otlp-json", bytes, series),
        (error) => {
          assert.ok(error instanceof InputError);
          const start = `Cannot read OTLP metrics in JSON: ${problem}`;
          assert.equal(error.message.slice(0, start.length), start);
          return true;
        },
      );
      assert.deepEqual(series, []);
    }
  });
});

test("otlpMetricName names metrics as Prometheus does", () => {
  const cases = [
    ["http.server.duration", "s", "other", "http_server_duration_seconds"],
    ["disk.io", "By/s", "gauge", "disk_io_bytes_per_second"],
    ["requests", "1", "monotonic sum", "requests_total"],
    ["total.requests", "{request}", "monotonic sum", "requests_total"],
    ["cpu.utilization", "1", "gauge", "cpu_utilization_ratio"],
    ["memory.bytes.used", "By", "gauge", "memory_bytes_used"],
    ["a__b..c", "", "other", "a_b_c"],
    ["2xx", "", "gauge", "_2xx"],
    ["rate", "{packets}/min", "gauge", "rate_per_min"],
    ["speed", "km/h", "gauge", "speed_km_per_hour"],
    ["odd", "m^2", "gauge", "odd_m_2"],
    ["...", "", "gauge", ""],
  ] as const;
  for (const [name, unit, type, expected] of cases)
    assert.equal(otlpMetricName(name, unit, type), expected);
});
