import type { Tag } from "@quorate/rules";

/**
 * A series' label set, encoded as in Prometheus' remote write and held in a string with one
 * character per byte. Equal label sets have equal keys, and a key can be sent on without encoding
 * it again.
 *
 * ```text
 * up{job="a"}    0a 0e | 0a 08 __name__ | 12 02 up    0a 08 | 0a 03 job | 12 01 a
 * ```
 */
export type SeriesKey = string;

const labelField = 0x0a;
const nameField = 0x0a;
const valueField = 0x12;
const typeLabel = "agg";
const beyondAscii = /[^\0-\x7f]/;

/**
 * Encodes labels as a series key, leaving out labels whose value is empty.
 *
 * @param labels - Must be sorted by name, with no name twice.
 */
export function encodeLabels(labels: readonly Tag[]): SeriesKey {
  let key = "";
  for (const { name, value } of labels) {
    if (value === "") continue;
    key += field(labelField, field(nameField, utf8(name)) + field(valueField, utf8(value)));
  }
  return key;
}

/** Decodes a series key into its labels. */
export function decodeLabels(key: SeriesKey): readonly Tag[] {
  const labels: Tag[] = [];
  let at = 0;
  const length = (): number => {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const byte = key.charCodeAt(at++) || 0;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  };
  const text = (): string => {
    at += 1;
    const end = length() + at;
    const bytes = key.slice(at, end);
    at = end;
    return beyondAscii.test(bytes) ? Buffer.from(bytes, "latin1").toString() : bytes;
  };
  while (at < key.length) {
    at += 1;
    length();
    labels.push({ name: text(), value: text() });
  }
  return labels;
}

/** Sets the label `agg` of a series key to an aggregation type, such as `agg="Max"`. */
export function withType(key: SeriesKey, type: string): SeriesKey {
  const labels = decodeLabels(withoutType(key));
  const next = labels.findIndex(({ name }) => name > typeLabel);
  const at = next < 0 ? labels.length : next;
  return encodeLabels(labels.toSpliced(at, 0, { name: typeLabel, value: type }));
}

/** Removes the label `agg`, which names the aggregation type, from a series key. */
export function withoutType(key: SeriesKey): SeriesKey {
  if (!key.includes(typeLabel)) return key;
  return encodeLabels(decodeLabels(key).filter(({ name }) => name !== typeLabel));
}

/** Encodes a length-delimited protobuf field as a string with one character per byte. */
export function field(tag: number, content: string): string {
  let head = String.fromCharCode(tag);
  let left = content.length;
  for (; left > 0x7f; left >>>= 7) head += String.fromCharCode((left & 0x7f) | 0x80);
  return head + String.fromCharCode(left) + content;
}

function utf8(text: string): string {
  return beyondAscii.test(text) ? Buffer.from(text).toString("latin1") : text;
}
