/** Requests of remote write 1.0, written without any code of the product. */
import protobuf from "protobufjs";

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly atMillis: number;
  readonly value: number | "stale";
}

/** One series for each sample, as Prometheus sends them; not compressed. */
export function encodeSamples(samples: readonly Sample[]): Uint8Array {
  const writer = new protobuf.Writer();
  for (const { labels, atMillis, value } of samples) {
    writer.uint32(0x0a).fork();
    for (const name of Object.keys(labels).sort()) {
      writer.uint32(0x0a).fork().uint32(0x0a).string(name);
      writer.uint32(0x12).string(labels[name] ?? "");
      writer.ldelim();
    }
    writer.uint32(0x12).fork().uint32(0x09);
    if (value === "stale") writer.fixed32(2).fixed32(0x7ff0_0000);
    else writer.double(value);
    writer.uint32(0x10).int64(atMillis).ldelim().ldelim();
  }
  return writer.finish();
}

const typeNumbers = { unknown: 0, counter: 1, gauge: 2, histogram: 3, summary: 5 };
export type MetricType = keyof typeof typeNumbers;

/** The types of metrics, which Prometheus sends in a request of their own; not compressed. */
export function encodeMetadata(types: Readonly<Record<string, MetricType>>): Uint8Array {
  const writer = new protobuf.Writer();
  for (const [name, type] of Object.entries(types)) {
    writer.uint32(0x1a).fork().uint32(0x08).uint32(typeNumbers[type]);
    writer.uint32(0x12).string(name).ldelim();
  }
  return writer.finish();
}

/** The samples in a request that is not compressed. */
export function decodeSamples(request: Uint8Array): readonly Sample[] {
  return fieldsOf(request, 1).flatMap((series) => {
    const labels = Object.fromEntries(
      fieldsOf(series, 1).map((label) => [1, 2].map((field) => fieldsOf(label, field).join(""))),
    ) as Labels;
    return fieldsOf(series, 2).map((sample) => {
      const [bits = Buffer.alloc(8)] = fieldsOf(sample, 1);
      const [time = Buffer.alloc(1)] = fieldsOf(sample, 2);
      const isStale = bits.readBigUInt64LE() === 0x7ff0_0000_0000_0002n;
      const atMillis = Number(new protobuf.Reader(time).int64());
      return { labels, atMillis, value: isStale ? "stale" : bits.readDoubleLE() } as const;
    });
  });
}

/** The bytes of each value of a field. */
function fieldsOf(message: Uint8Array, field: number): readonly Buffer[] {
  const reader = new protobuf.Reader(message);
  const values: Buffer[] = [];
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    const length = (tag & 7) === 2 ? reader.uint32() : undefined;
    const begin = reader.pos;
    if (length === undefined) reader.skipType(tag & 7);
    else reader.skip(length);
    if (tag >>> 3 === field)
      values.push(Buffer.from(message.buffer, message.byteOffset + begin, reader.pos - begin));
  }
  return values;
}
