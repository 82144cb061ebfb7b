import type { NativeHistogram, SeriesKey } from "@quorate/samples";
import { map, text } from "../../model/record-codec.ts";
import { hasMixedBuckets, sumOfActive } from "../histogram-total.ts";
import { histogramCodec } from "../value-codecs.ts";
import type { Accumulator, OutputKind } from "./accumulator.ts";

const codec = map(text, histogramCodec);

/**
 * Creates the kind that sums native histograms, which is the only aggregation that rules support
 * for them.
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
      if (consumes !== "increase") return void this.#bySeries.set(series, histogram);
      // A series can change to or from custom buckets within a window, so those are collected
      // separately.
      const id = histogram.customValues === undefined ? series : `${series}\0`;
      const before = this.#bySeries.get(id);
      this.#bySeries.set(id, before === undefined ? histogram : sumOfActive([before, histogram]));
    }

    hasMixedBuckets(): boolean {
      return hasMixedBuckets([...this.#bySeries.values()]);
    }

    result(): NativeHistogram | undefined {
      if (this.#bySeries.size === 0) return undefined;
      // A sum of floats depends on the order, and replicas must agree, so the series are sorted.
      const inOrder = [...this.#bySeries].sort(([a], [b]) => (a < b ? -1 : 1));
      // Once an input has observed NaN or Inf, the increase of its `sum` is unknown. It is left out
      // of the total `sum`.
      const known = inOrder.map(([, each]) =>
        consumes === "increase" && !Number.isFinite(each.sum) ? { ...each, sum: 0 } : each,
      );
      return sumOfActive(known);
    }

    save(): unknown {
      return codec.write(this.#bySeries);
    }
  };
}
