/**
 * Tests the parts of OTLP other than names and values: resources, start times, exemplars and
 * metadata.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../test/support/property.ts";
import { encode } from "./messages.ts";
import { normalForm } from "./normal-form.ts";
import { read } from "./read.ts";
import { validLabels } from "./valid-labels.ts";

type Pairs = readonly (readonly [key: string, value: string])[];

const attributesOf = (pairs: Pairs): object[] =>
  pairs.map(([key, stringValue]) => ({ key, value: { stringValue } }));
const nanos = (millis: number): string => `${millis}000000`;
const gauge = (...dataPoints: readonly object[]): object => ({ name: "a", gauge: { dataPoints } });
const point = { timeUnixNano: nanos(9), asInt: "1" };

function resource(pairs: Pairs, metrics: readonly object[] = [gauge(point)], scope = {}): object {
  return { resource: { attributes: attributesOf(pairs) }, scopeMetrics: [{ scope, metrics }] };
}

/** Encodes a request as protobuf and as JSON, where trace and span ids are hexadecimal. */
function encodings(resourceMetrics: readonly object[]) {
  const json = JSON.stringify({ resourceMetrics }, function (this: object, name, value: unknown) {
    const raw: unknown = Reflect.get(this, name);
    return Buffer.isBuffer(raw) ? raw.toString("hex") : value;
  });
  return [
    ["otlp", encode("ExportMetricsServiceRequest", { resourceMetrics })],
    ["otlp-json", Buffer.from(json)],
  ] as const;
}

/** Translates a request in both encodings, and asserts that the results are equal. */
function translate(resourceMetrics: readonly object[], promotedAttributes: readonly string[] = []) {
  const [protobuf, json] = encodings(resourceMetrics).map(([format, bytes]) =>
    normalForm(format, bytes, { promotedAttributes }),
  );
  assert.deepEqual(json, protobuf);
  return protobuf ?? assert.fail();
}

const shop = ["service.name", "shop"] as const;
const podA = ["k8s.pod.name", "a"] as const;
const podB = ["k8s.pod.name", "b"] as const;

test("the stream id depends on the resource and scope, but not on the order of their attributes", () => {
  const streamOf = (pairs: Pairs, scope = {}): string | undefined =>
    translate([resource(pairs, [gauge(point)], scope)]).series[0]?.stream;
  const attributes = attributesOf([podA, shop]);
  const streams = [
    streamOf([shop, podA]),
    streamOf([shop, podB]),
    streamOf([shop]),
    streamOf([shop, ["k8s_pod_name", "a"]]),
    streamOf([shop, ["k8s.pod.nam", "ea"]]),
    streamOf([shop], { attributes: attributesOf([podA]) }),
    streamOf([shop], { name: "http" }),
    streamOf([shop], { version: "http" }),
  ];
  assert.equal(new Set(streams).size, streams.length);
  assert.equal(streamOf([podA, shop]), streams[0]);
  assert.equal(streamOf([], { attributes }), streamOf([], { attributes: attributes.toReversed() }));
  // Checkpoints store this digest. If it changed, every counter would look like a new series.
  assert.equal(streams[0], "ZB76+ZgG8wfGJqkN0gEkQA==");
});

test("target_info covers the points of a resource that has a job and other attributes", () => {
  const at = (millis: number): object[] => [gauge({ timeUnixNano: nanos(millis) })];
  const { series } = translate([
    resource([shop, podA], at(400_000)),
    resource([podA, shop], at(1_000)),
    resource([shop, podB], [...at(1), ...at(9e9)]),
    resource([shop, ["service.instance.id", "7"]]),
    resource([podA]),
    resource([shop, ["without", "points"]], [gauge()]),
  ]);
  const [a, b, ...more] = series.filter(({ id }) => id.startsWith("target_info"));
  assert.deepEqual(
    [a?.id, a?.kind, a?.samples, more],
    ['target_info{job="shop",k8s_pod_name="a"}', "gauge", "1@1000 1@151000 1@301000 1@400000", []],
  );
  assert.equal(b?.samples.split(" ").length, 25);
});

test("promoted attributes become labels, unless the point has its own", () => {
  const own = { ...point, attributes: attributesOf([["k8s_pod_name", "own"]]) };
  const given = [resource([shop, podA, ["job", "other"], ["zone", "z"]], [gauge(point, own)])];
  const promotedAttributes = ["k8s.pod.name", "job", "service.name", "absent"];
  assert.deepEqual(
    translate(given, promotedAttributes).series.map(({ id }) => id),
    [
      'a{job="shop",k8s_pod_name="a",service_name="shop"}',
      'a{job="shop",k8s_pod_name="own",service_name="shop"}',
      'target_info{job="shop",k8s_pod_name="a",zone="z"}',
    ],
  );
});

test("a counter keeps its start time, unless that equals the point's timestamp", () => {
  const from = (millis: number) => ({ ...point, startTimeUnixNano: nanos(millis) });
  const sums = { aggregationTemporality: 2, dataPoints: [from(5)] };
  const { series } = translate([
    resource(
      [],
      [
        { name: "a", sum: { ...sums, isMonotonic: true, dataPoints: [from(5), from(9)] } },
        { name: "b", sum: sums },
        { name: "c", histogram: sums },
        { name: "d", summary: { dataPoints: [{ ...from(5), quantileValues: [{}] }] } },
      ],
    ),
  ]);
  assert.deepEqual(
    series.map(({ id, startMillis }) => `${id} ${startMillis}`),
    [
      ...["a_total 5", "a_total 0", "b 0", "c_count 5", 'c_bucket{le="+Inf"} 5'],
      ...["d_sum 5", "d_count 5", 'd{quantile="0"} 0'],
    ],
  );
});

test("each metric's metadata is written once", () => {
  const sums = { aggregationTemporality: 1, dataPoints: [point] };
  const metrics = [
    { name: "a", description: "Größe.", unit: "By/s", sum: { ...sums, isMonotonic: true } },
    { name: "b", unit: "{item}", sum: sums },
    { name: "c", unit: "s", histogram: sums },
    { name: "d", summary: { dataPoints: [point] } },
  ];
  const given = [resource([shop, podA], metrics), resource([shop, podB], metrics)];
  assert.deepEqual(translate(given).metadata, [
    {
      type: 1,
      metricFamilyName: "a_bytes_per_second_total",
      help: "Größe.",
      unit: "bytes_per_second",
    },
    { type: 2, metricFamilyName: "b" },
    { type: 3, metricFamilyName: "c_seconds", unit: "seconds" },
    { type: 5, metricFamilyName: "d" },
    { type: 2, metricFamilyName: "target_info", help: "Target metadata" },
  ]);
});

test("exemplars go to their series, with attributes if all fit", () => {
  const ids = { traceId: Buffer.alloc(16, 0xab), spanId: Buffer.alloc(8, 1) };
  const printed = `span_id=${"01".repeat(8)} trace_id=${"ab".repeat(16)}`;
  const user = (name: string) => ({ filteredAttributes: attributesOf([["user.id", name]]) });
  const exemplars = [
    { asDouble: 7, traceId: Buffer.alloc(16) },
    { asInt: "1", timeUnixNano: nanos(3), ...ids, ...user("é".repeat(58)) },
    { asDouble: 0.5, timeUnixNano: nanos(4), ...ids, ...user("x".repeat(59)) },
  ];
  const buckets = { ...point, bucketCounts: [2, 0, 1], explicitBounds: [1, 2], exemplars };
  const { series } = translate([
    resource(
      [],
      [
        gauge({ ...point, exemplars: exemplars.slice(0, 1) }),
        { name: "b", histogram: { aggregationTemporality: 2, dataPoints: [buckets] } },
      ],
    ),
  ]);
  assert.deepEqual(Object.fromEntries(series.map(({ id, exemplars }) => [id, exemplars])), {
    a: ["7@9"],
    b_count: [],
    'b_bucket{le="1"}': [`${printed} user.id=${"é".repeat(58)} 1@3`, `${printed} 0.5@4`],
    'b_bucket{le="2"}': [],
    'b_bucket{le="+Inf"}': ["7@9"],
  });
});

test("a point with a nameless attribute is skipped, and the other points are accepted", () => {
  const nameless = { ...point, attributes: attributesOf([["", "1"]]) };
  const [[format, bytes]] = encodings([resource([], [gauge(nameless, point)])]);
  const { series, counts } = read(format, bytes);
  assert.deepEqual(series, ["a gauge 1@9"]);
  const example = 'A point of "a" has an attribute without a name';
  assert.deepEqual(counts.skipped, [{ reason: "invalid-labels", count: 1, example }]);
});

test("random attributes become the same sorted labels as in a simple model", async () => {
  const key = fc.oneof(
    fc.constantFrom("le", "__name__", "job", "a.b", "a_b", "A", "_", "ld", "lf", "2"),
    fc.string({ minLength: 1, maxLength: 140, size: "max" }),
  );
  const value = fc.string({ unit: "grapheme", maxLength: 60, size: "max" });
  const pairs = fc.array(fc.tuple(key, value), { maxLength: 40, size: "max" });
  const order = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));
  await fc.assert(
    fc.property(pairs, (drawn) => {
      const own = validLabels(drawn.map(([name, value]) => ({ name, value })));
      const labelsWith = (...more: Pairs): object[] =>
        [...new Map([...own, ["job", "shop"], ...more])]
          .filter(([, text]) => text !== "")
          .sort(([a], [b]) => order(a, b))
          .map(([name, value]) => ({ name, value }));
      const dataPoints = [{ ...point, attributes: attributesOf(drawn) }];
      const metric = { name: "a", histogram: { aggregationTemporality: 2, dataPoints } };
      assert.deepEqual(
        translate([resource([shop], [metric])]).series.map(({ labels }) => labels),
        [labelsWith(["__name__", "a_count"]), labelsWith(["__name__", "a_bucket"], ["le", "+Inf"])],
      );
    }),
  );
});
