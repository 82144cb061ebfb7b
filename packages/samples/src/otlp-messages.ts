import { DecodeError, Reader, WireType } from "@quorate/api";
import type { InputBudget } from "./input-limits.ts";

type Scalar = keyof typeof wireTypes;
type Field = readonly [name: string, type: Scalar | Message, isRepeated?: "repeated"];
/** Fields by their numbers. */
type Message = Readonly<Record<number, Field>>;

const wireTypes = {
  text: WireType.BYTES,
  bytes: WireType.BYTES,
  bool: WireType.VARINT,
  uint32: WireType.VARINT,
  sint32: WireType.VARINT,
  uint64: WireType.VARINT,
  int64: WireType.VARINT,
  fixed64: WireType.FIXED64,
  sfixed64: WireType.FIXED64,
  double: WireType.FIXED64,
} as const;

const anyValue: Message = {
  1: ["stringValue", "text"],
  2: ["boolValue", "bool"],
  3: ["intValue", "int64"],
  4: ["doubleValue", "double"],
  // Values nest, so these are made when they are asked for.
  get 5(): Field {
    return ["arrayValue", { 1: ["values", anyValue, "repeated"] }];
  },
  get 6(): Field {
    return ["kvlistValue", { 1: ["values", keyValue, "repeated"] }];
  },
  7: ["bytesValue", "bytes"],
};
const keyValue: Message = { 1: ["key", "text"], 2: ["value", anyValue] };
const attribute: Field = ["attributes", keyValue, "repeated"];
const time: Field = ["timeUnixNano", "fixed64"];
const flags: Field = ["flags", "uint32"];
const count: Field = ["count", "fixed64"];
const sum: Field = ["sum", "double"];
const exemplars: Field = ["exemplars", {}, "repeated"];
const temporality: Field = ["aggregationTemporality", "uint32"];

const numbers: Field = [
  "dataPoints",
  {
    3: time,
    4: ["asDouble", "double"],
    5: exemplars,
    6: ["asInt", "sfixed64"],
    7: attribute,
    8: flags,
  },
  "repeated",
];
const histograms: Field = [
  "dataPoints",
  {
    3: time,
    4: count,
    5: sum,
    6: ["bucketCounts", "fixed64", "repeated"],
    7: ["explicitBounds", "double", "repeated"],
    8: exemplars,
    9: attribute,
    10: flags,
  },
  "repeated",
];
const buckets: Message = {
  1: ["offset", "sint32"],
  2: ["bucketCounts", "uint64", "repeated"],
};
const exponentialHistograms: Field = [
  "dataPoints",
  {
    1: attribute,
    3: time,
    4: count,
    5: sum,
    6: ["scale", "sint32"],
    7: ["zeroCount", "fixed64"],
    8: ["positive", buckets],
    9: ["negative", buckets],
    10: flags,
    11: exemplars,
  },
  "repeated",
];
const quantile: Message = { 1: ["quantile", "double"], 2: ["value", "double"] };
const summaries: Field = [
  "dataPoints",
  {
    3: time,
    4: count,
    5: sum,
    6: ["quantileValues", quantile, "repeated"],
    7: attribute,
    8: flags,
  },
  "repeated",
];
const metric: Message = {
  1: ["name", "text"],
  3: ["unit", "text"],
  5: ["gauge", { 1: numbers }],
  7: ["sum", { 1: numbers, 2: temporality, 3: ["isMonotonic", "bool"] }],
  9: ["histogram", { 1: histograms, 2: temporality }],
  10: ["exponentialHistogram", { 1: exponentialHistograms, 2: temporality }],
  11: ["summary", { 1: summaries }],
};
const resourceMetrics: Message = {
  1: ["resource", { 1: attribute }],
  2: ["scopeMetrics", { 2: ["metrics", metric, "repeated"] }, "repeated"],
};

/** The request by which OTLP sends metrics, without the fields that are not used. */
const exportRequest: Message = { 1: ["resourceMetrics", resourceMetrics, "repeated"] };

/**
 * Decodes a request of OTLP to what its JSON form would give, except that 64-bit integers are bigints.
 *
 * @throws DecodeError if it is not protobuf, or is another message.
 * @throws {@link InputError} if it has too many messages.
 */
export function decodeOtlp(
  bytes: Uint8Array,
  budget: InputBudget,
): Readonly<Record<string, unknown>> {
  return new Decoder(bytes, budget).message(exportRequest);
}

class Decoder {
  readonly #reader: Reader;
  readonly #view: DataView;
  readonly #budget: InputBudget;
  #count = 0;

  constructor(bytes: Uint8Array, budget: InputBudget) {
    this.#budget = budget;
    this.#reader = new Reader(bytes);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Decodes what is left of the message that the reader is in. */
  message(fields: Message): Record<string, unknown> {
    const reader = this.#reader;
    const message: Record<string, unknown> = {};
    while (reader.offset < reader.end) {
      const tag = reader.tag();
      const field = fields[tag >>> 3];
      if (field === undefined) reader.skip(tag);
      else if (field[2] === undefined) {
        // A field may come any number of times; the last one counts.
        if (typeof field[1] === "string" && field[0] in message) this.#spend();
        message[field[0]] = this.#value(field[1], tag);
      } else {
        const before = message[field[0]];
        const list: unknown[] = Array.isArray(before) ? before : (message[field[0]] = []);
        this.#append(list, field[1], tag);
      }
    }
    return message;
  }

  /** Reads one element of a repeated field, or several numbers that are packed. */
  #append(list: unknown[], type: Scalar | Message, tag: number): void {
    const reader = this.#reader;
    const isPacked = typeof type === "string" && wireTypes[type] !== (tag & 7);
    if (!isPacked || (tag & 7) !== WireType.BYTES) {
      if (typeof type === "string") this.#spend();
      else this.#budget.check("messages in one list", list.length + 1);
      list.push(this.#value(type, tag));
      return;
    }
    const outerEnd = reader.enterPacked();
    do {
      this.#spend();
      if (reader.offset < reader.end) list.push(this.#scalar(type));
    } while (reader.offset < reader.end);
    reader.leave(outerEnd);
  }

  #spend(): void {
    this.#budget.check("protobuf messages and numbers", ++this.#count);
  }

  #value(type: Scalar | Message, tag: number): unknown {
    const reader = this.#reader;
    const expected = typeof type === "string" ? wireTypes[type] : WireType.BYTES;
    if ((tag & 7) !== expected) reader.skipUnknown(tag, true);
    if (typeof type === "string") return this.#scalar(type);
    this.#spend();
    const outerEnd = reader.enter();
    const message = this.message(type);
    reader.leave(outerEnd);
    return message;
  }

  #scalar(type: Scalar): unknown {
    const reader = this.#reader;
    switch (type) {
      case "text": {
        const { offset } = reader;
        this.#budget.check("bytes in one string", reader.uint32());
        reader.offset = offset;
        return reader.string();
      }
      case "bytes":
        return Buffer.from(reader.view()).toString("base64");
      case "bool":
        return reader.bool();
      case "uint32":
        return reader.uint32();
      case "sint32": {
        const value = reader.uint32();
        return (value >>> 1) ^ -(value & 1);
      }
      case "uint64":
        return reader.uint64Exact();
      case "int64":
        return reader.int64Exact();
      default:
        break;
    }
    const at = reader.offset;
    if (at + 8 > reader.end) throw new DecodeError("number is truncated", at);
    reader.offset = at + 8;
    if (type === "double") return this.#view.getFloat64(at, true);
    return type === "fixed64"
      ? this.#view.getBigUint64(at, true)
      : this.#view.getBigInt64(at, true);
  }
}
