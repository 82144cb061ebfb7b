import { decodeLabels, type SeriesKey } from "@quorate/samples";
import type { SeriesRef } from "../series/series-ref.ts";

/** The metric with the most rejected series, and the label that makes them new; empty if there is none. */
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

/** Samples the series of a pool, to name the metric and the label behind its rejections. */
export class Suspects {
  readonly #admitted = new KeySample();
  #rejected = new KeySample();
  #sinceMillis = -Infinity;
  #previous: Suspect | undefined;
  #named: Suspect | undefined;

  /**
   * Names the suspect, which stays until the next rejection. Call it soon after rejections: once their series
   * have found room, their labels no longer look new.
   */
  name(): Suspect {
    return (this.#named ??= this.#find());
  }

  /** Notes a rejected series. @param hash - The series' hash, from 0 to 2^32. */
  note(series: SeriesRef, hash: number, nowMillis: number): void {
    if (nowMillis - this.#sinceMillis > periodMillis) {
      const isRecent = nowMillis - this.#sinceMillis < 5 * periodMillis;
      this.#previous = isRecent ? this.name() : undefined;
      this.#sinceMillis = nowMillis;
      this.#rejected = new KeySample();
    }
    this.#rejected.add(series, hash);
    this.#named = undefined;
  }

  noteAdmitted(series: SeriesRef, hash: number): void {
    this.#admitted.add(series, hash);
  }

  #find(): Suspect {
    if (this.#previous !== undefined && this.#rejected.size < minKeys) return this.#previous;
    const all = this.#rejected.labelSets();
    const byMetric = new Map<string, typeof all>();
    for (const labels of all) {
      const metric = labels.find(({ name }) => name === "__name__")?.value ?? "";
      byMetric.set(metric, [...(byMetric.get(metric) ?? []), labels]);
    }
    // The previous suspect counts double, so that an alert does not change its labels with each sample.
    const weightOf = (name: string, count: number): number =>
      name === this.#previous?.metric ? 2 * count : count;
    const metric = largest(byMetric, (name, { length }) => weightOf(name, length));
    return { metric, label: this.#labelOf(byMetric.get(metric) ?? []) };
  }

  /** The label with the most values, among those whose values are mostly new to the pool if there are any. */
  #labelOf(rejected: readonly Labels[]): string {
    const known = valuesByLabel(this.#admitted.labelSets());
    const values = valuesByLabel(rejected);
    values.delete("__name__");
    values.delete("le");
    const isNew = (label: string): boolean =>
      2 *
        rejected
          .flat()
          .filter(({ name, value }) => name === label && known.get(name)?.has(value) !== true)
          .length >
      rejected.length;
    // A new pod also has a new instance and address, but operators know it by its name.
    const fresh = largest(values, (label, { size }) =>
      isNew(label) ? size + (label === "pod" ? 0.5 : 0) : 0,
    );
    return fresh === "" ? largest(values, (_, { size }) => size - 1) : fresh;
  }
}

type Labels = ReturnType<typeof decodeLabels>;

/** A bounded sample of series, chosen by their hashes. */
class KeySample {
  readonly #keys = new Map<number, SeriesKey>();
  /** Only series with a smaller hash are kept. It halves whenever there are too many. */
  #bound = 2 ** 32;

  get size(): number {
    return this.#keys.size;
  }

  labelSets(): readonly Labels[] {
    return [...this.#keys.values()].map((key) => decodeLabels(key));
  }

  add(series: SeriesRef, hash: number): void {
    if (hash >= this.#bound || this.#keys.has(hash)) return;
    if (series.end - series.begin > maxKeyBytes && this.#keys.size > 0) return;
    if (this.#keys.set(hash, series.key()).size <= maxKeys) return;
    this.#bound /= 2;
    for (const each of this.#keys.keys()) if (each >= this.#bound) this.#keys.delete(each);
  }
}

function valuesByLabel(series: readonly Labels[]): Map<string, Set<string>> {
  const values = new Map<string, Set<string>>();
  for (const { name, value } of series.flat())
    values.set(name, (values.get(name) ?? new Set<string>()).add(value));
  return values;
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
