import { absent, type Blocks, reserve } from "./interner.ts";

/**
 * The bits of {@link SeriesState.flags}. Checkpoints store them, so their values must not change.
 */
export const seriesFlags = {
  /** The series' last sample was a staleness marker. */
  hasEnded: 1,
  /**
   * The counter has had only one value since its start time, or only a 0, which may mark that time.
   */
  mayBeNew: 2,
  /** The baseline was set to 0 because the next sample's start time shows a counter reset. */
  hasRestarted: 4,
  /**
   * The state was migrated from checkpoint format 1, which kept neither earlier samples nor whether
   * the series is stale.
   */
  mayHaveEnded: 8,
} as const;

/** The state of an input series after one of its samples. */
export class SeriesState {
  /** The timestamp of the last sample; -Infinity before the first one. */
  lastMillis: number = -Infinity;
  lastValue: number = Number.NaN;
  /**
   * The timestamp of the last sample before the series' staleness markers. It is NaN if the series
   * has not ended, and in the checkpoints of 0.2.0 and earlier.
   */
  beforeMarkerMillis: number = Number.NaN;
  /**
   * The last finite value, from which a counter's next increase is measured; NaN if there is none.
   * A series of OTLP deltas needs none, and keeps the `deltaId` of its last sample here.
   */
  baseline: number = Number.NaN;
  /** A combination of {@link seriesFlags}. */
  flags = 0;
  /**
   * The id of the series' binding (its list of outputs). In a copy that `History` keeps of an
   * earlier state, it is the series' row instead.
   */
  owner: number = absent;
  /** The index of the series' previous state in the ring buffer of `History`. */
  previous: number = absent;
  /**
   * The time between the series' last two samples, rounded by {@link noteInterval}; 0 if unknown. A
   * staleness marker counts as a sample only while it is unknown.
   */
  intervalMillis = 0;
  /** Whether its last two intervals agree, as they do for a target that is scraped. */
  isRegular = false;
}

/** The part of a series' state that says how often it is scraped. */
export type Cadence = Pick<SeriesState, "intervalMillis" | "isRegular">;

/**
 * Records the time between a series' last two samples. It is rounded up by at most 6 %, to what can
 * be stored.
 */
export function noteInterval(cadence: Cadence, millis: number): void {
  cadence.isRegular = Math.abs(millis - cadence.intervalMillis) < cadence.intervalMillis / 4;
  cadence.intervalMillis = intervalOf(codeOf(millis));
}

const stateBytes = 32;
/** A block of a snapshot has 2 ** 15 states, or 1 MiB. */
const blockBits = 15;
/** The bits that an index in the history needs. The bits above them hold the cadence. */
const historyBits = 21;

/** Encodes an interval as a floating-point number of 9 bits, 4 of them the mantissa. 0 stays 0. */
function codeOf(intervalMillis: number): number {
  if (intervalMillis === 0) return 0;
  const millis = Math.max(16, Math.min(intervalMillis, 2 ** 29)) | 0;
  const shift = 27 - Math.clz32(millis);
  return 1 + (shift << 4) + ((millis >> shift) & 15);
}

/** The longest interval with a code. */
function intervalOf(code: number): number {
  return code === 0 ? 0 : ((17 + ((code - 1) & 15)) << ((code - 1) >> 4)) - 1;
}

/**
 * Whether a state is that of a staleness marker. It has no value, so `beforeMarkerMillis` is stored
 * in its place.
 */
function isMarker(flags: number): boolean {
  return (flags & (seriesFlags.hasEnded | seriesFlags.mayHaveEnded)) === seriesFlags.hasEnded;
}

/** An array of {@link SeriesState}s, packed into one block of memory at 32 bytes each. */
// Hot: test/bench/aggregator.
export class StateArray {
  /** Two views of the same memory. A state is three doubles followed by two 32-bit integers. */
  #numbers: Float64Array;
  #integers: Int32Array;
  /**
   * The states that a snapshot has yet to read, and the copies of their blocks that have changed
   * since.
   */
  #unsavedBegin = 0;
  #unsavedEnd = 0;
  #copies: (Uint8Array | undefined)[] = [];

  /** Takes over the bytes of a snapshot, and the rest of their buffer. Their offset must be 0. */
  constructor(image: Uint8Array = new Uint8Array()) {
    const { buffer, byteOffset, length } = image;
    this.#numbers = new Float64Array(buffer, byteOffset, length >>> 3);
    this.#integers = new Int32Array(buffer, byteOffset, length >>> 2);
  }

  get capacity(): number {
    return this.#numbers.length >>> 2;
  }

  grow(capacity: number): void {
    const sizeBytes = capacity * stateBytes;
    let { buffer } = this.#integers;
    if (buffer.byteLength < sizeBytes) {
      buffer = reserve(sizeBytes);
      new Int32Array(buffer).set(this.#integers);
    }
    this.#integers = new Int32Array(buffer, 0, sizeBytes / 4);
    this.#numbers = new Float64Array(buffer, 0, sizeBytes / 8);
  }

  lastMillisAt(at: number): number {
    return this.#numbers[4 * at] ?? -Infinity;
  }

  hasEndedAt(at: number): boolean {
    return ((this.#integers[8 * at + 6] ?? 0) & seriesFlags.hasEnded) !== 0;
  }

  hasFlagsAt(at: number): boolean {
    return ((this.#integers[8 * at + 6] ?? 0) & 15) !== 0;
  }

  /** Whether a series' next sample is not due before a time, as far as its interval is known. */
  isOnTimeAt(at: number, endMillis: number): boolean {
    const code = ((this.#integers[8 * at + 7] ?? 0) + 2) >> historyBits;
    return (code & 1) === 0 || this.lastMillisAt(at) + intervalOf(code >> 1) >= endMillis;
  }

  /**
   * Finds the first state from `begin` on that is not on time at `endMillis`, or has no sample in
   * the window before. Those older than `maxAgeMillis` do not count.
   * @returns `end` if there is none.
   */
  // Hot: once for each series and window, while requests wait. V8 compiles a generator's loop
  // badly.
  findBehind(
    begin: number,
    end: number,
    endMillis: number,
    windowMillis: number,
    maxAgeMillis: number,
  ): number {
    for (let at = begin; at < end; at++) {
      const ageMillis = endMillis - this.lastMillisAt(at);
      if (ageMillis <= 0 || ageMillis > maxAgeMillis) continue;
      if (ageMillis > windowMillis || !this.isOnTimeAt(at, endMillis)) return at;
    }
    return end;
  }

  ownerAt(at: number): number {
    return (this.#integers[8 * at + 6] ?? 0) >> 4;
  }

  read(at: number, into: SeriesState): SeriesState {
    const numbers = this.#numbers;
    const packed = this.#integers[8 * at + 6] ?? 0;
    into.lastMillis = numbers[4 * at] ?? 0;
    const second = numbers[4 * at + 1] ?? 0;
    into.lastValue = isMarker(packed) ? Number.NaN : second;
    into.beforeMarkerMillis = isMarker(packed) ? second : Number.NaN;
    into.baseline = numbers[4 * at + 2] ?? 0;
    into.flags = packed & 15;
    into.owner = packed >> 4;
    const link = this.#integers[8 * at + 7] ?? 0;
    const code = (link + 2) >> historyBits;
    into.previous = link - (code << historyBits);
    into.intervalMillis = intervalOf(code >> 1);
    into.isRegular = (code & 1) === 1;
    return into;
  }

  write(at: number, state: SeriesState, owner: number): void {
    if (at < this.#unsavedEnd && at >= this.#unsavedBegin)
      this.#copies[at >> blockBits] ??= this.#block(at >> blockBits).slice();
    const numbers = this.#numbers;
    numbers[4 * at] = state.lastMillis;
    numbers[4 * at + 1] = isMarker(state.flags) ? state.beforeMarkerMillis : state.lastValue;
    numbers[4 * at + 2] = state.baseline;
    this.#integers[8 * at + 6] = (owner << 4) | state.flags;
    const code = 2 * codeOf(state.intervalMillis) + (state.isRegular ? 1 : 0);
    this.#integers[8 * at + 7] = state.previous + (code << historyBits);
  }

  /** The bytes of the first `count` states, not copied. */
  bytes(count: number): Uint8Array {
    const { buffer, byteOffset } = this.#numbers;
    return new Uint8Array(buffer, byteOffset, count * stateBytes);
  }

  /**
   * The bytes that the first `count` states have now. A block is copied only if it changes before
   * it is read, so the caller must be done with one before it writes a state or asks for the next.
   */
  snapshot(count: number): Blocks {
    this.#unsavedBegin = 0;
    this.#unsavedEnd = count;
    this.#copies = [];
    return { totalBytes: count * stateBytes, blocks: this.#unsavedBlocks() };
  }

  *#unsavedBlocks(): Generator<Uint8Array> {
    for (let block = 0; this.#unsavedBegin < this.#unsavedEnd; block++) {
      const copy = this.#copies[block];
      this.#unsavedBegin += 1 << blockBits;
      yield copy ?? this.#block(block);
      this.#copies[block] = undefined;
    }
  }

  #block(block: number): Uint8Array {
    const sizeBytes = stateBytes << blockBits;
    return this.bytes(this.#unsavedEnd).subarray(block * sizeBytes, (block + 1) * sizeBytes);
  }
}
