import { DecodeError, type Reader } from "@quorate/api";
import type { InputBudget, SeriesAllowance } from "../input-limits.ts";
import { MessageBuffer } from "../message-buffer.ts";
import { notText, seriesKey } from "../series-key.ts";
import { Text } from "../text.ts";

/**
 * A string in the symbol table of a remote write 2.0 request, with the cached results of checks on
 * it.
 */
export class TextSymbol {
  readonly text: Text;
  readonly isUtf8: boolean;
  /**
   * A symbol already known to sort before this one, which saves comparing the same label names
   * again.
   */
  before: TextSymbol | undefined = undefined;

  constructor(text: Text) {
    this.text = text;
    this.isUtf8 = text.isUtf8();
  }
}

/** Resolves the symbol references of one series or exemplar at a time, and encodes its labels. */
// Hot: runs for every series of remote write 2.0.
export class SymbolLabels {
  /** The metric name (`__name__`), set by {@link encodeSeries}. */
  name: TextSymbol | undefined = undefined;
  readonly #symbols: readonly TextSymbol[];
  readonly #budget: InputBudget;
  readonly #allowance: SeriesAllowance;
  readonly #maxCount: number;
  readonly #message = new MessageBuffer();
  readonly #nameLabel = Text.of("__name__");
  /**
   * The labels as a flat list: name, value, name, value. Only the first `#count` elements are
   * valid.
   */
  readonly #parts: TextSymbol[] = [];
  /** The labels that `#message` still holds of the series before, and where each of them ends. */
  readonly #written: TextSymbol[] = [];
  readonly #ends: number[] = [];
  #writtenCount = 0;
  #count = 0;
  #size = 0;

  constructor(symbols: readonly TextSymbol[], budget: InputBudget, allowance: SeriesAllowance) {
    this.#symbols = symbols;
    this.#budget = budget;
    this.#allowance = allowance;
    this.#maxCount = 2 * budget.max("labels in one series");
  }

  clear(): void {
    this.#count = this.#size = 0;
  }

  /** Reads a `labels_refs` field, which holds one symbol reference or a packed list of them. */
  read(reader: Reader, tag: number): void {
    if (tag === 0x08) return this.#add(reader.uint32(), reader.offset);
    const outerEnd = reader.enterPacked();
    const { bytes, end } = reader;
    // Decode varints of one or two bytes inline, since nearly all references are that short.
    for (let at = reader.offset; at < end;) {
      let number = bytes[at++] ?? 0;
      if (number >= 0x80) {
        const second = at < end ? (bytes[at] ?? 0) : 0x80;
        if (second < 0x80) {
          number = (number & 0x7f) | (second << 7);
          at += 1;
        } else {
          reader.offset = at - 1;
          number = reader.uint32();
          at = reader.offset;
        }
      }
      this.#add(number, at);
    }
    reader.leave(outerEnd);
  }

  /**
   * Counts the current labels towards the request's limits. Call it before every write of these
   * labels.
   *
   * @param offset - The position in the request, for error messages.
   */
  spend(offset: number): void {
    if (this.#count % 2 !== 0) {
      throw new DecodeError("a label has no value, expected two labels_refs for each", offset);
    }
    this.#allowance.spendLabels(this.#count / 2, this.#size);
  }

  has(name: Text): boolean {
    for (let at = 0; at < this.#count; at += 2)
      if (this.#parts[at]?.text.compare(name) === 0) return true;
    return false;
  }

  /**
   * Returns the sorted, encoded labels, valid until the next call; or a description of why they are
   * invalid. A label that the series before had at the same offset is not written again.
   */
  encodeSeries(): Uint8Array | { readonly problem: string } {
    const message = this.#message;
    const parts = this.#parts;
    const written = this.#written;
    const { view } = message;
    const writtenCount = this.#writtenCount;
    message.length = this.#writtenCount = 0;
    this.name = undefined;
    let before: TextSymbol | undefined;
    let isInPlace = true;
    for (let at = 0; at < this.#count; at += 2) {
      const name = parts[at];
      const value = parts[at + 1];
      if (!name?.isUtf8 || !value?.isUtf8 || name.text.length === 0) return this.#encodeUnsorted();
      if (before !== undefined && name.before !== before) {
        if (before.text.compare(name.text) >= 0) return this.#encodeUnsorted();
        name.before = before;
      }
      before = name;
      const isEmpty = value.text.length === 0;
      if (!isEmpty && this.name === undefined && name.text.compare(this.#nameLabel) === 0)
        this.name = value;
      const oldEnd = at < writtenCount ? (this.#ends[at >> 1] ?? -1) : -1;
      if (isInPlace && oldEnd >= 0 && written[at] === name && written[at + 1] === value) {
        message.length = oldEnd;
        continue;
      }
      if (!isEmpty) message.label(name.text, value.text);
      written[at] = name;
      written[at + 1] = value;
      this.#ends[at >> 1] = message.length;
      // A buffer that has grown keeps nothing beyond its length.
      isInPlace = message.length === oldEnd && message.view === view;
    }
    if (this.name === undefined) return this.#encodeUnsorted();
    this.#writtenCount = this.#count;
    return message.bytes();
  }

  /**
   * Encodes an exemplar for remote write 1.0, valid until the next call; undefined if its labels
   * are not UTF-8.
   */
  encodeExemplar(timestampMillis: number, value: number): Uint8Array | undefined {
    const message = this.#message;
    message.length = this.#writtenCount = 0;
    for (let at = 0; at < this.#count; at += 2) {
      const name = this.#parts[at];
      const text = this.#parts[at + 1];
      if (!name?.isUtf8 || !text?.isUtf8) return undefined;
      message.label(name.text, text.text);
    }
    message.double(0x11, value);
    message.integer(0x18, timestampMillis);
    return message.bytes();
  }

  /**
   * Appends the symbol with this number.
   * @param offset - The position in the request, for error messages.
   */
  #add(number: number, offset: number): void {
    const symbol = this.#symbols[number];
    if (symbol === undefined) {
      const problem = `a label refers to symbol ${number} of ${this.#symbols.length}`;
      throw new DecodeError(problem, offset);
    }
    this.#size += symbol.text.length;
    this.#parts[this.#count++] = symbol;
    if (this.#count > this.#maxCount) this.#budget.check("labels in one series", this.#count / 2);
  }

  #encodeUnsorted(): Uint8Array | { readonly problem: string } {
    this.#budget.spend("labels that are not sorted", this.#count / 2);
    const parts = this.#parts.slice(0, this.#count);
    const labels = Array.from({ length: parts.length / 2 }, (_, at) => ({
      name: String(parts[2 * at]?.text),
      value: String(parts[2 * at + 1]?.text),
    }));
    if (parts.some(({ isUtf8 }) => !isUtf8)) return { problem: notText(labels) };
    const found = seriesKey(labels);
    if ("problem" in found) return found;
    const named = labels.findIndex(({ name, value }) => name === "__name__" && value !== "");
    this.name = parts[2 * named + 1];
    return Buffer.from(found.key, "latin1");
  }
}
