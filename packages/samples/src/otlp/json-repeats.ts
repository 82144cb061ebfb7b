import type { JsonScanner } from "../json-scanner.ts";
import type { MessageBuffer } from "../message-buffer.ts";
import type { Scratch } from "../scratch.ts";
import { Text } from "../text.ts";
import type { Field } from "./schema.ts";

/** The number of groups. A group is a place in a data point, such as its second attribute. */
export const repeatGroups = 16;
const groupSize = 8;
const maxFieldBytes = 256;

/** An object or list of the request, and the protobuf fields that it has become. */
interface Repeat {
  /** The field decides the tag, and how deep the value lies. */
  readonly field: Field;
  readonly begin: number;
  readonly size: number;
  /** The last eight bytes of the text, which tell most values apart. */
  readonly tail: number;
  readonly values: number;
  readonly fields: Text;
}

/**
 * The last few conversions for each place in a data point. Most of a request is attributes and
 * bucket bounds that the points before had too, and comparing them is cheaper than parsing them.
 */
// Hot: runs for every attribute of OTLP in JSON.
export class JsonRepeats {
  readonly #json: JsonScanner;
  readonly #buffer: MessageBuffer;
  readonly #store: DataView;
  readonly #repeats = Array<Repeat | undefined>(repeatGroups * groupSize).fill(undefined);
  /** The number of conversions that each group has got. */
  readonly #counts = Array<number>(repeatGroups).fill(0);

  constructor(json: JsonScanner, buffer: MessageBuffer, scratch: Scratch) {
    this.#json = json;
    this.#buffer = buffer;
    this.#store = new DataView(scratch.take("repeats", this.#repeats.length * maxFieldBytes));
  }

  /** Takes the next value and writes its fields, if the group knows its text. */
  take(field: Field, group: number): boolean {
    const { view, offset, length } = this.#json;
    for (let slot = group * groupSize; slot < (group + 1) * groupSize; slot++) {
      const repeat = this.#repeats[slot];
      if (repeat === undefined) break;
      if (repeat.field !== field) continue;
      const last = repeat.size - 8;
      if (offset + repeat.size > length || wordAt(view, offset + last) !== repeat.tail) continue;
      let at = 0;
      while (at < last && wordAt(view, offset + at) === wordAt(view, repeat.begin + at)) at += 8;
      if (at < last) continue;
      this.#json.pass(repeat.size, repeat.values);
      this.#buffer.raw(repeat.fields);
      return true;
    }
    return false;
  }

  /**
   * Keeps the value that has just been converted, in place of the group's oldest.
   *
   * @param begin - The scanner's offset before the value; `values` and `written` are its count of
   *   values and the buffer's length then.
   */
  keep(field: Field, group: number, begin: number, values: number, written: number): void {
    const json = this.#json;
    const size = json.offset - begin;
    const fieldBytes = this.#buffer.length - written;
    if (size < 8 || fieldBytes > maxFieldBytes) return;
    const count = this.#counts[group] ?? 0;
    this.#counts[group] = count + 1;
    const slot = group * groupSize + (count % groupSize);
    this.#buffer.part(written, written + fieldBytes).copyTo(this.#store, slot * maxFieldBytes);
    this.#repeats[slot] = {
      field,
      begin,
      size,
      tail: wordAt(json.view, begin + size - 8),
      values: json.values - values,
      fields: new Text(this.#store, slot * maxFieldBytes, fieldBytes),
    };
  }
}

/** Eight bytes as a number. Equal numbers are equal bytes, since JSON has no zero bytes. */
function wordAt(view: DataView, offset: number): number {
  return view.getFloat64(offset, true);
}
