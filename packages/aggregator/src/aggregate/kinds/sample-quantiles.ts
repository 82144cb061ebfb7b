import { shareOf, type Statistic } from "@quorate/planner";
import { sketchCodec } from "../value-codecs.ts";
import { addToSketch, createSketch, quantileOf, type QuantileSketch } from "../quantile-sketch.ts";
import type { Accumulator } from "./accumulator.ts";

/** Quantiles are exact for up to this many samples, as vmagent's are. */
const maxExactValues = 1_000;

/** Quantiles of the samples in a window, defined as in vmagent: the sample nearest to the rank. */
export class SampleQuantiles implements Accumulator {
  static readonly consumes = "samples";
  readonly #sketch: QuantileSketch;

  constructor(_types: unknown, saved?: unknown) {
    this.#sketch = saved === undefined ? createSketch() : sketchCodec.read(saved);
  }

  add(value: number, weight: number): void {
    if (!Number.isNaN(value)) addToSketch(this.#sketch, value, weight, maxExactValues);
  }

  result(type: Statistic): number | undefined {
    const { count } = this.#sketch;
    if (count === 0) return undefined;
    const index = Math.floor((shareOf(type) ?? 0) * (count - 1) + 0.5);
    return quantileOf(this.#sketch, (index + 0.5) / count);
  }

  save(): unknown {
    return sketchCodec.write(this.#sketch);
  }
}
