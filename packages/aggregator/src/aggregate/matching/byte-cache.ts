import { absent, Interner } from "../../series/interner.ts";

/** A map whose keys are bytes that are not copied for a look-up. */
export class ByteCache<Value> {
  readonly #keys = new Interner();
  readonly #values: Value[] = [];
  readonly #last = new Int32Array(32);

  /** About what it takes, with its values. */
  get sizeBytes(): number {
    return this.#keys.sizeBytes + 200 * this.#values.length;
  }

  get size(): number {
    return this.#values.length;
  }

  /**
   * @param place - Look-ups with the same one mostly have the same key, or the one that was added after
   *   it. Then they need no hash.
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

  /** The key must be new. */
  add(bytes: DataView, begin: number, end: number, value: Value): Value {
    this.#values[this.#keys.add(bytes, begin, end)] = value;
    return value;
  }
}
