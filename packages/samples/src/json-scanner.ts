import type { InputBudget } from "./input-limits.ts";
import { JsonNode } from "./json-node.ts";
import { Text } from "./text.ts";

const quote = 0x22;
const comma = 0x2c;
const minus = 0x2d;
const zero = 0x30;
const backslash = 0x5c;
/** The bytes that open an object and a list. The byte that closes each is higher by 2. */
export const brackets = { object: 0x7b, list: 0x5b } as const;
/** The digits of the largest number of 64 bits. Reading in place ends after them. */
const maxNumeral = 20;
/** The powers of ten that a double holds exactly. */
const powersOfTen = Float64Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));

/** A member's name of at least three ASCII letters, prepared for comparing many bytes at once. */
export class JsonName {
  readonly text: string;
  /** The number of bytes, with the closing quote. */
  readonly size: number;
  /** The first and the last four of these bytes. */
  readonly head: number;
  readonly #tail: number;
  /** The bytes between them, eight at a time. No ASCII letters make a NaN. */
  readonly #words: number[] = [];

  constructor(text: string) {
    const bytes = Buffer.from(`${text}"`);
    const size = bytes.length;
    this.text = text;
    this.size = size;
    this.head = bytes.readInt32LE(0);
    this.#tail = bytes.readInt32LE(size - 4);
    for (let at = 4; at < size - 4; at += 8)
      this.#words.push(bytes.readDoubleLE(Math.min(at, size - 8)));
  }

  /** Whether the name is at `begin`, where its head is and `size` bytes are left. */
  continuesAt(view: DataView, begin: number): boolean {
    const { size } = this;
    for (let at = 4, word = 0; at < size - 4; at += 8)
      if (view.getFloat64(begin + Math.min(at, size - 8), true) !== this.#words[word++])
        return false;
    return view.getInt32(begin + size - 4, true) === this.#tail;
  }
}

/**
 * Walks through a JSON text in UTF-8 without building its values. Plain strings and numbers are read
 * where they lie; {@link node} leaves any other value to `JSON.parse`.
 *
 * Its methods throw a SyntaxError if the text is not JSON or exceeds a limit of `parseJson`, which
 * can then say why.
 */
// Hot: runs for every byte of OTLP in JSON.
export class JsonScanner {
  /** The low 32 bits of the number that {@link plainInteger} has returned. They are exact. */
  lowBits = 0;
  readonly view: DataView;
  readonly length: number;
  readonly #bytes: Buffer;
  readonly #what: string;
  #at = 0;
  /** The name or index of the current value in each open object or list. */
  readonly #path: (string | number)[] = [""];
  #depth = 0;
  #values = 0;
  readonly #maxValues: number;
  readonly #maxDepth: number;
  readonly #maxMembers: number;
  readonly #maxDigits: number;

  /** @param what - The name of the expected format, for error messages. */
  constructor(bytes: Uint8Array, what: string, budget: InputBudget) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.length = bytes.length;
    this.#what = what;
    this.#maxValues = budget.max("JSON values");
    this.#maxDepth = budget.max("levels of nesting");
    this.#maxMembers = budget.max("members in one JSON object");
    this.#maxDigits = budget.max("digits in one number");
  }

  get offset(): number {
    return this.#at;
  }

  /** The number of values so far, as the limit on them counts. */
  get values(): number {
    return this.#values;
  }

  /** Passes over text that is known to be valid here, and to count as that many values. */
  pass(size: number, values: number): void {
    this.#at += size;
    this.#values += values;
    if (this.#values > this.#maxValues) this.#refuse();
  }

  /** Skips white space, and returns the next byte without taking it; 0 at the end. */
  peek(): number {
    const byte = this.#bytes[this.#at] ?? 0;
    return byte > 0x20 ? byte : this.#skipSpace();
  }

  /** Checks that nothing follows the text's value. */
  end(): void {
    this.#skipSpace();
    if (this.#at < this.length) this.#refuse();
  }

  /** Enters the object or list that {@link peek} has found. @returns False if it is empty. */
  enter(bracket: number): boolean {
    if (++this.#depth > this.#maxDepth || ++this.#values > this.#maxValues) this.#refuse();
    this.#at += 1;
    return this.peek() !== bracket + 2 || this.next(bracket);
  }

  /** Goes on after a value in an object or list. @returns False if it was the last. */
  next(bracket: number): boolean {
    const byte = this.peek();
    this.#at += 1;
    if (byte === comma) return ++this.#values <= this.#maxValues || this.#refuse();
    if (byte !== bracket + 2) this.#refuse();
    this.#depth -= 1;
    return false;
  }

  /** Notes which element of its list the next value is. */
  element(index: number): void {
    this.#path[this.#depth] = index;
  }

  /**
   * Reads the name of an object's member, and its colon.
   *
   * @param count - The number of the object's members before it.
   * @returns The name's index in `names`, or -1.
   */
  member(names: readonly JsonName[], count: number): number {
    if (this.peek() !== quote || count >= this.#maxMembers) this.#refuse();
    const { view } = this;
    const begin = this.#at + 1;
    const left = this.length - begin;
    const head = left < 4 ? 0 : view.getInt32(begin, true);
    for (let index = 0; index < names.length; index++) {
      const name = names[index];
      if (name?.head !== head || name.size > left || !name.continuesAt(view, begin)) continue;
      this.#at = begin + name.size;
      return this.#colon(name.text, index);
    }
    return this.#otherMember(names);
  }

  /** Reads a string without escapes. For any other value, it takes nothing and returns undefined. */
  plainText(): Text | undefined {
    if (this.peek() !== quote) return undefined;
    const begin = this.#at + 1;
    const end = this.#plainEnd(begin);
    if (this.#bytes[end] !== quote) return undefined;
    this.#at = end + 1;
    return new Text(this.view, begin, end - begin);
  }

  /**
   * Reads a whole number from `min` to `max` that is written in digits, with or without quotes. For
   * any other value, it takes nothing and returns NaN. Above 2^53, see {@link lowBits}.
   */
  plainInteger(min: number, max: number): number {
    const bytes = this.#bytes;
    const isQuoted = this.peek() === quote;
    let begin = isQuoted ? this.#at + 1 : this.#at;
    const sign = bytes[begin] === minus ? -1 : 1;
    if (sign < 0) begin += 1;
    let at = begin;
    let value = 0;
    let low = 0;
    const limit = begin + maxNumeral;
    for (const last = Math.min(this.length - 4, limit); at <= last; at += 4) {
      const digits = this.view.getInt32(at, true) ^ 0x30303030;
      if (((digits | (digits + 0x06060606)) & 0xf0f0f0f0) !== 0) break;
      const pairs = (Math.imul(digits, 10) + (digits >>> 8)) & 0x00ff00ff;
      const four = (pairs & 0xff) * 100 + (pairs >>> 16);
      value = value * 1e4 + four;
      low = (Math.imul(low, 1e4) + four) | 0;
    }
    for (let digit; (digit = (bytes[at] ?? 0) ^ zero) < 10 && at <= limit; at++) {
      value = value * 10 + digit;
      low = (Math.imul(low, 10) + digit) | 0;
    }
    // Without quotes, `JSON.parse` rounds a number to a double.
    const isPlain = isQuoted ? bytes[at] === quote : endsNumber(bytes[at]) && at - begin <= 15;
    value *= sign;
    if (!isPlain || !this.#isNumeral(begin, at) || value < min || value > max) return NaN;
    this.#at = isQuoted ? at + 1 : at;
    this.lowBits = Math.imul(low, sign);
    return value;
  }

  /** Reads a number without exponent. For any other value, it takes nothing and returns NaN. */
  plainNumber(): number {
    const bytes = this.#bytes;
    const sign = this.peek() === minus ? -1 : 1;
    const first = this.#at;
    const begin = sign < 0 ? first + 1 : first;
    let at = begin;
    let digits = 0;
    for (let digit; (digit = (bytes[at] ?? 0) ^ zero) < 10 && at - begin <= maxNumeral; at++)
      digits = digits * 10 + digit;
    if (!this.#isNumeral(begin, at)) return NaN;
    let places = 0;
    if (bytes[at] === 0x2e) {
      for (
        let digit;
        (digit = (bytes[++at] ?? 0) ^ zero) < 10 && places < powersOfTen.length;
        places++
      )
        digits = digits * 10 + digit;
      if (places === 0 || places >= powersOfTen.length) return NaN;
    }
    if (!endsNumber(bytes[at])) return NaN;
    this.#at = at;
    // The quotient of two exact doubles is rounded correctly.
    if (digits < 2 ** 53) return (sign * digits) / (powersOfTen[places] ?? 1);
    return Number(this.#bytes.toString("latin1", first, at));
  }

  /**
   * Reads any value, as a node that knows its path. A string that {@link plainText} could read is cut
   * once it is too long for a number, since only an error will show it.
   */
  node(): JsonNode {
    const bytes = this.#bytes;
    this.#skipSpace();
    const begin = this.#at;
    const isPlain = this.plainText() !== undefined;
    if (!isPlain) this.skip();
    const value: unknown = isPlain
      ? bytes.toString("utf8", begin + 1, Math.min(this.#at - 1, begin + 2 * this.#maxDigits))
      : JSON.parse(bytes.toString("utf8", begin, this.#at));
    let node = new JsonNode(value, this.#what);
    for (let depth = 1; depth <= this.#depth; depth++)
      node = new JsonNode(value, node, this.#path[depth]);
    return node;
  }

  /** Skips any value, and checks its syntax. */
  skip(): void {
    const first = this.peek();
    if (first === brackets.object || first === brackets.list) {
      for (let count = 0, more = this.enter(first); more; more = this.next(first)) {
        if (first === brackets.object) this.member(noNames, count++);
        this.skip();
      }
    } else if (this.plainText() === undefined && Number.isNaN(this.plainNumber())) this.#scalar();
  }

  /** Reads a string with escapes, a number with an exponent, `true`, `false` or `null`. */
  #scalar(): unknown {
    const bytes = this.#bytes;
    const begin = this.#at;
    let at = begin;
    if (bytes[at] === quote) {
      for (at = this.#plainEnd(at + 1); bytes[at] === backslash;) at = this.#plainEnd(at + 2);
      at += 1;
    } else {
      for (let digits = 0; !endsNumber(bytes[at]); at++)
        if (((bytes[at] ?? 0) ^ zero) < 10 && ++digits > this.#maxDigits) this.#refuse();
    }
    this.#at = at;
    return JSON.parse(bytes.toString("utf8", begin, at));
  }

  #otherMember(names: readonly JsonName[]): number {
    if (this.plainText() !== undefined) return this.#colon("", -1);
    const name = String(this.#scalar());
    const index = names.findIndex(({ text }) => text === name);
    return this.#colon(name, index);
  }

  #colon(name: string, index: number): number {
    if (this.peek() !== 0x3a) this.#refuse();
    this.#at += 1;
    this.#path[this.#depth] = name;
    return index;
  }

  /** Returns the offset of the next quote, backslash or control character, or the text's end. */
  #plainEnd(begin: number): number {
    const { view, length } = this;
    let at = begin;
    for (; at + 4 <= length; at += 4) {
      // A byte that is lower than the one subtracted from it gets its high bit set.
      const word = view.getInt32(at, true);
      const lower = ((word ^ 0x02020202) - 0x21212121) | ((word ^ 0x5c5c5c5c) - 0x01010101);
      const found = lower & ~word & 0x80808080;
      if (found !== 0) return at + ((31 - Math.clz32(found & -found)) >> 3);
    }
    for (; at < length; at++) {
      const byte = view.getUint8(at);
      if (byte === quote || byte === backslash || byte < 0x20) break;
    }
    return at;
  }

  /** Whether the digits from `begin` to `end` are few enough, without a needless leading zero. */
  #isNumeral(begin: number, end: number): boolean {
    return (
      end === begin + 1 || (end > begin && end - begin <= maxNumeral && this.#bytes[begin] !== zero)
    );
  }

  #skipSpace(): number {
    for (; this.#at < this.length; this.#at++) {
      const byte = this.view.getUint8(this.#at);
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
    }
    return 0;
  }

  #refuse(): never {
    throw new SyntaxError(`Cannot read JSON at byte ${this.#at}`);
  }
}

const noNames: readonly JsonName[] = [];

/** Whether a byte may follow a number or a literal. */
function endsNumber(byte = 0): boolean {
  return byte === comma || byte === 0x7d || byte === 0x5d || byte <= 0x20;
}
