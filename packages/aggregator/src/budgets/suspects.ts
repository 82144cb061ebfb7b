import { decodeLabels, type SeriesKey } from "@quorate/samples";
import type { SeriesRef } from "../series/series-ref.ts";

/** The metric with the most rejected series, and its label with the most values; empty if none varies. */
export interface Suspect {
  readonly metric: string;
  readonly label: string;
}

const maxKeys = 256;
/** Longer label sets are kept only if there is no other. */
const maxKeyBytes = 2_048;
const periodMillis = 60_000;
/** A period with fewer series than this does not replace the suspect of the period before. */
const minKeys = 32;

/** Samples the rejected series of a pool by their hashes, to name the metric and the label behind them. */
export class Suspects {
  readonly #keys = new Map<number, SeriesKey>();
  /** Only series with a smaller hash are kept. It halves whenever there are too many. */
  #bound = 2 ** 32;
  #sinceMillis = -Infinity;
  #previous: Suspect | undefined;

  get suspect(): Suspect {
    if (this.#previous !== undefined && this.#keys.size < minKeys) return this.#previous;
    const all = [...this.#keys.values()].map((key) => decodeLabels(key));
    const byMetric = new Map<string, typeof all>();
    for (const labels of all) {
      const metric = labels.find(({ name }) => name === "__name__")?.value ?? "";
      byMetric.set(metric, [...(byMetric.get(metric) ?? []), labels]);
    }
    // The previous suspect counts double, so that an alert does not change its labels with each sample.
    const weightOf = (name: string, count: number): number =>
      name === this.#previous?.metric ? 2 * count : count;
    const metric = largest(byMetric, (name, { length }) => weightOf(name, length));
    const values = new Map<string, Set<string>>();
    for (const { name, value } of byMetric.get(metric)?.flat() ?? [])
      values.set(name, (values.get(name) ?? new Set<string>()).add(value));
    values.delete("le");
    return { metric, label: largest(values, (_, { size }) => size - 1) };
  }

  /** @param hash - The series' hash, from 0 to 2^32. */
  note(series: SeriesRef, hash: number, nowMillis: number): void {
    if (nowMillis - this.#sinceMillis > periodMillis) {
      const isRecent = nowMillis - this.#sinceMillis < 5 * periodMillis;
      this.#previous = isRecent ? this.suspect : undefined;
      [this.#sinceMillis, this.#bound] = [nowMillis, 2 ** 32];
      this.#keys.clear();
    }
    if (hash >= this.#bound || this.#keys.has(hash)) return;
    if (series.end - series.begin > maxKeyBytes && this.#keys.size > 0) return;
    if (this.#keys.set(hash, series.key()).size <= maxKeys) return;
    this.#bound /= 2;
    for (const each of this.#keys.keys()) if (each >= this.#bound) this.#keys.delete(each);
  }
}

/** The key with the largest weight above 0, the first in the alphabet among equals; empty if there is none. */
function largest<Value>(
  all: ReadonlyMap<string, Value>,
  weightOf: (key: string, value: Value) => number,
): string {
  let [best, most] = ["", 0];
  for (const [key, value] of all) {
    const weight = weightOf(key, value);
    if (weight > most || (weight === most && key < best)) [best, most] = [key, weight];
  }
  return best;
}
