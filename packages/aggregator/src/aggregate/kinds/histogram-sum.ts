import { type NativeHistogram, type SeriesKey, sumOfHistograms } from "@quorate/samples";
import { map, text } from "../../model/record-codec.ts";
import { histogramCodec } from "../value-codecs.ts";
import type { Accumulator, OutputKind } from "./accumulator.ts";

const codec = map(text, histogramCodec);

/**
 * Creates the kind that sums native histograms, which is the only aggregation that rules support for
 * them.
 */
export function histogramSum(consumes: OutputKind["consumes"]): OutputKind {
  return class HistogramSum implements Accumulator {
    static readonly consumes = consumes;
    readonly #bySeries: Map<SeriesKey, NativeHistogram>;

    constructor(_types: unknown, saved?: unknown) {
      this.#bySeries = saved === undefined ? new Map() : codec.read(saved);
    }

    add(): void {
      // The tracker also reports each histogram's count as a number, which is not needed here.
    }

    addHistogram(histogram: NativeHistogram, series: SeriesKey): void {
      const before = consumes === "increase" ? this.#bySeries.get(series) : undefined;
      const sum = before === undefined ? histogram : sumOfHistograms([before, histogram]);
      this.#bySeries.set(series, sum);
    }

    result(): NativeHistogram | undefined {
      if (this.#bySeries.size === 0) return undefined;
      // A sum of floats depends on the order, and replicas must agree, so the series are sorted.
      const inOrder = [...this.#bySeries].sort(([a], [b]) => (a < b ? -1 : 1));
      // Once an input has observed NaN or Inf, the increase of its `sum` is unknown. It is left out of
      // the total `sum`.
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
