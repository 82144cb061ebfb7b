import { absent, Interner } from "../../series/interner.ts";

/** A map whose keys are ranges of bytes. A lookup reads them in place, without a copy. */
export class ByteCache<Value> {
  readonly #keys = new Interner();
  readonly #values: Value[] = [];
  readonly #last = new Int32Array(32);

  /** An estimate of the memory that keys and values use. */
  get sizeBytes(): number {
    return this.#keys.sizeBytes + 200 * this.#values.length;
  }

  get size(): number {
    return this.#values.length;
  }

  /**
   * @param place - A hint, such as a label's position. Lookups with the same hint mostly repeat the
   *   last key or ask for the one added after it, and then need no hash.
   */
  get(bytes: DataView, begin: number, end: number, place = 0): Value | undefined {
    const last = this.#last[place & 31] ?? 0;
    if (this.#keys.equals(last, bytes, begin, end)) return this.#values[last];
    const isNext = this.#keys.equals(last + 1, bytes, begin, end);
    const id = isNext ? last + 1 : this.#keys.find(bytes, begin, end);
    if (id === absent) return undefined;
    this.#last[place & 31] = id;
    return this.#values[id];
  }

  /** Adds an entry. The key must not be in the map yet. */
  add(bytes: DataView, begin: number, end: number, value: Value): Value {
    this.#values[this.#keys.add(bytes, begin, end)] = value;
    return value;
  }
}
