/** The protobuf schema of OTLP metrics, reduced to the fields that this package reads. */
import { WireType } from "@quorate/api";
import { JsonName } from "../json-scanner.ts";

/** The types of scalar protobuf fields. In JSON, `bytes` is Base64 and `id` is hexadecimal. */
export type Scalar =
  | ("string" | "bytes" | "id")
  | ("bool" | "temporality" | "uint32" | "sint32" | "uint64" | "int64")
  | ("fixed64" | "sfixed64" | "double");

function wireTypeOf(type: Field["type"]): WireType {
  if (typeof type !== "string" || ["string", "bytes", "id"].includes(type)) return WireType.BYTES;
  return ["fixed64", "sfixed64", "double"].includes(type) ? WireType.FIXED64 : WireType.VARINT;
}

/** The definition of one field of a protobuf {@link Message}. */
export interface Field<Name extends string = string> {
  /** The field's name in OTLP's JSON encoding. */
  readonly name: Name;
  readonly tag: number;
  /**
   * A scalar type, or a function that returns a message type. The function allows recursive
   * messages.
   */
  readonly type: Scalar | (() => Message);
  readonly isRepeated: boolean;
}

/**
 * The definition of a message. Fields are looked up by number for protobuf, and by name for JSON.
 */
export interface Message<Name extends string = string> {
  readonly byNumber: readonly (Field<Name> | undefined)[];
  readonly fields: readonly Field<Name>[];
  /** The name of each of `fields`. */
  readonly jsonNames: readonly JsonName[];
}

type Row<Name> = readonly [number: number, name: Name, type: Field["type"], repeated?: "repeated"];

function message<const Name extends string>(...rows: readonly Row<Name>[]): Message<Name> {
  const fields = rows.map(([number, name, type, repeated]) => ({
    name,
    tag: (number << 3) | wireTypeOf(type),
    type,
    isRepeated: repeated !== undefined,
  }));
  return {
    byNumber: Array.from({ length: 16 }, (_, at) => fields.find(({ tag }) => tag >>> 3 === at)),
    fields,
    jsonNames: fields.map(({ name }) => new JsonName(name)),
  };
}

/** The fields of all types of data point. A name has the same meaning in every type that has it. */
export type PointField =
  | "attributes"
  | "startTimeUnixNano"
  | "timeUnixNano"
  | "flags"
  | "exemplars"
  | "asDouble"
  | "asInt"
  | "count"
  | "sum"
  | "bucketCounts"
  | "explicitBounds"
  | "quantileValues"
  | "scale"
  | "zeroCount"
  | "positive"
  | "negative";

/**
 * The types of OTLP metric. Each is also the name of the field that holds the metric's data points.
 */
export type MetricType = "gauge" | "sum" | "histogram" | "exponentialHistogram" | "summary";

const attributesAt = (number: number): Row<"attributes"> => [
  number,
  "attributes",
  () => keyValue,
  "repeated",
];
const exemplarsAt = (number: number): Row<"exemplars"> => [
  number,
  "exemplars",
  () => exemplar,
  "repeated",
];

export const anyValue: Message<`${"string" | "bool" | "int" | "double" | "array" | "kvlist" | "bytes"}Value`> =
  message(
    [1, "stringValue", "string"],
    [2, "boolValue", "bool"],
    [3, "intValue", "int64"],
    [4, "doubleValue", "double"],
    [5, "arrayValue", () => arrayValue],
    [6, "kvlistValue", () => keyValueList],
    [7, "bytesValue", "bytes"],
  );
export const keyValue: Message<"key" | "value"> = message(
  [1, "key", "string"],
  [2, "value", () => anyValue],
);
export const arrayValue: Message<"values"> = message([1, "values", () => anyValue, "repeated"]);
export const keyValueList: Message<"values"> = message([1, "values", () => keyValue, "repeated"]);

export const exemplar: Message<
  "timeUnixNano" | "asDouble" | "spanId" | "traceId" | "asInt" | "filteredAttributes"
> = message(
  [2, "timeUnixNano", "fixed64"],
  [3, "asDouble", "double"],
  [4, "spanId", "id"],
  [5, "traceId", "id"],
  [6, "asInt", "sfixed64"],
  [7, "filteredAttributes", () => keyValue, "repeated"],
);
export const buckets: Message<"offset" | "bucketCounts"> = message(
  [1, "offset", "sint32"],
  [2, "bucketCounts", "uint64", "repeated"],
);
export const quantile: Message<"quantile" | "value"> = message(
  [1, "quantile", "double"],
  [2, "value", "double"],
);

const times: readonly Row<PointField>[] = [
  [2, "startTimeUnixNano", "fixed64"],
  [3, "timeUnixNano", "fixed64"],
];
const totals: readonly Row<PointField>[] = [
  ...times,
  [4, "count", "fixed64"],
  [5, "sum", "double"],
];
const numberPoint = message<PointField>(
  ...times,
  [4, "asDouble", "double"],
  exemplarsAt(5),
  [6, "asInt", "sfixed64"],
  attributesAt(7),
  [8, "flags", "uint32"],
);

export const points: Readonly<Record<MetricType, Message<PointField>>> = {
  gauge: numberPoint,
  sum: numberPoint,
  histogram: message<PointField>(
    ...totals,
    [6, "bucketCounts", "fixed64", "repeated"],
    [7, "explicitBounds", "double", "repeated"],
    exemplarsAt(8),
    attributesAt(9),
    [10, "flags", "uint32"],
  ),
  exponentialHistogram: message<PointField>(
    attributesAt(1),
    ...totals,
    [6, "scale", "sint32"],
    [7, "zeroCount", "fixed64"],
    [8, "positive", () => buckets],
    [9, "negative", () => buckets],
    [10, "flags", "uint32"],
    exemplarsAt(11),
  ),
  summary: message<PointField>(
    ...totals,
    [6, "quantileValues", () => quantile, "repeated"],
    attributesAt(7),
    [8, "flags", "uint32"],
  ),
};

type DataField = "dataPoints" | "aggregationTemporality" | "isMonotonic";

const temporality: Row<DataField> = [2, "aggregationTemporality", "temporality"];
const dataOf = (type: MetricType, ...rows: readonly Row<DataField>[]): Message<DataField> =>
  message<DataField>([1, "dataPoints", () => points[type], "repeated"], ...rows);

export const data: Readonly<Record<MetricType, Message<DataField>>> = {
  gauge: dataOf("gauge"),
  sum: dataOf("sum", temporality, [3, "isMonotonic", "bool"]),
  histogram: dataOf("histogram", temporality),
  exponentialHistogram: dataOf("exponentialHistogram", temporality),
  summary: dataOf("summary"),
};

export const metric: Message<"name" | "description" | "unit" | MetricType> = message(
  [1, "name", "string"],
  [2, "description", "string"],
  [3, "unit", "string"],
  [5, "gauge", () => data.gauge],
  [7, "sum", () => data.sum],
  [9, "histogram", () => data.histogram],
  [10, "exponentialHistogram", () => data.exponentialHistogram],
  [11, "summary", () => data.summary],
);
export const scope: Message<"name" | "version" | "attributes"> = message<
  "name" | "version" | "attributes"
>([1, "name", "string"], [2, "version", "string"], attributesAt(3));
export const scopeMetrics: Message<"scope" | "metrics"> = message(
  [1, "scope", () => scope],
  [2, "metrics", () => metric, "repeated"],
);
export const resource: Message<"attributes"> = message(attributesAt(1));
export const resourceMetrics: Message<"resource" | "scopeMetrics"> = message(
  [1, "resource", () => resource],
  [2, "scopeMetrics", () => scopeMetrics, "repeated"],
);
export const request: Message<"resourceMetrics"> = message([
  1,
  "resourceMetrics",
  () => resourceMetrics,
  "repeated",
]);
