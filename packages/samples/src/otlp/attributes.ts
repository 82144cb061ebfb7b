import { compareUtf8 } from "@quorate/encoding";
import { Text } from "../text.ts";
import { validLabelName } from "../valid-names.ts";
import type { FieldReader } from "./field-reader.ts";
import * as schema from "./schema.ts";

/** An OTLP attribute's name, together with the Prometheus label name that it becomes. */
export class Key {
  readonly text: Text;
  readonly name: string;
  readonly label: Text;
  /** The first seven characters of the label name, packed into a number for fast comparisons. */
  readonly #prefix: number;

  constructor(text: Text) {
    this.text = text;
    this.name = text.toString();
    const label = validLabelName(this.name);
    this.label = label === this.name ? text : Text.of(label);
    let prefix = 0;
    for (let at = 0; at < 7; at++) prefix = prefix * 128 + (label.charCodeAt(at) || 0);
    this.#prefix = prefix;
  }

  /** Compares two keys by label name. The result is negative if this key sorts first. */
  compare(other: Key): number {
    if (this.#prefix === other.#prefix) return this.label.compare(other.label);
    return this.#prefix < other.#prefix ? -1 : 1;
  }
}

/**
 * The precedence of labels with the same name; the lowest rank wins. `identity` is `job` and
 * `instance`, `own` a data point's attribute, and `promoted` a promoted resource attribute.
 */
export const ranks = { identity: 0, own: 1, promoted: 2 } as const;

/** An OTLP attribute whose value has been converted to a label value. */
export interface Attribute {
  readonly key: Key;
  readonly value: Text;
  /** The attribute's precedence among labels with the same name: one of {@link ranks}. */
  readonly rank: number;
}

/**
 * Reads OTLP attributes. String values are not copied. Other values are formatted, nested ones as
 * JSON.
 */
// Hot: runs for every attribute of every data point.
export class AttributeReader {
  readonly #reader: FieldReader;
  readonly #maxCount: number;
  /**
   * A small hash table that caches attribute names. A new name evicts an old one if its slots are
   * full.
   */
  readonly #keys: (Key | undefined)[] = Array<Key | undefined>(260).fill(undefined);
  /** The last name at each position of a list, which the next list most likely has there too. */
  readonly #lastKeys: (Key | undefined)[] = Array<Key | undefined>(32).fill(undefined);
  /**
   * Caches the text of numbers and booleans, since values such as status codes and ports repeat.
   */
  readonly #printed = new Map<number | boolean, Text>();
  /**
   * The number of characters left for strings in the array or map attribute that is being formatted
   * as JSON. Strings are truncated once it reaches 0.
   */
  #room = 0;

  constructor(reader: FieldReader) {
    this.#reader = reader;
    this.#maxCount = reader.budget.max("labels in one series");
  }

  /** Reads the attribute at the reader's position and appends it to `list`. */
  read(list: Attribute[]): void {
    const reader = this.#reader;
    if (list.length >= this.#maxCount) reader.budget.check("labels in one series", Infinity);
    if (this.#readUsual(list)) return;
    let key = reader.empty;
    let value = reader.empty;
    const outerEnd = reader.enter();
    for (let field; (field = reader.next(schema.keyValue));) {
      if (field === "key") key = reader.bytes();
      else value = this.#value();
    }
    reader.leave(outerEnd);
    list.push({ key: this.#key(key), value, rank: ranks.own });
  }

  /**
   * Fast path for an attribute of under 128 bytes with its key first. Returns false for others.
   *
   * ```text
   * 0a | 0a 03 job | 12 03 | 0a 01 a
   * ```
   */
  #readUsual(list: Attribute[]): boolean {
    const reader = this.#reader;
    const { wire, view } = reader;
    const { offset } = wire;
    if (offset + 7 > wire.end) return false;
    const head = view.getInt32(offset, true);
    const end = offset + 1 + (head & 0xff);
    const keyLength = (head >>> 16) & 0xff;
    const valueAt = offset + 7 + keyLength;
    const length = end - valueAt;
    if ((head & 0xff80) !== 0x0a00 || end > wire.end || length < 0) return false;
    const valueHead = view.getInt32(valueAt - 4, true);
    if ((valueHead & 0xffff) !== (0x12 | ((length + 2) << 8))) return false;
    reader.spend();
    let value: Text;
    if (valueHead >>> 16 === (0x0a | (length << 8))) {
      // The value is a message too.
      reader.spend();
      wire.offset = end;
      value = reader.checked(new Text(view, valueAt, length));
    } else {
      wire.offset = valueAt - 3;
      value = this.#value();
    }
    const place = list.length & 31;
    let key = this.#lastKeys[place];
    if (key === undefined || key.text.length !== keyLength || !key.text.isAt(view, offset + 3))
      key = this.#lastKeys[place] = this.#key(new Text(view, offset + 3, keyLength));
    list.push({ key, value, rank: ranks.own });
    return true;
  }

  #key(text: Text): Key {
    const { view, begin, length } = text;
    const ends = length < 4 ? 0 : view.getInt32(begin) * 3 + view.getInt32(begin + length - 4);
    const first = length === 0 ? 0 : view.getUint8(begin);
    const slot = Math.imul(ends + 257 * length + first, 0x9e3779b1) >>> 24;
    // Linear probing: a cached key is in its own slot or in one of the next three.
    let at = slot;
    for (let known; (known = this.#keys[at]) !== undefined; at++) {
      if (known.text.length === length && known.text.isAt(view, begin)) return known;
      if (at === slot + 3) break;
    }
    return (this.#keys[at] = new Key(this.#reader.checked(text)));
  }

  #value(): Text {
    const reader = this.#reader;
    let value = reader.empty;
    const outerEnd = reader.enter();
    for (let field, isFirst = true; (field = reader.next(schema.anyValue)); isFirst = false) {
      // Protobuf allows a field to repeat, and the last one wins. Count the repeats towards the
      // request's limit.
      if (!isFirst) reader.spend();
      if (field === "stringValue") value = reader.text();
      else if (field === "intValue") value = this.#integer();
      else if (field === "boolValue") value = this.#print(reader.wire.bool());
      else if (field === "doubleValue") value = this.#print(reader.double());
      else if (field === "bytesValue") value = Text.of(reader.bytes().bytes().toString("base64"));
      else {
        this.#room = nestedTextMax;
        value = Text.of(field === "arrayValue" ? this.#array() : this.#object());
      }
    }
    reader.leave(outerEnd);
    return value;
  }

  #integer(): Text {
    const { wire } = this.#reader;
    const { offset } = wire;
    const number = wire.int64();
    if (Math.abs(number) < Number.MAX_SAFE_INTEGER) return this.#print(number);
    wire.offset = offset;
    return Text.of(String(wire.int64Exact()));
  }

  #print(value: number | boolean): Text {
    let text = this.#printed.get(value);
    if (text === undefined) {
      text = Text.of(String(value));
      if (this.#printed.size < 1_000) this.#printed.set(value, text);
    }
    return text;
  }

  #array(): string {
    const reader = this.#reader;
    const values: string[] = [];
    const outerEnd = reader.enter();
    while (reader.next(schema.arrayValue)) values.push(this.#json());
    reader.leave(outerEnd);
    return `[${values.join(",")}]`;
  }

  /** Formats a key-value list as a JSON object with sorted keys, as Prometheus does. */
  #object(): string {
    const reader = this.#reader;
    const members = new Map<string, string>();
    const outerEnd = reader.enter();
    while (reader.next(schema.keyValueList)) {
      let key = reader.empty;
      let value = '""';
      const listEnd = reader.enter();
      for (let field; (field = reader.next(schema.keyValue));) {
        if (field === "key") key = reader.text();
        else value = this.#json();
      }
      reader.leave(listEnd);
      members.set(this.#cut(key.toString()), value);
    }
    reader.leave(outerEnd);
    const sorted = [...members].sort(([a], [b]) => compareUtf8(a, b));
    return `{${sorted.map(([name, value]) => `${JSON.stringify(name)}:${value}`).join(",")}}`;
  }

  #json(): string {
    const reader = this.#reader;
    let json = '""';
    const outerEnd = reader.enter();
    for (let field, isFirst = true; (field = reader.next(schema.anyValue)); isFirst = false) {
      if (!isFirst) reader.spend();
      if (field === "arrayValue") json = this.#array();
      else if (field === "kvlistValue") json = this.#object();
      else if (field === "intValue") json = String(reader.wire.int64Exact());
      else if (field === "boolValue") json = String(reader.wire.bool());
      else if (field === "doubleValue") json = JSON.stringify(reader.double());
      else if (field === "stringValue") json = JSON.stringify(this.#cut(reader.text().toString()));
      else json = `"${this.#cut(reader.bytes().bytes().toString("base64"))}"`;
    }
    reader.leave(outerEnd);
    return json;
  }

  #cut(text: string): string {
    const part = text.slice(0, this.#room);
    this.#room -= part.length;
    return part;
  }
}

/**
 * The maximum total length of the strings in a nested attribute value; the rest is cut, because
 * JSON escaping can make text six times longer. A label of this length gets its series rejected
 * anyway.
 */
const nestedTextMax = 64 * 1024 + 1;

/**
 * Sorts attributes in place. Short lists use insertion sort, which is several times faster than
 * `sort`.
 */
export function sortAttributes(
  list: Attribute[],
  compare: (a: Attribute, b: Attribute) => number,
): void {
  if (list.length > 32) return void list.sort(compare);
  for (let next = 1; next < list.length; next++) {
    const moved = list[next];
    if (moved === undefined) break;
    let at = next;
    for (; at > 0; at--) {
      const before = list[at - 1];
      if (before === undefined || compare(before, moved) <= 0) break;
      list[at] = before;
    }
    list[at] = moved;
  }
}
