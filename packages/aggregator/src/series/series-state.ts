import { absent } from "./interner.ts";

/** The bits of {@link SeriesState.flags}. Checkpoints store them, so their values must not change. */
export const seriesFlags = {
  /** The series' last sample was a staleness marker. */
  hasEnded: 1,
  /**
   * The counter has had only one value so far. That value counts as an increase if the next sample shows
   * that the counter has just begun.
   */
  mayBeNew: 2,
  /** The baseline was set to 0 because the next sample's start time shows a counter reset. */
  hasRestarted: 4,
  /**
   * The state was migrated from checkpoint format 1, which kept neither earlier samples nor whether the
   * series is stale.
   */
  mayHaveEnded: 8,
} as const;

/** The state of an input series after one of its samples. */
export class SeriesState {
  /** The timestamp of the last sample; -Infinity before the first one. */
  lastMillis: number = -Infinity;
  lastValue: number = Number.NaN;
  /** The last finite value, from which a counter's next increase is measured; NaN if there is none. */
  baseline: number = Number.NaN;
  /** A combination of {@link seriesFlags}. */
  flags = 0;
  /**
   * The id of the series' binding (its list of outputs). In a copy that `History` keeps of an earlier
   * state, it is the series' row instead.
   */
  owner: number = absent;
  /** The index of the series' previous state in the ring buffer of `History`. */
  previous: number = absent;
}

const stateBytes = 32;

/** An array of {@link SeriesState}s, packed into one block of memory at 32 bytes each. */
// Hot: test/bench/aggregator.
export class StateArray {
  /** Two views of the same memory. A state is three doubles followed by two 32-bit integers. */
  #numbers: Float64Array;
  #integers: Int32Array;

  /** Takes over the bytes of a snapshot without copying. Their offset must be a multiple of 8. */
  constructor(image: Uint8Array = new Uint8Array()) {
    const { buffer, byteOffset, length } = image;
    this.#numbers = new Float64Array(buffer, byteOffset, length >>> 3);
    this.#integers = new Int32Array(buffer, byteOffset, length >>> 2);
  }

  get capacity(): number {
    return this.#numbers.length >>> 2;
  }

  grow(capacity: number): void {
    const larger = new Int32Array((capacity * stateBytes) / 4);
    larger.set(this.#integers);
    this.#integers = larger;
    this.#numbers = new Float64Array(larger.buffer);
  }

  lastMillisAt(at: number): number {
    return this.#numbers[4 * at] ?? -Infinity;
  }

  ownerAt(at: number): number {
    return (this.#integers[8 * at + 6] ?? 0) >> 4;
  }

  read(at: number, into: SeriesState): SeriesState {
    const numbers = this.#numbers;
    const packed = this.#integers[8 * at + 6] ?? 0;
    into.lastMillis = numbers[4 * at] ?? 0;
    into.lastValue = numbers[4 * at + 1] ?? 0;
    into.baseline = numbers[4 * at + 2] ?? 0;
    into.flags = packed & 15;
    into.owner = packed >> 4;
    into.previous = this.#integers[8 * at + 7] ?? 0;
    return into;
  }

  write(at: number, state: SeriesState, owner: number): void {
    const numbers = this.#numbers;
    numbers[4 * at] = state.lastMillis;
    numbers[4 * at + 1] = state.lastValue;
    numbers[4 * at + 2] = state.baseline;
    this.#integers[8 * at + 6] = (owner << 4) | state.flags;
    this.#integers[8 * at + 7] = state.previous;
  }

  /** The bytes of the first `count` states, not copied. */
  bytes(count: number): Uint8Array {
    const { buffer, byteOffset } = this.#numbers;
    return new Uint8Array(buffer, byteOffset, count * stateBytes);
  }
}
