import { list, map, number, text } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

/**
 * Three numbers for each sample of a series, in order of arrival: timestamp, value, and 1 for a
 * staleness marker or else 0.
 */
const codec = map(text, list(number));

/**
 * Keeps the raw samples of each input series, for a feeder that needs them in time order. They are
 * only appended while the window is open: an object for each series would live long enough to be
 * copied by the garbage collector.
 */
export class SeriesSamples implements Accumulator {
  static readonly consumes = "series";
  readonly #series: string[] = [];
  readonly #times: number[] = [];
  readonly #values: number[] = [];
  /** The places of the staleness markers in those arrays. */
  #markers: Set<number> | undefined;

  constructor(_types: unknown, saved?: unknown) {
    if (saved === undefined) return;
    for (const [series, numbers] of codec.read(saved))
      for (let at = 0; at < numbers.length; at += 3)
        this.addSample(series, numbers[at] ?? 0, numbers[at + 1] ?? 0, numbers[at + 2] === 1);
  }

  get isEmpty(): boolean {
    return this.#series.length === 0;
  }

  add(): void {
    // Unused: samples arrive through `addSample`, together with their series.
  }

  addSample(series: string, atMillis: number, value: number, isMarker: boolean): void {
    if (isMarker) (this.#markers ??= new Set()).add(this.#series.length);
    this.#series.push(series);
    this.#times.push(atMillis);
    this.#values.push(value);
  }

  /** The places of each series' samples, in order of arrival. */
  placesBySeries(): ReadonlyMap<string, readonly number[]> {
    const bySeries = new Map<string, number[]>();
    this.#series.forEach((series, place) => {
      const places = bySeries.get(series);
      if (places === undefined) bySeries.set(series, [place]);
      else places.push(place);
    });
    return bySeries;
  }

  millisAt(place: number): number {
    return this.#times[place] ?? 0;
  }

  valueAt(place: number): number {
    return this.#values[place] ?? 0;
  }

  isMarkerAt(place: number): boolean {
    return this.#markers?.has(place) === true;
  }

  result(): undefined {
    return undefined;
  }

  save(): unknown {
    const bySeries = new Map<string, number[]>();
    for (const [series, places] of this.placesBySeries()) {
      const numbers: number[] = [];
      for (const place of places)
        numbers.push(this.millisAt(place), this.valueAt(place), Number(this.isMarkerAt(place)));
      bySeries.set(series, numbers);
    }
    return codec.write(bySeries);
  }
}
