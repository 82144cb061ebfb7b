import { DecodeError, decodeUtf8, Reader, WireType } from "@quorate/encoding";
import { StoredFormError } from "./stored-form-error.ts";

/** A number, or the bytes of a text, of a message or of several numbers. */
type Value = bigint | Uint8Array;

/**
 * One protobuf message, split into its fields; each is read by its number.
 *
 * ```text
 * 0a 03 63 70 75 10 01     bytes of a snapshot
 * 1: "cpu"   2: 1          its fields: text(1) is "cpu", flag(2) is true
 * ```
 *
 * Fields that nobody asks for are those that a newer M3 has added. `finish` puts them on a list,
 * so that they are not lost when the value is written again.
 */
export class MessageReader {
  /** What errors say about where this is. */
  place: string;
  readonly #fields = new Map<number, Value[]>();
  readonly #unsupported: string[];

  /**
   * @param unsupported - Gets a line for everything that a model of these rules cannot hold.
   * @throws {@link StoredFormError} unless `bytes` are a message.
   */
  constructor(bytes: Uint8Array, place: string, unsupported: string[]) {
    this.place = place;
    this.#unsupported = unsupported;
    this.#readAll(bytes, (reader) => {
      const tag = reader.tag();
      const value = readValue(reader, tag);
      this.#fields.getOrInsert(tag >>> 3, []).push(value);
    });
  }

  /** Reads an `int64`, `int32`, or enum; 0 if it is absent. */
  integer(number: number): bigint {
    const value = this.#take(number).at(-1) ?? 0n;
    if (typeof value !== "bigint") throw this.failure(`field ${number} is not a number`);
    return BigInt.asIntN(64, value);
  }

  flag(number: number): boolean {
    return this.integer(number) !== 0n;
  }

  text(number: number): string {
    return this.texts(number).at(-1) ?? "";
  }

  texts(number: number): string[] {
    return this.#bytes(number).map((bytes) => {
      const text = decodeUtf8(bytes);
      if (text !== undefined) return text;
      this.#unsupported.push(`${this.place}: field ${number} is not UTF-8`);
      return Buffer.from(bytes).toString("latin1");
    });
  }

  /** Reads one of `names` by its number. */
  choice<Name extends string>(number: number, names: readonly Name[]): Name {
    return this.#name(number, this.integer(number), names);
  }

  /** Reads a list of such numbers, packed or not. */
  choices<Name extends string>(number: number, names: readonly Name[]): Name[] {
    return this.#take(number)
      .flatMap((value) => (typeof value === "bigint" ? [value] : this.#unpack(value)))
      .map((value) => this.#name(number, value, names));
  }

  /** Reads a message within this one; an empty one if it is absent. */
  message(number: number, name: string): MessageReader {
    return (
      this.messages(number, name, (each) => each).at(-1) ?? this.#nested(new Uint8Array(), name)
    );
  }

  /** Reads a list of messages, one at a time. */
  messages<Model>(number: number, name: string, read: (message: MessageReader) => Model): Model[] {
    const all = this.#bytes(number);
    return all.map((bytes, index) => read(this.#nested(bytes, `${name} ${index + 1}`)));
  }

  /** Lists the fields that were not read, and returns `model`. Call it after reading them all. */
  finish<Model>(model: Model): Model {
    for (const number of this.#fields.keys()) {
      this.#unsupported.push(`${this.place}: field ${number} is unknown`);
    }
    return model;
  }

  failure(problem: string): StoredFormError {
    return new StoredFormError(this.place, problem);
  }

  #take(number: number): Value[] {
    const values = this.#fields.get(number) ?? [];
    this.#fields.delete(number);
    return values;
  }

  #bytes(number: number): Uint8Array[] {
    return this.#take(number).map((value) => {
      if (typeof value === "bigint") throw this.failure(`field ${number} is a number`);
      return value;
    });
  }

  #nested(bytes: Uint8Array, name: string): MessageReader {
    return new MessageReader(bytes, `${this.place}, ${name}`, this.#unsupported);
  }

  #unpack(packed: Uint8Array): bigint[] {
    const values: bigint[] = [];
    this.#readAll(packed, (reader) => values.push(reader.uint64Exact()));
    return values;
  }

  #readAll(bytes: Uint8Array, readNext: (reader: Reader) => void): void {
    const reader = new Reader(bytes);
    try {
      while (reader.offset < reader.end) readNext(reader);
    } catch (error) {
      throw error instanceof DecodeError ? this.failure(error.message) : error;
    }
  }

  #name<Name extends string>(number: number, value: bigint, names: readonly Name[]): Name {
    const name = value < 0n ? undefined : names[Number(value)];
    if (name === undefined) {
      throw this.failure(`field ${number} is ${value}, expected 0 to ${names.length - 1}`);
    }
    return name;
  }
}

function readValue(reader: Reader, tag: number): Value {
  if ((tag & 7) === WireType.VARINT) return reader.uint64Exact();
  if ((tag & 7) === WireType.BYTES) return reader.view();
  // Numbers of fixed width: M3's rules have none, a field added later may.
  const begin = reader.offset;
  reader.skip(tag);
  return reader.bytes.subarray(begin, reader.offset);
}
