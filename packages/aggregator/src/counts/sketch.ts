/**
 * Counts distinct 32-bit hashes in bounded memory. A sketch keeps the hashes themselves while they
 * are few, and then becomes a HyperLogLog of the same size. It depends only on the set of its
 * hashes, so sketches can be merged in any order, and any number of times.
 *
 * The estimator needs no tables of bias. It is that of Otmar Ertl, "New cardinality estimation
 * algorithms for HyperLogLog sketches" (2017).
 */
export class Sketch {
  readonly #precision: number;
  /**
   * An open-addressing table of the hashes, at most half full; 0 marks a free slot. A census has
   * up to 200,000 sketches, and so many typed arrays would keep the garbage collector busy.
   */
  #hashes = [0, 0, 0, 0];
  #size = 0;
  #registers: Uint8Array | undefined;

  /**
   * @param precision - The sketch takes up to 2^precision bytes, and is exact up to an eighth as
   *   many hashes. Beyond that, its standard error is 1.04 / sqrt(2^precision).
   */
  constructor(precision: number) {
    this.#precision = precision;
  }

  /** The number of distinct hashes. @remarks O(2^precision) once it is an estimate. */
  get count(): number {
    if (this.#registers === undefined) return this.#size;
    const size = this.#registers.length;
    const rankMax = 33 - this.#precision;
    ranks.fill(0);
    for (const rank of this.#registers) ranks[rank] = (ranks[rank] ?? 0) + 1;
    let sum = 0;
    for (let rank = rankMax; rank >= 1; rank--) sum = (sum + (ranks[rank] ?? 0)) / 2;
    sum += size * sigma((ranks[0] ?? 0) / size);
    return Math.round((size * size) / (2 * Math.LN2 * sum));
  }

  /** The number of bytes that {@link Sketch.write} writes. */
  get encodedBytes(): number {
    return this.#registers?.length ?? 4 * this.#size;
  }

  /** The hashes in ascending order; none once the count is an estimate. */
  sorted(): readonly number[] {
    return this.#hashes.filter((hash) => hash !== 0).sort((one, other) => one - other);
  }

  /** @param hash - Its bits must be well mixed. */
  // Hot: test/bench/aggregator.
  add(hash: number): void {
    const registers = this.#registers;
    const kept = hash === 0 ? 1 : hash | 0;
    if (registers !== undefined) {
      const precision = this.#precision;
      const index = kept >>> (32 - precision);
      const rank = Math.clz32((kept << precision) | (1 << (precision - 1))) + 1;
      if (rank > (registers[index] ?? 0)) registers[index] = rank;
      return;
    }
    const hashes = this.#hashes;
    const mask = hashes.length - 1;
    let slot = kept & mask;
    for (; hashes[slot] !== 0; slot = (slot + 1) & mask) if (hashes[slot] === kept) return;
    hashes[slot] = kept;
    if (2 * ++this.#size > hashes.length) this.#grow(4 * hashes.length);
  }

  /** Writes the registers, or the hashes, which always take fewer bytes. */
  write(into: Buffer, begin: number): void {
    if (this.#registers !== undefined) return into.set(this.#registers, begin);
    let at = begin;
    for (const hash of this.#hashes) if (hash !== 0) at = into.writeInt32LE(hash, at);
  }

  /** Adds what a sketch of the same precision has written. */
  merge(from: Buffer, begin: number, end: number): void {
    if (end - begin !== 1 << this.#precision) {
      for (let at = begin; at + 4 <= end; at += 4) this.add(from.readInt32LE(at));
      return;
    }
    if (this.#registers === undefined) this.#grow(Infinity);
    const registers = this.#registers ?? new Uint8Array();
    for (let index = 0; index < registers.length; index++) {
      const rank = from[begin + index] ?? 0;
      if (rank > (registers[index] ?? 0)) registers[index] = rank;
    }
  }

  #grow(slots: number): void {
    const hashes = this.#hashes;
    const slotsMax = 1 << (this.#precision - 2);
    const isExact = hashes.length < slotsMax && slots < Infinity;
    this.#hashes = isExact ? Array<number>(Math.min(slots, slotsMax)).fill(0) : noHashes;
    if (!isExact) this.#registers = new Uint8Array(1 << this.#precision);
    this.#size = 0;
    for (const hash of hashes) if (hash !== 0) this.add(hash);
  }
}

const noHashes: number[] = [];
/** How many registers of a sketch have each rank. */
const ranks = new Int32Array(256);

/** Ertl's correction for the share of registers that are still 0. */
function sigma(share: number): number {
  if (share === 1) return Infinity;
  let sum = share;
  for (let power = share * share, weight = 1; power > 1e-18; power *= power, weight *= 2)
    sum += power * weight;
  return sum;
}
