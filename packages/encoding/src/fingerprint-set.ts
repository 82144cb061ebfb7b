/**
 * Remembers which byte strings or texts it has seen, in 16 to 32 bytes each, however long they are.
 *
 * It keeps 64 bits of a hash. Among a million keys, two are taken for one with a probability of 3
 * in 10^8. The hash is not made to withstand keys that are chosen to collide.
 */
export class FingerprintSet {
  /** Pairs of halves; the first half of a fingerprint is never 0. */
  #slots = new Int32Array(2 * 1_024);
  #size = 0;
  #high = 0;
  #low = 0;

  get size(): number {
    return this.#size;
  }

  /** Begins a key. Its parts follow, and then {@link has} or {@link add}. */
  begin(): this {
    this.#high = 0x243f6a88;
    this.#low = 0x13198a2e;
    return this;
  }

  /** Appends a text to the key. Where it ends is part of the key. */
  text(text: string): this {
    for (let at = 0; at < text.length; at++) this.#mix(text.charCodeAt(at));
    this.#mix(0x10000);
    return this;
  }

  /** Appends the bytes from `begin` until before `end` to the key. */
  bytes(bytes: Uint8Array, begin: number, end: number): this {
    for (let at = begin; at < end; at++) this.#mix(bytes[at] ?? 0);
    this.#mix(0x10000);
    return this;
  }

  has(): boolean {
    return this.#slots[this.#find(this.#high || 1, this.#low)] !== 0;
  }

  /** @returns Whether the key is new. */
  add(): boolean {
    if (!this.#put(this.#high || 1, this.#low)) return false;
    if (++this.#size * 4 > this.#slots.length) this.#grow();
    return true;
  }

  #mix(unit: number): void {
    const high = Math.imul(this.#high ^ unit, 0x9e3779b1);
    const low = Math.imul(this.#low + unit, 0x85ebca77);
    this.#high = high ^ (high >>> 15);
    this.#low = low ^ (low >>> 13) ^ high;
  }

  /** The place of a fingerprint, or the free one where it belongs. */
  #find(high: number, low: number): number {
    const slots = this.#slots;
    const mask = slots.length - 2;
    let at = (low << 1) & mask;
    while (slots[at] !== 0 && (slots[at] !== high || slots[at + 1] !== low)) at = (at + 2) & mask;
    return at;
  }

  #put(high: number, low: number): boolean {
    const at = this.#find(high, low);
    if (this.#slots[at] !== 0) return false;
    this.#slots[at] = high;
    this.#slots[at + 1] = low;
    return true;
  }

  #grow(): void {
    const before = this.#slots;
    this.#slots = new Int32Array(2 * before.length);
    for (let at = 0; at < before.length; at += 2)
      if (before[at] !== 0) this.#put(before[at] ?? 0, before[at + 1] ?? 0);
  }
}
