import { list, map, number, text } from "../../model/record-codec.ts";
import type { Accumulator } from "./accumulator.ts";

const codec = map(text, list(number));

/** Keeps the raw samples of each input series, for a feeder that needs them in time order. */
export class SeriesSamples implements Accumulator {
  static readonly consumes = "series";
  /**
   * Three numbers for each sample, in order of arrival: timestamp, value, and 1 for a staleness
   * marker or else 0.
   */
  readonly bySeries: Map<string, number[]>;

  constructor(_types: unknown, saved?: unknown) {
    this.bySeries = saved === undefined ? new Map() : codec.read(saved);
  }

  add(): void {
    // Unused: samples arrive through `addSample`, together with their series.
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
