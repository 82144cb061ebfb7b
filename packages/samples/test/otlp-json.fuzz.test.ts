import assert from "node:assert/strict";
import { damage, fuzz, fuzzDamage } from "../../../test/support/fuzz.ts";
import { fc } from "../../../test/support/property.ts";
import { readBatch } from "../src/read-batch.ts";
import type { InputFormat } from "../src/sample-sink.ts";
import { encode } from "./messages.ts";

/** A number that JSON may write with or without quotes. */
class Numeral {
  readonly digits: string;

  constructor(digits: string) {
    this.digits = digits;
  }
}

const list = <T>(item: fc.Arbitrary<T>, maxLength = 3) => fc.array(item, { maxLength });
const whole = (min: bigint, max: bigint) =>
  fc
    .oneof(fc.bigInt({ min, max }), fc.bigInt({ min: 0n, max: 99_999n }))
    .map((value) => new Numeral(String(value)));
const unsigned = whole(0n, 2n ** 64n - 1n);
const signed = whole(-(2n ** 63n), 2n ** 63n - 1n);
const double = fc.oneof(
  fc.double().filter((value) => !Object.is(value, -0)),
  fc.tuple(fc.maxSafeInteger(), fc.nat(20)).map(([digits, places]) => digits / 10 ** places),
);
const text = fc.oneof(
  fc.constantFrom("GET", "PUT", "/a/orders", "/b/orders", 'a"}}', "\\", "\n", "é"),
  fc.string({ unit: "grapheme", maxLength: 5 }),
);
const plainValue = fc.oneof(
  fc.record({ stringValue: text }),
  fc.record({ intValue: signed }),
  fc.record({ doubleValue: double }),
  fc.record({ boolValue: fc.boolean() }),
);
const value = fc.oneof(
  plainValue,
  fc.record({ arrayValue: fc.record({ values: list(plainValue) }) }),
  fc.record({
    kvlistValue: fc.record({ values: list(fc.record({ key: text, value: plainValue })) }),
  }),
);
// Few different attributes, so that points and metrics repeat them.
const attribute = fc.oneof(
  fc.record({ key: text, value }),
  fc
    .constantFrom("/a/orders", "/b/orders")
    .map((stringValue) => ({ key: "route", value: { stringValue } })),
);
const attributes = list(attribute);
const point = { attributes, timeUnixNano: unsigned, startTimeUnixNano: unsigned };
const totals = { ...point, count: unsigned, sum: double };
const buckets = fc.record({
  offset: whole(-(2n ** 31n), 2n ** 31n - 1n),
  bucketCounts: list(whole(0n, 2n ** 40n)),
});
const numberPoint = fc.oneof(
  fc.record({ ...point, asInt: signed }),
  fc.record({ ...point, asDouble: double, flags: fc.nat(1) }),
);
const histogramPoint = fc.record({
  ...totals,
  min: double,
  bucketCounts: fc.tuple(unsigned, unsigned, unsigned),
  explicitBounds: fc.oneof(fc.constant([0.005, 1000]), fc.tuple(double, double)),
});
const { startTimeUnixNano: _, ...unstarted } = totals;
const exponentialPoint = fc.record({
  ...unstarted,
  scale: fc.integer({ min: -6, max: 21 }),
  positive: buckets,
});
const summaryPoint = fc.record({
  ...totals,
  quantileValues: list(fc.record({ quantile: double, value: double })),
});
const data = (each: fc.Arbitrary<object>) =>
  fc.record({ aggregationTemporality: fc.constantFrom(1, 2), dataPoints: list(each) });
const head = { name: fc.constantFrom("a.b", "c"), description: text };
const metric = fc.oneof(
  fc.record({ ...head, gauge: data(numberPoint) }),
  fc.record({ ...head, sum: data(numberPoint).map((sum) => ({ ...sum, isMonotonic: true })) }),
  fc.record({ ...head, histogram: data(histogramPoint) }),
  fc.record({ ...head, exponentialHistogram: data(exponentialPoint) }),
  fc.record({ ...head, summary: data(summaryPoint) }),
);
const scope = fc.record({ scope: fc.record({ name: text, attributes }), metrics: list(metric, 4) });
const request = fc.record({
  resourceMetrics: fc.tuple(
    fc.record({ resource: fc.record({ attributes }), scopeMetrics: fc.tuple(scope) }),
  ),
});

/** Which liberties a sender takes, and the numbers that decide where. */
const style = fc.record({
  liberties: fc.subarray(["space", "escapes", "order", "unknown", "twice", "quotes", "exponents"]),
  dice: fc.array(fc.nat(11), { minLength: 31, maxLength: 31 }),
  unknown: fc.jsonValue({ maxDepth: 2 }),
});
type Style = typeof style extends fc.Arbitrary<infer Drawn> ? Drawn : never;

/** Writes a request in one of the many ways that OTLP's JSON allows. */
function spell(root: object, { liberties, dice, unknown }: Style): Buffer {
  let throws = 0;
  const takes = (liberty: string): boolean =>
    liberties.includes(liberty) && (dice[throws++ % dice.length] ?? 0) < 4;
  const spaced = (token: string): string => (takes("space") ? ` \t${token}\r\n` : token);
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const quoted = (each: string): string =>
    takes("escapes") ? `"${each.replace(/./gs, escape)}"` : JSON.stringify(each);
  const write = (each: unknown, name = ""): string => {
    if (typeof each === "string") return quoted(each);
    if (each instanceof Numeral)
      return Number.isSafeInteger(Number(each.digits)) && !takes("quotes")
        ? each.digits + (takes("exponents") ? ".0e0" : "")
        : quoted(each.digits);
    if (name === "aggregationTemporality" && typeof each === "number")
      return takes("quotes")
        ? quoted(`AGGREGATION_TEMPORALITY_${each === 1 ? "DELTA" : "CUMULATIVE"}`)
        : String(each);
    if (typeof each === "number") {
      if (!Number.isFinite(each) || takes("quotes")) return quoted(String(each));
      return takes("exponents") ? each.toExponential() : String(each);
    }
    if (typeof each !== "object" || each === null) return String(each);
    if (Array.isArray(each)) return `[${each.map((item) => spaced(write(item))).join()}]`;
    const members = Object.entries(each).map(([key, item]) => {
      const overridden = takes("twice") ? `"${key}":${JSON.stringify(unknown)},` : "";
      return `${overridden}${spaced(quoted(key))}:${spaced(write(item, key))}`;
    });
    if (takes("unknown")) members.push(`"attributes2":${JSON.stringify(unknown)}`, '"unit":null');
    return `{${(takes("order") ? members.toReversed() : members).join()}}`;
  };
  return Buffer.from(spaced(write(root)));
}

function toFields(each: unknown): unknown {
  if (each instanceof Numeral) return each.digits;
  if (typeof each !== "object" || each === null) return each;
  if (Array.isArray(each)) return each.map(toFields);
  return Object.fromEntries(Object.entries(each).map(([key, item]) => [key, toFields(item)]));
}

/** The normal form of a request, or why it is refused. */
function outcomeOf(format: InputFormat, bytes: Uint8Array): string {
  try {
    const batch = readBatch({ format, bytes, source: "", receivedMillis: 5 });
    return JSON.stringify([Buffer.from(batch.bytes).toString("latin1"), batch.skipped]);
  } catch (error) {
    assert.ok(error instanceof Error && "status" in error, String(error));
    return error.message;
  }
}

fuzz(
  "OTLP in any spelling of JSON gives the same bytes as in protobuf",
  { inputs: fc.tuple(request, style), runs: 400 },
  ([drawn, how]) => {
    const encoded = encode("ExportMetricsServiceRequest", Object(toFields(drawn)));
    assert.equal(outcomeOf("otlp-json", spell(drawn, how)), outcomeOf("otlp", encoded));
  },
);

const typo = fc.record({
  kind: fc.constantFrom("set" as const, "insert" as const),
  at: fc.nat(2 ** 30),
  bytes: fc.constantFrom(...'"\\{}[],:-.0e \n'.split("")).map((sign) => Buffer.from(sign)),
});
fuzz(
  "damaged OTLP is not JSON exactly if JSON.parse says so, and else means what it reads",
  { inputs: fc.tuple(request, style, fc.oneof(typo, fuzzDamage)), runs: 600 },
  ([drawn, how, harm]) => {
    const bytes = damage(spell(drawn, how), harm);
    const outcome = outcomeOf("otlp-json", bytes);
    let parsed: unknown;
    try {
      // JSON.stringify would lose the numbers -0 and 1e999.
      parsed = JSON.parse(bytes.toString(), (_name, each: unknown) => {
        if (Object.is(each, -0)) return JSON.rawJSON("-0");
        const isInfinite = each === Infinity || each === -Infinity;
        return isInfinite ? JSON.rawJSON(`${Math.sign(each)}e999`) : each;
      });
    } catch {
      return assert.match(outcome, /they are not JSON|expected smaller requests/);
    }
    assert.equal(outcome, outcomeOf("otlp-json", Buffer.from(JSON.stringify(parsed))));
  },
);
