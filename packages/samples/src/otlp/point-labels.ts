import { MessageBuffer } from "../message-buffer.ts";
import { Text } from "../text.ts";
import { type Attribute, Key, ranks, sortAttributes } from "./attributes.ts";

/**
 * Encodes the labels of one OTLP data point. All series of the point share them, so they are
 * encoded once, in three parts around the labels that differ between the series:
 *
 * ```text
 * A="1"  |__name__|  job="a"  |le|  zone="b"
 * head               middle         tail
 * ```
 */
// Hot: runs for every OTLP data point.
export class PointLabels {
  /** Whether an attribute has an empty name, which makes all series of the data point invalid. */
  hasNameless = false;
  /**
   * The encoded labels that sort before `__name__`. The next call of `encode` overwrites these
   * bytes, and those of `middle`, `displaced` and `tail`.
   */
  head: Text;
  middle: Text;
  /**
   * The encoded label for an attribute that the sender itself named `le` (on a histogram) or
   * `quantile` (on a summary). The generated label replaces it on bucket and quantile series;
   * `_sum` and `_count` keep it.
   */
  displaced: Text;
  tail: Text;
  readonly #message = new MessageBuffer();
  readonly #none = Text.of("");
  readonly #nameKey = new Key(Text.of("__name__"));

  constructor() {
    this.head = this.middle = this.displaced = this.tail = this.#none;
  }

  /**
   * @param attributes - The attributes of the data point and of its resource. They are sorted in
   *   place.
   * @param gap - The label to leave room for: `le` for a histogram, `quantile` for a summary.
   */
  encode(attributes: Attribute[], gap: Key | undefined): void {
    const message = this.#message;
    sortAttributes(attributes, compareLabels);
    message.length = 0;
    this.hasNameless = false;
    let nameAt = -1;
    let gapAt = -1;
    let gapEnd = -1;
    for (let at = 0, end = 0; at < attributes.length; at = end) {
      const first = attributes[at];
      if (first === undefined) break;
      const { key } = first;
      const { label } = key;
      for (end = at + 1; attributes[end]?.key.compare(key) === 0;) end += 1;
      const isJoined = end > at + 1 && first.rank === ranks.own;
      const value = isJoined ? joined(attributes.slice(at, end)) : first.value;
      if (value.length === 0) continue;
      if (label.length === 0) this.hasNameless = true;
      if (nameAt < 0) {
        const order = key.compare(this.#nameKey);
        if (order === 0) continue;
        if (order > 0) nameAt = message.length;
      }
      const order = gap === undefined || gapAt >= 0 ? -1 : key.compare(gap);
      if (order >= 0) gapAt = gapEnd = message.length;
      message.label(label, value);
      if (order === 0) gapEnd = message.length;
    }
    if (nameAt < 0) nameAt = message.length;
    if (gapAt < 0) gapAt = gapEnd = message.length;
    this.head = this.#part(0, nameAt);
    this.middle = this.#part(nameAt, gapAt);
    this.displaced = this.#part(gapAt, gapEnd);
    this.tail = this.#part(gapEnd, message.length);
  }

  #part(begin: number, end: number): Text {
    return begin === end ? this.#none : this.#message.part(begin, end);
  }
}

function compareLabels(a: Attribute, b: Attribute): number {
  return a.key.compare(b.key) || a.rank - b.rank || a.key.text.compare(b.key.text);
}

/**
 * Joins with `;` the values of attributes that map to the same label name, such as `a.b` and `a/b`.
 */
function joined(attributes: readonly Attribute[]): Text {
  const own = attributes.filter(({ rank }) => rank === ranks.own);
  return Text.of(own.map(({ value }) => value.toString()).join(";"));
}

/** Formats a number for the label `le` or `quantile` as Prometheus does, never with an exponent. */
export function printBound(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "+Inf" : value < 0 ? "-Inf" : "NaN";
  const [digits = "", exponent] = String(Math.abs(value)).split("e");
  const sign = value < 0 ? "-" : "";
  if (exponent === undefined) return sign + digits;
  const [whole = "", fraction = ""] = digits.split(".");
  const shift = Number(exponent);
  return shift < 0
    ? `${sign}0.${"0".repeat(-shift - 1)}${whole}${fraction}`
    : `${sign}${whole}${fraction.padEnd(shift, "0")}`;
}
