import assert from "node:assert/strict";
import { describe, test } from "node:test";
import * as fc from "fast-check";
import { damage, fuzz, fuzzDamage } from "../../../../test/support/fuzz.ts";
import { parseStatsdMappings } from "../../src/statsd/mapping-file.ts";
import { StatsdMappingError } from "../../src/statsd/setting.ts";
import { batchOf, entriesOf } from "./entries.ts";

/** Checks each case twice, because the second run reads the mapped names from the cache. */
function check(file: string, cases: readonly (readonly [string, ...string[]])[]): void {
  const { mappings } = parseStatsdMappings(file);
  for (const [lines, ...entries] of [...cases, ...cases])
    assert.deepEqual(entriesOf(batchOf(lines, mappings)), entries, lines);
}

const saved = `\
# Comments, anchors, and the keys of earlier versions.
defaults:
  timer_type: histogram
  buckets: [.5, 1_000]
mappings:
- &first
  match: a.*
  name: first
  honor_labels: yes
  help: ~
  labels: { version: 1.10, code: 200, of: $1 }
- <<: *first
  match: b.*
  match_metric_type: timer
  name: second
  labels:
`;

describe("mappings of statsd_exporter", () => {
  test("a line that matches no mapping still gets statsd_exporter's names, labels and units", () => {
    check("", [
      ["2a--b.é:1|c", "_2a_b__ delta 1"],
      ["a:1|c|#2x:1,_y:2,cached,#z:3,z:4", 'a{_2x="1",_y="2",z="4"} delta 1'],
      ["a:1|c|c:abc", 'a{container_id="abc"} delta 1'],
      ["Users#show:1|c", "Users delta 1"],
      ["a:250|ms\na:250|h\na:250|d", "a timer 0.25 250 250"],
    ]);
  });

  test("globs are tried before regular expressions, and the first match wins", () => {
    const mappings = String.raw`
mappings:
  - { match: 'a\.(?P<rest>.+)', match_type: regex, name: regex, labels: { all: $0, is: $$$rest } }
  - { match: '\.(x)?y', match_type: regex, name: "later_$1" }
  - { match: a.*.c, match_metric_type: gauge, name: gauge }
  - { match: "*.b.*", name: "$2", labels: { first: "${"$"}{1}_x" } }
  - { match: a.b.c, name: exact }
  - { match: a.b, name: short }`;
    check(mappings, [
      ["a.b.c:1|c:2|g", 'c{first="a_x"} delta 1', "gauge gauge 2"],
      ["é.b.5-x:1|c", '_5_x{first="é_x"} delta 1'],
      ["a[k=v].b:1|c", 'short{k="v"} delta 1'],
      ["a.y:1|c", 'regex{all="a.y",is="$y"} delta 1'],
      ["b.y:1|c", "later_ delta 1"],
      ["z.b.:1|c"],
    ]);
    check(`defaults: { glob_disable_ordering: true }${mappings}`, [
      ["a.b.c:1|c", "exact delta 1"],
      ["a.b.d:1|c", 'd{first="a_x"} delta 1'],
    ]);
  });

  test("a mapping can add labels, scale values and drop a metric", () => {
    const file = `
mappings:
  - { match: a.*, name: a, labels: { env: $1 }, scale: 1e3 }
  - { match: b.*, name: b, labels: { env: $1 }, honor_labels: true }
  - { match: ., match_type: regex, action: drop }`;
    check(file, [
      ["a.x:2|c|@0.5|#env:y,k:v", 'a{env="x",k="v"} delta 4000'],
      ["a.:+2|g|#env:y", "a gauge change 2000"],
      ["b.x:1|g\nb.y:+2|g|#env:x", 'b{env="x"} gauge 1 3'],
      ["c:1|c"],
    ]);
  });

  test("a histogram is summed up for each input, with all its buckets", () => {
    const file = `
mappings:
  - match: a
    name: t
    observer_type: histogram
    histogram_options: { buckets: [0.00001, 0.25, 2500000, .inf] }`;
    const labels = "|#Z:1,k:2,m:3";
    const buckets = Object.entries({ "1e-05": 0, "0.25": 2.5, "2.5e+06": 3.5, "+Inf": 4.5 });
    check(file, [
      [
        `a:250|ms|@0.4${labels}\na:1:3e6|d${labels}`,
        ...buckets.map(([le, count]) => `t_bucket{Z="1",k="2",le="${le}",m="3"} delta ${count}`),
        't_sum{Z="1",k="2",m="3"} delta 3000001.625',
        't_count{Z="1",k="2",m="3"} delta 4.5',
      ],
      ["a:1|c", "t delta 1"],
      ["a:1|ms|#le:5"],
    ]);
  });

  test("help texts become metadata, once for each metric", () => {
    const { mappings } = parseStatsdMappings("mappings: [{ match: a.*, name: b, help: Größe }]");
    const { bytes, metadata } = batchOf("a.x:1|c\na.y:1|c\nc:1|c", mappings);
    assert.deepEqual(
      metadata.map(({ name, type, end }) => [name, type, String(bytes.subarray(end - 7, end))]),
      [["b", 1, "Größe"]],
    );
  });
});

describe("parseStatsdMappings", () => {
  test("reads a file as people save it", () => {
    check(saved, [
      ["a.x:1|c|#of:y", 'first{code="200",of="y",version="1.10"} delta 1'],
      ["b.x:1|c", "b_x delta 1"],
      [
        "b.x:1|h",
        'second_bucket{le="0.5"} delta 0',
        'second_bucket{le="1000"} delta 1',
        'second_bucket{le="+Inf"} delta 1',
        "second_sum delta 1",
        "second_count delta 1",
      ],
    ]);
    assert.deepEqual(parseStatsdMappings(saved).warnings, []);
  });

  test("warns of settings that have no effect", () => {
    const { warnings } = parseStatsdMappings(`
defaults: { ttl: 1m, histogram_options: { native_histogram_max_buckets: 160 } }
mappings:
  - { match: a.*, name: a$1_total, ttl: 0, summary_options: { max_age: 30s } }
  - { match: b, name: b, quantiles: [{ quantile: 0.7, error: 0.1 }], buckets: [1] }`);
    assert.deepEqual(warnings, [
      "ttl has no effect: a series goes stale 5 minutes after its last sample (defaults.ttl and 1 more)",
      "native_histogram_max_buckets has no effect: only classic buckets are made (defaults.histogram_options.native_histogram_max_buckets)",
      "max_age has no effect: rules choose the quantiles and windows of timers (mappings[0].summary_options.max_age)",
      'name has "$1_total", which is no group and is left out; write ${1}_a for $1_a (mappings[0].name)',
      "quantiles has no effect: rules choose the quantiles and windows of timers (mappings[1].quantiles)",
      'buckets has no effect without "observer_type: histogram" (mappings[1].buckets)',
    ]);
  });

  test("says where a file is wrong", () => {
    for (const [mapping, problem] of [
      ["match: a, name: [", /^it is not YAML: .* at line 1, column \d+$/],
      ["match: a, name: a, lables: {}", /^mappings\[0\]\.lables is not a valid key, expected one/],
      ["name: a", /\.match is missing, expected words or \* between dots/],
      ["match: a*, name: a", /\.match is "a\*", expected .* "match_type: regex"$/],
      ["match: (?=a), match_type: regex, name: a", /expected a regular expression of RE2 \(/],
      ["match: a", /\.name is missing, expected the name of a metric/],
      ["match: a, name: a.b", /\.name is "a.b", expected the name of a metric/],
      ["match: a, name: a, labels: { __name__: b }", /expected the name of a label/],
      ["match: a, name: a, labels: [b]", /\.labels is a list, expected keys with values$/],
      ["match: a, name: a, action: keep", /\.action is "keep", expected one of map, drop$/],
      ["match: a, name: a, scale: x", /\.scale is "x", expected a number$/],
      ["match: a, name: a, honor_labels: 1", /expected true or false$/],
      ["match: a, name: a, buckets: [2, 1]", /\.buckets\[1\] is "1", expected a bound above/],
    ] as const) {
      const parse = (): unknown => parseStatsdMappings(`mappings: [{ ${mapping} }]`);
      assert.throws(parse, { code: "statsd-mapping", message: problem });
    }
  });
});

fuzz(
  "a damaged mapping file is used or rejected",
  { inputs: fc.array(fuzzDamage, { minLength: 1, maxLength: 3 }), runs: 300 },
  (damages) => {
    const text = Buffer.from(damages.reduce(damage, Buffer.from(saved))).toString();
    try {
      batchOf("a.x:1|c\nb.x:1|ms", parseStatsdMappings(text).mappings);
    } catch (error) {
      assert.ok(error instanceof StatsdMappingError, String(error));
    }
  },
);
