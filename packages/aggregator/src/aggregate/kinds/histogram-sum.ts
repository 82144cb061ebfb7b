import { type NativeHistogram, type SeriesKey, sumOfHistograms } from "@quorate/samples";
import { map, text } from "../../model/record-codec.ts";
import { histogramCodec } from "../value-codecs.ts";
import type { Accumulator, OutputKind } from "./accumulator.ts";

const codec = map(text, histogramCodec);

/** The sum of native histograms. Nothing else that rules can ask for has a meaning for them. */
export function histogramSum(consumes: OutputKind["consumes"]): OutputKind {
  return class HistogramSum implements Accumulator {
    static readonly consumes = consumes;
    readonly #bySeries: Map<SeriesKey, NativeHistogram>;

    constructor(_types: unknown, saved?: unknown) {
      this.#bySeries = saved === undefined ? new Map() : codec.read(saved);
    }

    add(): void {
      // Numbers of a series with histograms only stand for their times.
    }

    addHistogram(histogram: NativeHistogram, series: SeriesKey): void {
      const before = consumes === "increase" ? this.#bySeries.get(series) : undefined;
      const sum = before === undefined ? histogram : sumOfHistograms([before, histogram]);
      this.#bySeries.set(series, sum);
    }

    result(): NativeHistogram | undefined {
      if (this.#bySeries.size === 0) return undefined;
      // Fractions give the same sum only in the same order, and replicas have to agree.
      const inOrder = [...this.#bySeries].sort(([a], [b]) => (a < b ? -1 : 1));
      // A source that has observed NaN or Inf no longer says what it adds to the sum. The others do.
      const known = inOrder.map(([, each]) =>
        consumes === "increase" && !Number.isFinite(each.sum) ? { ...each, sum: 0 } : each,
      );
      return sumOfHistograms(known);
    }

    save(): unknown {
      return codec.write(this.#bySeries);
    }
  };
}
