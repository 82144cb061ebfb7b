/** A queue that stays fast when it is long. `Array.shift` moves all the items of a long array. */
export class Fifo<Item> implements Iterable<Item> {
  /** The oldest items, in reverse order, and the newer ones in their order. */
  #older: Item[] = [];
  #newer: Item[] = [];

  get length(): number {
    return this.#older.length + this.#newer.length;
  }

  get first(): Item | undefined {
    return this.#older.at(-1) ?? this.#newer[0];
  }

  push(item: Item): void {
    this.#newer.push(item);
  }

  shift(): Item | undefined {
    if (this.#older.length === 0) {
      this.#older = this.#newer.reverse();
      this.#newer = [];
    }
    return this.#older.pop();
  }

  clear(): void {
    this.#older = [];
    this.#newer = [];
  }

  [Symbol.iterator](): Iterator<Item> {
    return [...this.#older.toReversed(), ...this.#newer].values();
  }
}
