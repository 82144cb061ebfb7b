import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { prometheusMetric, type Tag } from "@quorate/rules";
import { fc } from "../../../test/support/property.ts";
import { BatchSelection } from "../src/batch-selection.ts";
import { Scratch } from "../src/scratch.ts";
import { type SeriesBatch, seriesLayout } from "../src/series-batch.ts";
import { InputError } from "../src/input-error.ts";
import { readBatch } from "../src/read-batch.ts";
import { readInput } from "../src/read-input.ts";
import { isStaleMarker, staleMarker } from "../src/stale-marker.ts";
import { decodeLabels, encodeLabels } from "../src/labels.ts";
import { encode } from "./messages.ts";
import { normalForm } from "./normal-form.ts";
import { read, receivedMillis } from "./read.ts";

interface Series {
  readonly labels: readonly Tag[];
  readonly samples: readonly { readonly value: number; readonly timestamp: number }[];
  readonly exemplars?: readonly { readonly labels?: readonly Tag[] }[];
  readonly metadata?: { readonly type?: number; readonly help?: string; readonly unit?: string };
  readonly [field: string]: unknown;
}

const versions = ["prometheus-1", "prometheus-2"] as const;

/** Encodes series as a remote write request of the given version. */
function request(format: (typeof versions)[number], series: readonly Series[]): Uint8Array {
  if (format === "prometheus-1") return encode("WriteRequest", { timeseries: series });
  const symbols = [""];
  const refer = (text: string): number => {
    if (!symbols.includes(text)) symbols.push(text);
    return symbols.indexOf(text);
  };
  const refsOf = (labels: readonly Tag[] = []): number[] =>
    labels.flatMap(({ name, value }) => [refer(name), refer(value)]);
  const timeseries = series.map(({ labels, exemplars = [], metadata = {}, ...rest }) => ({
    ...rest,
    labelsRefs: refsOf(labels),
    exemplars: exemplars.map((each) => ({ ...each, labelsRefs: refsOf(each.labels) })),
    metadata: {
      type: metadata.type,
      helpRef: refer(metadata.help ?? ""),
      unitRef: refer(metadata.unit ?? ""),
    },
  }));
  return encode("Request", { symbols, timeseries });
}

const labels = (text: string): Tag[] =>
  text.split(",").map((pair) => {
    const [name = "", value = ""] = pair.split("=");
    return { name, value };
  });
const samples = [{ value: 1.5, timestamp: 1_767_225_600_000 }];
const sample = "1.5@1767225600000";
const long = "x".repeat(200);
const huge = "y".repeat(20_000);

describe("readInput of remote write", () => {
  const taken: readonly (readonly [labels: string, series: string])[] = [
    ["__name__=up,job=a", 'up{job="a"} unknown'],
    // The labels are not sorted.
    ["job=a,__name__=up", 'up{job="a"} unknown'],
    ["__name__=up,empty=,job=a", 'up{job="a"} unknown'],
    // Upper case sorts before "_", and a name sorts after its own prefix.
    ["A=1,__name__=up,a=1,ab=2", 'up{A="1",a="1",ab="2"} unknown'],
    ["__name__=up,ab=2,a=1", 'up{a="1",ab="2"} unknown'],
    // These labels are so long that their lengths take two and three bytes.
    [`__name__=up,id=${long}`, `up{id="${long}"} unknown`],
    [`__name__=up,id=${huge}`, `up{id="${huge}"} unknown`],
    [`__name__=up,id=é${long}`, `up{id="é${long}"} unknown`],
    // In UTF-16, the second name would come first.
    ["__name__=größe,\uff5e=1,😀=2", '{"größe","\uff5e"="1","😀"="2"} unknown'],
    ["__name__=größe,😀=2,\uff5e=1", '{"größe","\uff5e"="1","😀"="2"} unknown'],
    ["__name__=a_total", "a_total counter"],
    ["__name__=a_count", "a_count counter"],
    ["__name__=a_sum", "a_sum counter"],
    ["__name__=a_bucket,le=1", 'a_bucket{le="1"} counter'],
    ["__name__=subtotal", "subtotal unknown"],
  ];
  for (const format of versions) {
    test(`reads series of ${format}, whatever the order of their labels`, () => {
      for (const [given, expected] of taken) {
        const { series } = read(format, request(format, [{ labels: labels(given), samples }]));
        assert.deepEqual(series, [`${expected} ${sample}`]);
      }
    });

    test(`skips series of ${format} with invalid labels, and accepts the others`, () => {
      const cases = [
        ["job=a", /^Series \{job="a"\} has no name, expected a label "__name__"$/],
        ["__name__=,job=a", /has no name/],
        ["__name__=up,a=1,a=2", /^Series \{__name__="up",a="1",a="2"\} has label "a" twice$/],
        ["=1,__name__=up", /has a label without a name$/],
      ] as const;
      for (const [given, problem] of cases) {
        const good = { labels: labels("__name__=up"), samples };
        const bad = { labels: labels(given), samples: [...samples, ...samples] };
        const { series, counts } = read(format, request(format, [good, bad, good]));
        assert.deepEqual(series, [`up unknown ${sample}`, `up unknown ${sample}`]);
        assert.equal(counts.samples, 2);
        const [skipped] = counts.skipped;
        assert.deepEqual([skipped?.reason, skipped?.count], ["invalid-labels", 2]);
        assert.match(skipped?.example ?? "", problem);
      }
    });

    test(`skips series of ${format} that are not UTF-8`, () => {
      const long = "x".repeat(190);
      for (const rest of ["job=a?b", `a=?,id=${long}`, `id=?${long}`, `id=${long},job=ä?`]) {
        const bytes = request(format, [{ labels: labels(`__name__=up,${rest}`), samples }]);
        assert.equal(read(format, bytes).series.length, 1);
        bytes[bytes.indexOf(0x3f)] = 0xff;
        const { series, counts } = read(format, bytes);
        assert.deepEqual(series, []);
        assert.equal(counts.skipped[0]?.example, 'Series "up" has labels that are not UTF-8');
      }
    });

    test(`counts exemplars of ${format}`, () => {
      const series = [{ labels: labels("__name__=up"), samples: [], exemplars: [{}, {}] }];
      assert.equal(read(format, request(format, series)).counts.exemplars, 2);
    });

    test(`reads native histograms of ${format}, with integer and float counts`, () => {
      const spans = [
        { offset: -2, length: 2 },
        { offset: 1, length: 1 },
      ];
      const whole = {
        ...{ countInt: 20, sum: 9.5, schema: -1, zeroThreshold: 0.25, zeroCountInt: 1 },
        ...{ negativeSpans: [{ offset: 4, length: 1 }], negativeDeltas: [3] },
        ...{ positiveSpans: spans, positiveDeltas: [5, -1, 3], timestamp: 7 },
      };
      const fractions = {
        ...{ countFloat: 1.5, zeroCountFloat: 0.5, resetHint: 3, timestamp: 8 },
        ...{ positiveSpans: spans, positiveCounts: [0.25, 0, 0.75] },
      };
      const histograms = [whole, { ...whole, resetHint: 1 }, fractions, { sum: 0, timestamp: 9 }];
      // The marker is added separately, because a plain array of numbers would not preserve it.
      const all = [...histograms, { sum: staleMarker, timestamp: 10 }];
      const { series, counts } = read(
        format,
        request(format, [{ labels: labels("__name__=a"), samples: [], histograms: all }]),
      );
      const rest = "20 sum 9.5 schema -1 zero 1<=0.25 -[4]3 +[-2]5 +[-1]4 +[1]7@7";
      assert.deepEqual(series, [
        `a unknown counter ${rest} counter reset ${rest} ` +
          "gauge 1.5 sum 0 schema 0 zero 0.5<=0 +[-2]0.25 +[1]0.75@8 " +
          "counter 0 sum 0 schema 0 zero 0<=0 @9 NaN@10",
      ]);
      assert.deepEqual([counts.samples, counts.histograms], [1, 4]);
    });

    test(`skips native histograms of ${format} that cannot be aggregated`, () => {
      const cases = [
        [{ schema: -53, customValues: [2, 1] }, /custom buckets has bounds that are out of order/],
        [
          { schema: -53, positiveSpans: [{ length: 2 }], positiveDeltas: [1, 0] },
          /a bucket with index 1, expected 0 to 0$/,
        ],
        [{ schema: -5 }, /has schema -5, expected one with/],
        [{ positiveSpans: [{ length: 2 }], positiveDeltas: [1] }, /do not match its spans/],
        [{ positiveSpans: [{ length: 1 }], positiveDeltas: [1, 1] }, /do not match its spans/],
        [{ negativeSpans: [{ length: 2 }], negativeDeltas: [1, -2] }, /a count of 0 or more/],
        [{ countFloat: -1 }, /has -1 values, 0 of them up to 0, expected 0 or more$/],
      ] as const;
      for (const [histogram, problem] of cases) {
        const good = { labels: labels("__name__=b"), samples, histograms: [{ timestamp: 5 }] };
        const bad = { labels: labels("__name__=a"), samples: [], histograms: [histogram] };
        const nameless = { labels: labels("job=a"), samples: [], histograms: [{}] };
        const { series, counts } = read(format, request(format, [nameless, bad, good]));
        const empty = "counter 0 sum 0 schema 0 zero 0<=0 @5";
        assert.deepEqual(series, [`b unknown ${sample} ${empty}`]);
        const [invalid, skipped] = counts.skipped;
        assert.deepEqual([invalid?.reason, invalid?.count], ["invalid-labels", 1]);
        assert.deepEqual([skipped?.reason, skipped?.count], ["native-histogram", 1]);
        assert.match(skipped?.example ?? "", problem);
      }
    });

    test(`leaves native histograms of ${format} out of a batch if Prometheus rejects them`, () => {
      const three = { positiveSpans: [{ length: 1 }], positiveDeltas: [2], zeroCountInt: 1 };
      const invalid = [
        { ...three, countInt: 4 },
        { ...three, countInt: 2, sum: NaN },
        { ...three, countInt: 3, customValues: [1] },
        { ...three, countInt: 3, schema: -53 },
        { schema: -53, negativeSpans: [{ length: 0 }] },
        { schema: -53, positiveSpans: [{ length: 2 }], positiveDeltas: [0, 0] },
        { schema: -53, customValues: [Infinity] },
        { positiveSpans: [{ length: 1 }, { offset: -1, length: 1 }], positiveDeltas: [0, 0] },
        { countFloat: 1, positiveSpans: [{ length: 1 }], positiveCounts: [-1] },
        ...[{ countFloat: -1 }, { schema: -5 }, { schema: 53 }],
      ];
      const valid = [
        { ...three, countInt: 4, sum: NaN },
        ...[{ countFloat: 4 }, { countFloat: NaN }, { schema: 52 }],
      ];
      const bytes = request(format, [
        { labels: labels("__name__=a"), samples: [], histograms: invalid },
        { labels: labels("__name__=b"), samples, histograms: [...invalid, ...valid] },
      ]);
      const input = { format, source: "", receivedMillis: 0, bytes };
      const { seriesCount, sampleCount, skipped } = readBatch(input);
      assert.deepEqual([seriesCount, sampleCount], [1, 1 + valid.length]);
      const example = "A native histogram has a count of 4, expected the 3 in its buckets";
      assert.deepEqual(skipped, [
        { reason: "native-histogram", count: 2 * invalid.length, example },
      ]);
      assert.deepEqual(readBatch(input, { isConfirmed: true }).skipped, []);
    });

    test(`preserves staleness markers of ${format}, and distinguishes them from other NaNs`, () => {
      // The values are wrapped, because a plain array of numbers would not preserve the staleness
      // marker.
      const values = [
        { value: staleMarker, timestamp: 1 },
        { value: NaN, timestamp: 2 },
        { value: 7, timestamp: 3 },
      ];
      const bytes = request(format, [{ labels: labels("__name__=up"), samples: values }]);
      const found: boolean[] = [];
      const input = { format, source: "", receivedMillis: 0, bytes };
      // Repeat until V8 optimises the reader, since optimised code must preserve the NaN's bits
      // too.
      for (let round = 0; round < 10_000; round++) {
        found.length = 0;
        readInput(input, {
          series: () => {},
          sample: (_, value) => found.push(isStaleMarker(value)),
          histogram: () => {},
        });
        assert.deepEqual(found, [true, false, false]);
      }
    });

    test(`accepts no sample from a malformed request of ${format}`, () => {
      const given = ["__name__=up,job=a", "job=b,__name__=up", "__name__=größe"];
      const bytes = request(
        format,
        given.map((text) => ({ labels: labels(text), samples, histograms: [{ sum: 1 }] })),
      );
      const check = (damaged: Uint8Array): boolean => {
        const series: string[] = [];
        try {
          read(format, damaged, series);
          return true;
        } catch (error) {
          assert.ok(error instanceof InputError, String(error));
          assert.deepEqual(series, []);
          return false;
        }
      };
      let sound = 0;
      for (let end = 0; end < bytes.length; end++) if (check(bytes.subarray(0, end))) sound++;
      // A truncated request is valid only if it is cut exactly at the end of a top-level field.
      assert.ok(sound <= 12, `${sound} of ${bytes.length} truncated requests were accepted`);
      for (let at = 0; at < bytes.length; at++)
        for (const value of [0, 1, 0x7f, 0x80, 0xff]) check(bytes.with(at, value));
    });
  }

  test("reads the staleness markers that Prometheus 2.42 sends when a target disappears", () => {
    const bytes = readFileSync(new URL("testdata/remote-write.bin", import.meta.url));
    const found: string[] = [];
    const input = { format: "prometheus-1", source: "", receivedMillis, bytes } as const;
    readInput(input, {
      series: (key) => found.push(prometheusMetric(decodeLabels(key)).id),
      sample: (_, value) => found.push(isStaleMarker(value) ? "stale" : String(value)),
      histogram: () => {},
    });
    const up = 'up{instance="a",job="app"}';
    assert.deepEqual(found, [
      'app_requests_total{code="200",instance="a",job="app",path="/größe"}',
      "stale",
      'app_temperature{instance="a",job="app"}',
      "stale",
      'app_ratio{instance="a",job="app"}',
      "stale",
      up,
      "0",
      up,
      "0",
    ]);
  });

  test("gives the same series keys as encodeLabels, in both versions", async () => {
    const text = fc.oneof(
      fc.string({ maxLength: 12 }),
      fc.string({ unit: "binary", maxLength: 300 }),
    );
    const tag = fc.record({ name: text, value: text });
    const series = fc.record({
      labels: fc.uniqueArray(tag, { selector: ({ name }) => name, maxLength: 8 }),
      samples: fc.array(fc.record({ value: fc.double(), timestamp: fc.maxSafeInteger() })),
    });
    await fc.assert(
      fc.property(fc.array(series, { maxLength: 5 }), (drawn) => {
        const all = drawn.map((one) => ({
          ...one,
          labels: [
            { name: "__name__", value: "metric" },
            ...one.labels.filter(({ name }) => name !== "__name__" && name !== ""),
          ],
        }));
        const expected = all
          .filter((one) => one.samples.length > 0)
          .map((one) => {
            const sorted = one.labels.toSorted((a, b) =>
              Buffer.compare(Buffer.from(a.name), Buffer.from(b.name)),
            );
            return [
              encodeLabels(sorted),
              ...one.samples.flatMap((each) => [each.timestamp, each.value]),
            ];
          });
        for (const format of versions) {
          const found: (string | number)[][] = [];
          const input = { format, source: "", receivedMillis: 0, bytes: request(format, all) };
          readInput(input, {
            series: (key) => found.push([key]),
            sample: (timestampMillis, value) => found.at(-1)?.push(timestampMillis, value),
            histogram: () => {},
          });
          assert.deepEqual(found, expected);
        }
      }),
    );
  });

  test("resolves symbol references of version 2.0 with varints of any length", () => {
    const symbols = ["", "__name__", ...Array.from({ length: 20_000 }, (_, at) => `s${at + 2}`)];
    const timeseries = [{ labelsRefs: [1, 127, 128, 16_383, 16_384, 2], samples }];
    assert.deepEqual(read("prometheus-2", encode("Request", { symbols, timeseries })).series, [
      `s127{s128="s16383",s16384="s2"} unknown ${sample}`,
    ]);
  });

  test("derives the kind of a series from the metadata of version 2.0", () => {
    const cases = [
      [0, "a_total", "unknown"],
      [1, "a", "counter"],
      [2, "a_total", "gauge"],
      [3, "a_bucket", "counter"],
      [3, "a_created", "gauge"],
      [4, "a_bucket", "gauge"],
      [5, "a_sum", "counter"],
      [5, "a", "gauge"],
      [5, "a_count,quantile=0.5", "gauge"],
      [6, "a_info", "gauge"],
      [99, "a", "unknown"],
    ] as const;
    for (const [type, name, kind] of cases) {
      const series = [{ labels: labels(`__name__=${name}`), samples, metadata: { type } }];
      const [found] = normalForm("prometheus-2", request("prometheus-2", series)).series;
      assert.equal(found?.kind ?? "unknown", kind, `${name} of type ${type}`);
    }
  });

  test("keeps the metadata of version 2.0, once for each family", () => {
    const timed = { type: 3, help: "How long.", unit: "seconds" };
    const series = [
      { labels: labels("__name__=a_bucket,le=1"), samples, metadata: timed },
      { labels: labels("__name__=a_sum"), samples, metadata: timed },
      { labels: labels("__name__=b_count"), samples: [], histograms: [{}], metadata: timed },
      { labels: labels("__name__=c_total"), samples: [], metadata: { type: 1 } },
      { labels: labels("__name__=d"), samples, metadata: { help: "Größe." } },
      { labels: labels("__name__=e"), samples },
    ];
    assert.deepEqual(normalForm("prometheus-2", request("prometheus-2", series)).metadata, [
      { metricFamilyName: "a", ...timed },
      { metricFamilyName: "b_count", ...timed },
      { metricFamilyName: "c_total", type: 1 },
      { metricFamilyName: "d", help: "Größe." },
    ]);
  });

  test("keeps the start times of version 2.0, given per series or per sample", () => {
    const at = (timestamp: number, startTimestamp = 0) => ({ value: 1, timestamp, startTimestamp });
    const series = [
      { labels: labels("__name__=a"), samples: [at(10), at(20)], createdTimestamp: 5 },
      { labels: labels("__name__=b"), samples: [at(10, 5), at(20, 5), at(30, 25), at(40, 40)] },
      { labels: labels("__name__=c"), samples: [], histograms: [at(10, 7)] },
    ];
    const found = normalForm("prometheus-2", request("prometheus-2", series)).series;
    assert.deepEqual(
      found.map(({ id, samples, startMillis }) => [id, samples, startMillis]),
      [
        ["a", "1@10 1@20", 5],
        ["b", "1@10 1@20", 5],
        ["b", "1@30", 25],
        ["b", "1@40", 0],
        ["c", "", 7],
      ],
    );
  });

  test("translates exemplars and histograms of version 2.0 to the encoding of version 1.0", () => {
    const exemplars = [{ labels: labels(`trace_id=${long}`), value: 0.25, timestamp: 7 }];
    const histograms = [
      {
        schema: -53,
        countInt: 3,
        customValues: [1, 2],
        positiveSpans: [{ length: 1 }],
        positiveDeltas: [3],
      },
      { schema: 12, countInt: 0, resetHint: 2, timestamp: 9 },
    ];
    const series = [
      { labels: labels("__name__=a"), samples, exemplars },
      { labels: labels("__name__=b"), samples: [], histograms },
    ];
    const [first, second] = versions.map((format) => normalForm(format, request(format, series)));
    assert.deepEqual(second, first);
    assert.deepEqual(second?.series[0]?.exemplars, [`trace_id=${long} 0.25@7`]);
    assert.equal(second.series[1]?.histograms.length, 2);
  });

  test("says what is wrong with a request", () => {
    const series = [{ labels: labels("__name__=up"), samples }];
    const symbols = ["", "__name__", "up"];
    const cases = [
      [
        "prometheus-1",
        Buffer.from("hello"),
        /^Cannot read remote write 1\.0: .* of 5 bytes, expected/,
      ],
      ["prometheus-1", request("prometheus-2", series), /1\.0: it is a request of version 2\.0/],
      ["prometheus-2", request("prometheus-1", series), /2\.0: it is a request of version 1\.0/],
      [
        "prometheus-2",
        encode("Request", { symbols, timeseries: [{ labelsRefs: [1, 3] }] }),
        /a label refers to symbol 3 of 3 at byte/,
      ],
      [
        "prometheus-2",
        encode("Request", { symbols, timeseries: [{ labelsRefs: [1] }] }),
        /a label has no value, expected two labels_refs for each/,
      ],
    ] as const;
    for (const [format, bytes, message] of cases)
      assert.throws(() => read(format, bytes), { name: "InputError", message });
  });
});

const readInto = (scratch: Scratch, bytes: Uint8Array) =>
  readBatch({ format: "prometheus-1", source: "", receivedMillis, bytes }, { scratch });

test("a selection of whole series has the index that its bytes give, also in the memory of its source", async () => {
  const drawn = fc.record({ isKept: fc.boolean(), count: fc.nat(3), exemplars: fc.nat(1) });
  const indexOf = ({ layout, seriesCount, numbers, sampleCount, exemplarCount }: SeriesBatch) => [
    layout.slice(0, seriesCount * seriesLayout.stride),
    numbers.slice(0, 2 * sampleCount),
    exemplarCount,
  ];
  await fc.assert(
    fc.property(fc.array(drawn), (all) => {
      const series = all.map(({ count, exemplars }, at) => ({
        labels: [{ name: "__name__", value: "up".repeat(1 + 20 * at) }],
        samples: Array.from({ length: count }, (_, value) => ({
          value,
          timestamp: receivedMillis + at,
        })),
        exemplars: Array(exemplars).fill({}),
      }));
      const scratch = new Scratch();
      const selection = new BatchSelection(
        readInto(scratch, request("prometheus-1", series)),
        false,
      );
      for (const [at, { isKept }] of all.entries()) if (isKept) selection.keepWhole(at, at + 1);
      const part = selection.finish(scratch);
      if (part) assert.deepEqual(indexOf(part), indexOf(readInto(new Scratch(), part.bytes)));
    }),
  );
});

test("labels in any order and empty ones give the key of the sorted ones, in a request as large as vmagent's", async () => {
  const names = ["A", "a", "a_", "ab", "job", "ä", "n".repeat(130)];
  const values = ["", "x", "v".repeat(200)];
  const keysOf = (bytes: Uint8Array) => {
    const batch = readInto(new Scratch(), bytes);
    return Buffer.from(batch.bytes).toString("latin1");
  };
  const name = { name: "__name__", value: "up" };
  const bytesOf = (all: Tag[][]) =>
    request(
      "prometheus-1",
      all.map((labels) => ({ labels, samples: [{ value: 1, timestamp: 1 }] })),
    );
  const tidy = (labels: Tag[]) =>
    labels.filter(({ value }) => value !== "").sort((a, b) => (a.name < b.name ? -1 : 1));
  await fc.assert(
    fc.property(fc.array(fc.shuffledSubarray(names), { maxLength: 3 }), (drawn) => {
      const all = drawn.map((each) => [
        name,
        ...each.map((text, at) => ({ name: text, value: values[at % 3] ?? "" })),
      ]);
      assert.equal(keysOf(bytesOf(all)), keysOf(bytesOf(all.map(tidy))));
    }),
  );
  const many = [
    name,
    ...Array.from({ length: 20 }, (_, at) => ({ name: `l${20 - at}`, value: "x" })),
  ];
  const bytes = Buffer.concat(Array(10_000).fill(bytesOf([many])));
  assert.equal(readInto(new Scratch(), bytes).seriesCount, 10_000);
});
