/**
 * Writes one protobuf message. As M3 does it, fields come in the order of their numbers, which is
 * up to the caller, and those of zero or without text are left out.
 */
export class MessageWriter {
  readonly #bytes: number[] = [];

  integer(number: number, value: bigint): this {
    if (value === 0n) return this;
    this.#varint(BigInt(number << 3));
    this.#varint(BigInt.asUintN(64, value));
    return this;
  }

  flag(number: number, value: boolean): this {
    return this.integer(number, value ? 1n : 0n);
  }

  text(number: number, value: string): this {
    return value === "" ? this : this.texts(number, [value]);
  }

  texts(number: number, values: readonly string[]): this {
    for (const value of values) this.#field(number, Buffer.from(value));
    return this;
  }

  /** Writes the index of `value` in `names`. */
  choice<Name extends string>(number: number, value: Name, names: readonly Name[]): this {
    return this.integer(number, BigInt(names.indexOf(value)));
  }

  /** Writes a set of such numbers: packed, each once, in ascending order. */
  choices<Name extends string>(
    number: number,
    values: readonly Name[],
    names: readonly Name[],
  ): this {
    const packed = names.flatMap((name, index) => (values.includes(name) ? [index] : []));
    if (packed.length > 0) this.#field(number, packed);
    return this;
  }

  message(number: number, value: MessageWriter): this {
    this.#field(number, value.#bytes);
    return this;
  }

  messages(number: number, values: readonly MessageWriter[]): this {
    for (const value of values) this.message(number, value);
    return this;
  }

  finish(): Uint8Array {
    return Uint8Array.from(this.#bytes);
  }

  #field(number: number, bytes: readonly number[] | Uint8Array): void {
    this.#varint(BigInt((number << 3) | 2));
    this.#varint(BigInt(bytes.length));
    for (const byte of bytes) this.#bytes.push(byte);
  }

  #varint(value: bigint): void {
    let rest = value;
    while (rest > 0x7fn) {
      this.#bytes.push(Number(rest & 0x7fn) | 0x80);
      rest >>= 7n;
    }
    this.#bytes.push(Number(rest));
  }
}
