import { list, map, number, text } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

const codec = map(text, list(number));

/** Keeps the samples of each series, for a feed that needs them in order. */
export class SeriesSamples implements Accumulator {
  static readonly consumes = "series";
  /** For each sample, in the order of arrival: its time, its value, and 1 if it is a staleness marker. */
  readonly bySeries: Map<string, number[]>;

  constructor(_types: unknown, saved?: unknown) {
    this.bySeries = saved === undefined ? new Map() : codec.read(saved);
  }

  add(): void {
    // Samples come with their series.
  }

  addSample(series: string, atMillis: number, value: number, isMarker: boolean): void {
    const samples = this.bySeries.get(series);
    if (samples === undefined) this.bySeries.set(series, [atMillis, value, Number(isMarker)]);
    else samples.push(atMillis, value, Number(isMarker));
  }

  result(): undefined {
    return undefined;
  }

  save(): unknown {
    return codec.write(this.bySeries);
  }
}
