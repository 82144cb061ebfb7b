import { compareUtf8 } from "@quorate/encoding";
import type { Tag } from "@quorate/rules";
import type { MessageBuffer } from "../message-buffer.ts";
import type { Attribute, AttributeReader } from "./attributes.ts";
import type { FieldReader } from "./field-reader.ts";
import * as schema from "./schema.ts";

/** An OTLP exemplar: one measurement, with labels that identify its trace. */
export interface Exemplar {
  /** The exemplar's timestamp; 0 if it has none. */
  readonly timeMillis: number;
  readonly value: number;
  readonly labels: readonly Tag[];
}

/**
 * The most characters that OpenMetrics and Prometheus allow in all labels of an exemplar together.
 */
const labelCharactersMax = 128;

/**
 * Reads an OTLP exemplar. Its attributes become labels only if all of them fit within the length
 * limit.
 */
export function readExemplar(reader: FieldReader, attributes: AttributeReader): Exemplar {
  let timeMillis = 0;
  let value = 0;
  let span = reader.empty;
  let trace = reader.empty;
  const filtered: Attribute[] = [];
  const outerEnd = reader.enter();
  for (let field; (field = reader.next(schema.exemplar));) {
    if (field === "timeUnixNano") timeMillis = reader.millis();
    else if (field === "asDouble") value = reader.double();
    else if (field === "asInt") value = reader.sfixed64();
    else if (field === "spanId") span = reader.bytes();
    else if (field === "traceId") trace = reader.bytes();
    else attributes.read(filtered);
  }
  reader.leave(outerEnd);
  const ids = [
    { name: "span_id", value: span.length === 8 ? span.bytes().toString("hex") : "" },
    { name: "trace_id", value: trace.length === 16 ? trace.bytes().toString("hex") : "" },
  ].filter((id) => /[^0]/.test(id.value));
  return { timeMillis, value, labels: filtered.length === 0 ? ids : withAttributes(ids, filtered) };
}

/**
 * Encodes an exemplar for remote write 1.0. The result is valid until `message` is reused.
 *
 * @param pointMillis - The data point's timestamp, used if the exemplar has none.
 */
export function encodeExemplar(
  { timeMillis, value, labels }: Exemplar,
  pointMillis: number,
  message: MessageBuffer,
): Uint8Array {
  message.length = 0;
  for (const label of labels) {
    const begin = message.open(0x0a);
    message.string(0x0a, label.name);
    message.string(0x12, label.value);
    message.close(begin);
  }
  message.double(0x11, value);
  message.integer(0x18, timeMillis === 0 ? pointMillis : timeMillis);
  return message.bytes();
}

function withAttributes(ids: readonly Tag[], attributes: readonly Attribute[]): readonly Tag[] {
  const labels = new Map(ids.map(({ name, value }) => [name, value]));
  let characters = ids.reduce((sum, { name, value }) => sum + name.length + value.length, 0);
  for (const { key, value } of attributes) {
    if (key.label.length === 0 || value.length === 0 || labels.has(key.name)) continue;
    // Skip decoding text that is certainly too long: a UTF-8 character takes at most four bytes.
    if (key.text.length + value.length > 4 * labelCharactersMax) return ids;
    const text = value.toString();
    characters += [...key.name, ...text].length;
    if (characters > labelCharactersMax) return ids;
    labels.set(key.name, text);
  }
  const all = Array.from(labels, ([name, value]) => ({ name, value }));
  return all.sort((a, b) => compareUtf8(a.name, b.name));
}
