import type { BatchWriter } from "../batch-writer.ts";
import { MessageBuffer } from "../message-buffer.ts";
import { Text } from "../text.ts";
import { type Attribute, Key, ranks, sortAttributes } from "./attributes.ts";

/**
 * A label whose value differs between data points, with the encoded labels before it that do not.
 */
interface Slot {
  readonly before: Text;
  readonly label: Text;
  /** The index of its attribute. */
  readonly place: number;
}

const maxAttributes = 32;

/**
 * Writes the labels of a data point that becomes one series. The points of a metric mostly have the
 * same attribute names, so their order and the labels of the resource are worked out once:
 *
 * ```text
 * __name__="requests_total"  code=…  instance="7" job="shop"  method=…
 * ```
 */
// Hot: runs for every OTLP data point of a gauge or sum.
export class LabelTemplate {
  readonly #message = new MessageBuffer();
  readonly #nameKey = new Key(Text.of("__name__"));
  /** The encoded metric name and the attributes that the template was made from. */
  #name: Text | undefined;
  #attributes: readonly Attribute[] = [];
  #shared: readonly Attribute[] = [];
  #slots: Slot[] = [];
  #rest = Text.of("");

  /**
   * Begins a series with the attributes of a point and the `shared` labels of its resource.
   *
   * @returns False, with nothing written, if labels must be joined, overridden or rejected.
   */
  begin(
    writer: BatchWriter,
    name: Text,
    attributes: readonly Attribute[],
    shared: readonly Attribute[],
  ): boolean {
    const fits = name === this.#name && shared === this.#shared && this.#hasKeysOf(attributes);
    if (!fits && !this.#make(name, attributes, shared)) return false;
    writer.beginSeries();
    for (const { before, label, place } of this.#slots) {
      const value = attributes[place]?.value;
      if (before.length > 0) writer.text(before);
      if (value !== undefined && value.length > 0) writer.label(label, value);
    }
    if (this.#rest.length > 0) writer.text(this.#rest);
    return true;
  }

  #hasKeysOf(attributes: readonly Attribute[]): boolean {
    const known = this.#attributes;
    if (attributes.length !== known.length) return false;
    for (let place = 0; place < known.length; place++)
      if (attributes[place]?.key !== known[place]?.key) return false;
    return true;
  }

  #make(name: Text, attributes: readonly Attribute[], shared: readonly Attribute[]): boolean {
    if (attributes.length + shared.length > maxAttributes) return false;
    const named = { key: this.#nameKey, value: name, rank: ranks.identity };
    const sorted = [named, ...attributes, ...shared];
    sortAttributes(sorted, compareNames);
    const message = this.#message;
    message.length = 0;
    this.#name = undefined;
    this.#slots = [];
    let begin = 0;
    let previous: Key | undefined;
    for (const attribute of sorted) {
      const { key, value, rank } = attribute;
      if (key.label.length === 0 || previous?.compare(key) === 0) return false;
      previous = key;
      if (attribute === named) message.raw(name);
      else if (rank === ranks.own) {
        const before = message.part(begin, message.length);
        this.#slots.push({ before, label: key.label, place: attributes.indexOf(attribute) });
        begin = message.length;
      } else if (value.length > 0) message.label(key.label, value);
    }
    this.#rest = message.part(begin, message.length);
    this.#attributes = attributes;
    this.#shared = shared;
    this.#name = name;
    return true;
  }
}

function compareNames(one: Attribute, other: Attribute): number {
  return one.key.compare(other.key);
}
