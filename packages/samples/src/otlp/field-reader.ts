import { DecodeError, Reader, WireType } from "@quorate/api";
import { Allowance, type InputBudget } from "../input-limits.ts";
import { Text } from "../text.ts";
import type { Message } from "./schema.ts";

const itemLimit = "protobuf messages and numbers";

/**
 * Iterates over the protobuf fields of OTLP messages by name. The caller must read or skip each
 * value:
 *
 * ```ts
 * const outerEnd = reader.enter();
 * for (let field; (field = reader.next(keyValue)); ) if (field === "key") key = reader.text(); else reader.skip();
 * reader.leave(outerEnd);
 * ```
 */
// Hot: runs for every field of an OTLP request.
export class FieldReader {
  readonly budget: InputBudget;
  /** The underlying protobuf reader, which holds the current offset. */
  readonly wire: Reader;
  readonly empty: Text;
  readonly view: DataView;
  readonly #items: Allowance;
  readonly #maxTextBytes: number;
  /** The protobuf tag of the current field. */
  #tag = 0;
  #isPacked = false;
  /**
   * The fields skipped since a message was last entered. A first pass skips those that it will
   * count later.
   */
  #skipped = 0;
  readonly #maxItems: number;

  constructor(bytes: Uint8Array, budget: InputBudget) {
    this.budget = budget;
    this.wire = new Reader(bytes);
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.empty = new Text(this.view, 0, 0);
    this.#items = new Allowance(budget, itemLimit);
    this.#maxItems = budget.max(itemLimit);
    this.#maxTextBytes = budget.max("bytes in one string");
  }

  /**
   * Advances to the next field that the schema knows, and returns its name; undefined at the
   * message's end.
   */
  next<Name extends string>({ byNumber }: Message<Name>): Name | undefined {
    const { wire } = this;
    while (wire.offset < wire.end) {
      const tag = wire.tag();
      const field = tag < 0x80 ? byNumber[tag >>> 3] : undefined;
      this.#isPacked = tag !== field?.tag;
      if (field !== undefined && (!this.#isPacked || (field.isRepeated && isBytes(tag)))) {
        this.#tag = tag;
        return field.name;
      }
      wire.skipUnknown(tag, field !== undefined);
    }
    return undefined;
  }

  skip(): void {
    if (++this.#skipped > this.#maxItems) this.budget.check(itemLimit, this.#skipped);
    this.wire.skip(this.#tag);
  }

  /**
   * Enters a nested message.
   * @returns The end offset of the outer message, to pass to {@link leave}.
   */
  enter(): number {
    this.#items.spend();
    this.#skipped = 0;
    return this.wire.enter();
  }

  leave(outerEnd: number): void {
    this.wire.leave(outerEnd);
  }

  /** Reads a bytes or string field without checking that it is UTF-8. */
  bytes(): Text {
    const { wire } = this;
    const length = wire.length();
    if (length > this.#maxTextBytes) this.budget.check("bytes in one string", length);
    wire.offset += length;
    return new Text(this.view, wire.offset - length, length);
  }

  text(): Text {
    return this.checked(this.bytes());
  }

  /** Returns `text` unchanged. @throws DecodeError if it is not valid UTF-8. */
  checked(text: Text): Text {
    if (!text.isUtf8()) throw new DecodeError("string is not UTF-8", text.begin);
    return text;
  }

  /** Counts one more item towards the request's limit on protobuf messages and numbers. */
  spend(): void {
    this.#items.spend();
  }

  sint32(): number {
    const value = this.wire.uint32();
    return (value >>> 1) ^ -(value & 1);
  }

  double(): number {
    return this.view.getFloat64(this.#fixed(), true);
  }

  fixed64(): number {
    const at = this.#fixed();
    return this.view.getUint32(at + 4, true) * 2 ** 32 + this.view.getUint32(at, true);
  }

  sfixed64(): number {
    const at = this.#fixed();
    return this.view.getInt32(at + 4, true) * 2 ** 32 + this.view.getUint32(at, true);
  }

  /**
   * Reads a 64-bit timestamp in nanoseconds and returns milliseconds. The halves are converted
   * separately, because a double cannot hold the nanoseconds exactly. 2^32 is 4,294,967,296.
   */
  millis(): number {
    const at = this.#fixed();
    const high = this.view.getUint32(at + 4, true);
    return high * 4_294 + Math.floor((high * 967_296 + this.view.getUint32(at, true)) / 1e6);
  }

  /** The low 32 bits of the timestamp that `millis` has just read. */
  lowNanos(): number {
    return this.view.getUint32(this.wire.offset - 8, true);
  }

  /**
   * Appends the values of a repeated numeric field to `list`: a single number, or a packed list.
   */
  numbers(type: "double" | "fixed64" | "uint64", list: number[]): void {
    const { wire } = this;
    if (!this.#isPacked) return void list.push(this.#number(type));
    const outerEnd = wire.enterPacked();
    while (wire.offset < wire.end) list.push(this.#number(type));
    wire.leave(outerEnd);
  }

  #number(type: "double" | "fixed64" | "uint64"): number {
    this.#items.spend();
    if (type === "uint64") return this.wire.uint64();
    return type === "double" ? this.double() : this.fixed64();
  }

  /** Advances past an eight-byte value. @returns The offset of that value. */
  #fixed(): number {
    const { wire } = this;
    const at = wire.offset;
    if (at + 8 > wire.end) throw new DecodeError("number is truncated", at);
    wire.offset = at + 8;
    return at;
  }
}

function isBytes(tag: number): boolean {
  return (tag & 7) === WireType.BYTES;
}
