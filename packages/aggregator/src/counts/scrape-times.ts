/**
 * Measures how often jobs and their metrics are scraped. A router sees only some samples of a
 * series, so all processes note the timestamps of the same one, that with the lowest hash, and the
 * collector merges them.
 */
import { type Census, joinKey, splitKey } from "./census.ts";

/** The timestamps of a series that one process notes in an epoch. */
const timesMax = 8;
/** `quoratectl rules suggest` assumes the same interval. */
const defaultSeconds = 15;
/** This interval plus the lateness must stay within Prometheus' five-minute lookback. */
const longestSeconds = 240;

/**
 * Notes the timestamps of one series of a cell. A cell without a metric stands for its whole job.
 */
export class ScrapeTimes {
  readonly #census: Census;
  readonly #cell: string;
  #hash = Infinity;
  #key = "";

  constructor(census: Census, cell: string) {
    this.#census = census;
    this.#cell = cell;
  }

  /** @returns Whether the series' next samples are wanted too. */
  add(hash: number, timesOf: () => readonly number[]): boolean {
    if (hash > this.#hash) return false;
    if (hash < this.#hash) {
      const { times } = this.#census.tables;
      if (times.get(this.#key)?.count === 1) times.delete(this.#key);
      this.#hash = hash;
      this.#key = joinKey(String(hash), this.#cell);
    }
    const sketch = this.#census.sketchOf("times", this.#key);
    if (sketch === undefined) return false;
    for (const atMillis of timesOf().slice(0, timesMax - sketch.count)) sketch.add(atMillis | 0);
    return sketch.count < timesMax;
  }
}

/**
 * The usual time between the samples of a metric in a job, or else of that job, rounded to seconds.
 */
export function scrapeMillisOf({ tables }: Census, metric: string, job: string): number {
  const medianOf = (cell: string): number | undefined => {
    const gaps = [...tables.times].flatMap(([key, sketch]) => {
      const times = splitKey(key)[1] === cell ? sketch.sorted() : [];
      return times.slice(1).map((atMillis, index) => atMillis - (times[index] ?? 0));
    });
    return gaps.sort((one, other) => one - other)[(gaps.length - 1) >> 1];
  };
  const millis = medianOf(joinKey(metric, job)) ?? medianOf(joinKey("", job));
  const seconds = millis === undefined ? defaultSeconds : Math.round(millis / 1_000);
  return 1_000 * Math.min(longestSeconds, Math.max(1, seconds));
}
