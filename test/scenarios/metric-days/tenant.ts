/** Stands for a receiver's tenant: decides which results are stored, and keeps count of them. */
import { isStaleMarker, type SeriesKey } from "@quorate/samples";

/** The start of the label value that marks a companion, as the manual gives it. */
export const companionPrefix = "quorate-late-";

export class Tenant {
  /** How many samples were not newer than the last one of their series. */
  outOfOrder = 0;
  /** How many requests the stored counters hold, totals and companions together. */
  requests = 0;
  readonly #limit: number;
  readonly #series = new Map<SeriesKey, { atMillis: number; value: number }>();

  /**
   * @param limit - With this many series, it refuses new ones and stores known ones, like Mimir.
   */
  constructor(limit = Infinity) {
    this.#limit = limit;
  }

  /** The number of stored series. */
  get series(): number {
    return this.#series.size;
  }

  /** The number of stored series that are companions. */
  get companions(): number {
    return [...this.#series.keys()].filter((key) => key.includes(companionPrefix)).length;
  }

  /** Whether the limit lets it store a series. */
  hasRoomFor(key: SeriesKey): boolean {
    return this.#series.has(key) || this.#series.size < this.#limit;
  }

  /** Takes a sample of a series that has room. @returns Whether it is in order. */
  store(key: SeriesKey, atMillis: number, value: number): boolean {
    const last = this.#series.get(key) ?? { atMillis: 0, value: 0 };
    if (atMillis <= last.atMillis) {
      this.outOfOrder += 1;
      return false;
    }
    const isValue = !isStaleMarker(value);
    if (isValue && key.includes("requests_total"))
      this.requests += value < last.value ? value : value - last.value;
    this.#series.set(key, { atMillis, value: isValue ? value : last.value });
    return true;
  }
}
