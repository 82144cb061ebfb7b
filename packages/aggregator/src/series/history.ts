import { absent } from "./interner.ts";
import { SeriesState, StateArray } from "./series-state.ts";

/** 32 MiB: at a million series, one earlier state of each. */
const maxEntries = 2 ** 20;
/** In place of an entry: the state of a series without a sample. It is stored. */
const blank = -2;

/**
 * The states that series were in before their recent samples, so that a sample that comes out of order
 * can be told from a repetition and put in its place. All series share one ring, in which each state
 * points to the one before it. The ring grows while it is too short for the time that it is to cover.
 */
export class History {
  readonly #entries: StateArray;
  #next: number;
  /** When the present round through the ring began, by the time of a sample. */
  #roundMillis: number;

  constructor(image?: { readonly entries: Uint8Array; readonly next: number }) {
    this.#entries = new StateArray(image?.entries);
    this.#next = image?.next ?? 0;
    this.#roundMillis = this.#entries.lastMillisAt(0);
  }

  /**
   * Keeps a state, which then points to its copy.
   *
   * @param atMillis - Time of the sample that follows it.
   * @param neededMillis - What is from that time or later should not be overwritten yet.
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

  /** The state before another one; undefined if it is no longer known. */
  before(row: number, { previous, lastMillis }: SeriesState): SeriesState | undefined {
    if (previous === absent) return undefined;
    if (previous === blank) return new SeriesState();
    const state = this.#entries.read(previous, new SeriesState());
    return state.owner === row && state.lastMillis < lastMillis ? state : undefined;
  }

  /**
   * Not copied. What is pushed while it is read replaces the oldest states, and fails the check of
   * {@link History.before} until the journal pushes it again.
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
