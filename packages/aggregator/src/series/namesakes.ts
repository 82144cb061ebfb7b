import { absent, Interner, withRoom } from "./interner.ts";

/**
 * Groups the rows that differ only in their streams. The key of a group is the ids of its labels
 * and its tenant, and its rows form a ring. Checkpoints do not hold it, so the order of a ring
 * differs between replicas.
 */
export class Namesakes {
  readonly #keys = new Interner();
  /** Some row of each group, by the id of its key. */
  #rows: Int32Array = new Int32Array();
  /** The next and the previous row of each row's ring, plus one; 0 if the row has no stream. */
  #links: Int32Array = new Int32Array();

  /** Some row of the group whose key is the first `end` bytes of `key`, or {@link absent}. */
  find(key: DataView, end: number): number {
    const id = this.#keys.find(key, 0, end);
    return id === absent ? absent : (this.#rows[id] ?? absent);
  }

  /**
   * The next row of a ring: the row itself if it is alone, and {@link absent} if it has no stream.
   */
  next(row: number): number {
    return (this.#links[2 * row] ?? 0) - 1;
  }

  add(key: DataView, end: number, row: number): void {
    const other = this.find(key, end);
    this.#links = withRoom(this.#links, 2 * row + 4);
    this.#link(row, other === absent ? row : this.next(other));
    if (other !== absent) return this.#link(other, row);
    const id = this.#keys.add(key, 0, end, this.#keys.searchedHash);
    this.#rows = withRoom(this.#rows, id + 1);
    this.#rows[id] = row;
  }

  remove(key: DataView, end: number, row: number): void {
    const id = this.#keys.find(key, 0, end);
    const next = this.next(row);
    this.#link((this.#links[2 * row + 1] ?? 0) - 1, next);
    this.#links[2 * row] = 0;
    if (next === row) this.#keys.remove(id);
    else this.#rows[id] = next;
  }

  #link(row: number, next: number): void {
    this.#links[2 * row] = next + 1;
    this.#links[2 * next + 1] = row + 1;
  }
}
