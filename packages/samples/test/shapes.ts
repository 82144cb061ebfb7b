/** The worst-case inputs for each reader. Each shape generates an input of about `size` bytes. */
import type { InputFormat } from "../src/sample-sink.ts";

type Part = Uint8Array | string | readonly number[];
type Shapes = Readonly<Record<string, (size: number) => Buffer>>;

const join = (...parts: readonly Part[]): Buffer =>
  Buffer.concat(
    parts.map((part) => (typeof part === "string" ? Buffer.from(part) : Buffer.from(part))),
  );

/** Repeats the parts as many whole times as fit into `size` bytes. */
function fill(size: number, ...parts: readonly Part[]): Buffer {
  const unit = join(...parts);
  return Buffer.alloc(Math.max(1, Math.floor(size / unit.length)) * unit.length, unit);
}

function varint(value: number): readonly number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(value >>> 7)];
}

/** Encodes a length-delimited protobuf field. */
function field(number: number, ...parts: readonly Part[]): Buffer {
  const content = join(...parts);
  return join([(number << 3) | 2, ...varint(content.length)], content);
}

const label = (name: string, value: Part): Buffer => field(1, field(1, name), field(2, value));
const up = label("__name__", "up");
const sample = field(2);
const histogram = (...parts: readonly Part[]): Buffer => field(1, up, field(4, ...parts));

const version1: Shapes = {
  "a long label": (size) => field(1, label("a", fill(size, "\u0001")), sample),
  "empty series": (size) => fill(size, field(1)),
  "tiny series": (size) => fill(size, field(1, up, sample)),
  "empty samples": (size) => field(1, up, fill(size, sample)),
  "empty labels": (size) => field(1, fill(size, field(1)), sample),
  "unsorted labels": (size) => fill(size, field(1, label("b", "1"), label("a", "1"), up, sample)),
  "empty histograms": (size) => field(1, up, fill(size, field(4))),
  "histograms, then invalid series": (size) =>
    join(field(1, up, fill(size / 8, field(4))), fill(size * 0.8, field(1, sample))),
  buckets: (size) => histogram(field(12, fill(size, [2]))),
  spans: (size) => histogram(fill(size, field(11))),
};

const symbols = (last: Part): Buffer => join(field(4), field(4, "__name__"), field(4, last));

const version2: Shapes = {
  "a long symbol in many series": (size) =>
    join(
      symbols(fill(size / 2, "a")),
      fill(Math.min(size / 2, 8e5), field(5, field(1, [1, 2]), sample)),
    ),
  "a long symbol in one series": (size) =>
    join(symbols(fill(size, "a")), field(5, field(1, fill(9_000, [2])), sample)),
  "a long symbol, and another start time for each sample": (size) =>
    join(
      symbols(fill(size / 2, "a")),
      field(5, field(1, [1, 2]), fill(size / 2, field(2, [0x10, 9, 0x18, 1]), sample)),
    ),
  "a long help of many families": (size) => {
    const numbers = Array.from({ length: Math.min(size / 50, 1e5) }, (_, at) => at + 3);
    const series = (at: number): Buffer => field(5, field(1, [1], varint(at)), field(5, [0x18, 2]));
    const families = numbers.map((at) => join(field(4, `m${at}`), series(at)));
    return join(symbols(fill(size / 2, "a")), Buffer.concat(families));
  },
  "empty exemplars": (size) => join(symbols("a"), field(5, field(1, [1, 2]), fill(size, field(4)))),
  "empty symbols": (size) => fill(size, field(4)),
  "empty series": (size) => fill(size, field(5)),
  references: (size) => join(symbols("a"), field(5, field(1, fill(size, [2, 2])), sample)),
  "repeated labels": (size) =>
    join(symbols("a"), fill(size, field(5, field(1, fill(200, [2, 2])), sample))),
};

const metric = (name: Part, type: number, points: Part): Buffer =>
  field(2, field(2, field(1, name), field(type, points, [0x10, 2])));
const attribute = (number: number, key: string, value: Part): Buffer =>
  field(number, field(1, key), field(2, value));
const gaugeWith = (value: Part): Buffer =>
  field(1, metric("a", 5, field(1, attribute(7, "a", value))));

/** Encodes deeply nested OTLP arrays, without copying the inner ones at each level. */
function nestedValue(size: number): Buffer {
  const heads: number[] = [];
  for (let level = 0; heads.length < Math.min(size, 2 ** 20) || level % 2 === 0; level++)
    heads.push(...varint(heads.length).toReversed(), level % 2 === 0 ? 0x2a : 0x0a);
  return join(heads.reverse());
}

const otlp: Shapes = {
  "empty resources": (size) => fill(size, field(1)),
  "resources with a scope": (size) => fill(size, field(1, field(2))),
  "resources with a point": (size) => fill(size, field(1, metric("a", 5, field(1)))),
  "empty metrics": (size) => field(1, field(2, fill(size, field(2)))),
  "empty points": (size) => field(1, metric("a", 5, fill(size, field(1)))),
  "empty attributes": (size) => field(1, metric("a", 5, field(1, fill(size, field(7))))),
  "a long name": (size) => field(1, metric(fill(size, "a."), 5, field(1))),
  "a long name of many points": (size) =>
    field(1, metric(fill(60_000, "a."), 5, fill(Math.min(size, 4e5), field(1)))),
  "a long service of many points": (size) =>
    field(
      1,
      field(1, attribute(1, "service.name", field(1, fill(size / 2, "a")))),
      metric("a", 5, fill(Math.min(size / 2, 4e5), field(1))),
    ),
  "quantiles of a point with many attributes": (size) =>
    field(
      1,
      metric(
        "a",
        11,
        field(1, fill(5_000, attribute(7, "a", field(1, "b"))), fill(size, field(6))),
      ),
    ),
  buckets: (size) => field(1, metric("a", 10, field(1, field(8, field(2, fill(size, [1])))))),
  "a long resource of many scopes": (size) =>
    field(1, field(1, attribute(1, "a", field(1, fill(size / 2, "a")))), fill(size / 2, field(2))),
  "buckets with exemplars": (size) => {
    const bounds = Math.ceil(size / 32) * 8;
    const buckets = [field(6, Buffer.alloc(bounds + 8)), field(7, Buffer.alloc(bounds))];
    return field(1, metric("a", 9, field(1, ...buckets, fill(size / 2, field(8)))));
  },
  "control characters in an array": (size) =>
    gaugeWith(field(5, field(1, field(1, fill(size, "\u0001"))))),
  nesting: (size) => gaugeWith(nestedValue(size)),
};

const json: Shapes = {
  "nested arrays": (size) => join(fill(size / 2, "["), fill(size / 2, "]")),
  "nested objects": (size) => join(fill(size * 0.8, '{"a":'), "1", fill(size * 0.16, "}")),
  "a long text": (size) => join('"', fill(size, "a"), '"'),
  "a long number": (size) => fill(size, "1"),
  "empty objects": (size) => join("[", fill(size, "{},"), "{}]"),
  members: (size) =>
    join(
      "{",
      Array.from({ length: Math.min(size / 12, 1e6) }, (_, at) => `"k${at}":1`).join(),
      "}",
    ),
};

const jsonPoints = (...points: readonly Part[]): Buffer =>
  join(
    '{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"a","gauge":{"dataPoints":[',
    ...points,
    "]}}]}]}]}",
  );

const otlpJson: Shapes = {
  ...json,
  "empty points": (size) => jsonPoints(fill(size, "{},"), "{}"),
  "a long time": (size) => jsonPoints('{"timeUnixNano":"', fill(size, "9"), '"}'),
  "a long value": (size) => jsonPoints('{"asDouble":"', fill(size, "9"), 'x"}'),
  "nested attributes": (size) =>
    jsonPoints(
      '{"attributes":[{"value":',
      fill(size * 0.8, '{"arrayValue":{"values":['),
      fill(size * 0.096, "]}}"),
      "}]}",
    ),
};

const m3Sample = '{"tags":{"__name__":"a"},"timestamp":1,"value":1}';

const m3: Shapes = {
  ...json,
  samples: (size) => join("[", fill(size, m3Sample, ","), m3Sample, "]"),
  "a long time": (size) => join('{"timestamp":"', fill(size, "9"), 'x"}'),
};

const statsd: Shapes = {
  "a long number": (size) => join("a:", fill(size, "1"), "x|c"),
  "a long rate": (size) => join("a:1|c|@", fill(size, "1"), "x"),
  "a long name": (size) => join(fill(size, "."), ":1|c"),
  "sampled values": (size) => join("a", fill(size, ":1"), "|ms|@0.001"),
  "sampled lines": (size) => fill(size, "a:1|ms|@0.001\n"),
  "empty lines": (size) => fill(size, "\r\n"),
  tags: (size) => join("a:1|c|#", fill(size, "a,")),
  options: (size) => join("a:1|c", fill(size, "|")),
  "metrics of a long name": (size) => join(fill(size / 2, "a"), fill(size / 2, ":1|c:1|g")),
  brackets: (size) => join(fill(size, "["), ":1|c"),
  "wrong values": (size) => join("a", fill(size, ":x"), "|c"),
};

/** The worst-case shapes for each input format. */
export const shapes: Readonly<Record<InputFormat, Shapes>> = {
  "prometheus-1": version1,
  "prometheus-2": version2,
  otlp,
  "otlp-json": otlpJson,
  m3,
  statsd,
};
