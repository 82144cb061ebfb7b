import { absent } from "./interner.ts";
import { SeriesState, StateArray } from "./series-state.ts";

/**
 * The most entries in the ring buffer of earlier series states: 32 MiB, or one for each of a
 * million series.
 */
const maxEntries = 2 ** 20;
/** A value of `previous` that says the series had no sample before. Checkpoints store it. */
const blank = -2;

/**
 * The states that series had before their recent samples. With them, an out-of-order sample can be
 * told from a repeated one, and be inserted in its place.
 *
 * All series share one ring buffer, in which each state points to the previous state of its series.
 * The ring grows as long as it is too short for the time that it must cover.
 */
export class History {
  readonly #entries: StateArray;
  #next: number;
  /** The sample timestamp at which writing last began at the start of the ring. */
  #roundMillis: number;

  constructor(image?: { readonly entries: Uint8Array; readonly next: number }) {
    this.#entries = new StateArray(image?.entries);
    this.#next = image?.next ?? 0;
    this.#roundMillis = this.#entries.lastMillisAt(0);
  }

  /**
   * Saves a copy of a state in the ring, and makes `state.previous` point to the copy.
   *
   * @param atMillis - The timestamp of the sample that is about to change the state.
   * @param neededMillis - States saved at or after this time should not be overwritten yet.
   */
  // Hot: test/bench/aggregator.
  push(row: number, state: SeriesState, atMillis: number, neededMillis: number): void {
    if (state.lastMillis === -Infinity && state.flags === 0) {
      state.previous = blank;
      return;
    }
    const entries = this.#entries;
    if (this.#next === entries.capacity) this.#wrap(neededMillis);
    if (this.#next === 0) this.#roundMillis = atMillis;
    entries.write(this.#next, state, row);
    state.previous = this.#next++;
  }

  /** The state that a series had before the given one; undefined if it has been overwritten. */
  before(row: number, { previous, lastMillis, baseline }: SeriesState): SeriesState | undefined {
    if (previous === absent) return undefined;
    if (previous === blank) return new SeriesState();
    const state = this.#entries.read(previous, new SeriesState());
    // Deltas of the same millisecond are ordered by their ids, which `baseline` holds.
    const isEarlier =
      state.lastMillis < lastMillis ||
      (state.lastMillis === lastMillis && state.baseline < baseline);
    return state.owner === row && isEarlier ? state : undefined;
  }

  /**
   * The ring's bytes for a checkpoint, not copied. States pushed while they are being saved
   * overwrite the oldest ones. After a restore, {@link History.before} ignores those until the
   * journal's replay pushes them again.
   */
  image(): { readonly entries: Uint8Array; readonly next: number } {
    return { entries: this.#entries.bytes(this.#entries.capacity), next: this.#next };
  }

  #wrap(neededMillis: number): void {
    const entries = this.#entries;
    const { capacity } = entries;
    const isShort = capacity === 0 || this.#roundMillis >= neededMillis;
    if (isShort && capacity < maxEntries) entries.grow(Math.max(1024, 2 * capacity));
    else this.#next = 0;
  }
}
