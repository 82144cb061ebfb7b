/**
 * An estimate of how far a part of an expression can be off, and the arithmetic on such estimates.
 *
 * A part's value is taken as `factor * core + added`, where only the core depends on series. The
 * core is off by a product of {@link Bias}es, so that equal biases above and below a fraction bar
 * cancel.
 */
import type { Stream } from "./result-age.ts";

/** The error of one function of a range, such as `rate()`, over results. */
export interface Bias {
  /** The call's text, for messages. */
  readonly text: string;
  readonly rangeMillis: number;
  /** The part of the range that can go uncounted, which makes the value too low. */
  readonly uncountedMillis: number;
  readonly intervalMillis: number;
  /** The exponent in the product: 1 in a numerator, -1 in a denominator. */
  readonly power: number;
}

export interface Estimate {
  /** The streams that the part reads. A number has none. */
  readonly streams: readonly Stream[];
  /** The biases, by a key that is equal for those that are always off by the same factor. */
  readonly biases: ReadonlyMap<string, Bias>;
  readonly factor: number;
  readonly added: number;
  /** The most by which the newest result is older than the time of evaluation. */
  readonly ageMillis: number;
  /** The longest range in the part: how long a change of the inputs goes on changing its value. */
  readonly spanMillis: number;
  /**
   * - `number`: there is no core. `clock`: the core is `time()`.
   * - `age`: the core is the difference between `time()` and a result.
   * - `ratio`: the core is a quotient of series.
   */
  readonly core: "number" | "clock" | "age" | "ratio" | "series";
  /** Whether the core is a quotient of two sides whose newest samples differ in age. */
  readonly isSkewed: boolean;
}

/** The estimate of a constant. NaN stands for a number that is not known. */
export function numberOf(added: number): Estimate {
  return {
    streams: [],
    biases: new Map(),
    factor: 1,
    added,
    ageMillis: 0,
    spanMillis: 0,
    core: "number",
    isSkewed: false,
  };
}

/** The estimate of a value that is computed from several parts in a way that cancels no bias. */
export function mixed(parts: readonly Estimate[]): Estimate {
  const series = parts.filter(({ core }) => core !== "number");
  const [first] = series;
  if (first === undefined) return numberOf(NaN);
  const isAlike = series.every((each) => haveSameBiases(first, each));
  const all = series.flatMap(({ biases }) => [...biases]);
  // A sum is off by no more than its worst term, but by another factor than any of its terms.
  const [worst] = all.map(([, bias]) => bias).sort((one, other) => shareOf(other) - shareOf(one));
  const key = [...new Set(all.map(([each]) => each))].sort().join().slice(0, 1_000);
  return {
    streams: [...new Set(series.flatMap(({ streams }) => streams))],
    biases: isAlike || worst === undefined ? first.biases : new Map([[`(${key})`, worst]]),
    factor: 1,
    added: 0,
    ageMillis: series.reduce((most, each) => Math.max(most, each.ageMillis), 0),
    spanMillis: series.reduce((most, each) => Math.max(most, each.spanMillis), 0),
    core:
      (["age", "clock", "ratio"] as const).find((core) =>
        series.some((each) => each.core === core),
      ) ?? "series",
    isSkewed: series.some(({ isSkewed }) => isSkewed),
  };
}

/** The estimate of a product (`power` 1) or a quotient (`power` -1). */
export function product(left: Estimate, right: Estimate, power: 1 | -1): Estimate {
  if (right.core === "number") return scaled(left, right.added ** power);
  if (left.core === "number" && power === 1) return scaled(right, left.added);
  const biases = new Map(left.biases);
  for (const [key, bias] of right.biases) {
    const sum = (biases.get(key)?.power ?? 0) + power * bias.power;
    if (sum === 0) biases.delete(key);
    else biases.set(key, { ...bias, power: sum });
  }
  const both = mixed([left, right]);
  const isRatio = power === -1 && left.core !== "number";
  return {
    ...both,
    biases,
    factor: left.factor * right.factor ** power,
    ...(isRatio && both.core !== "age" && { core: "ratio" }),
    isSkewed: both.isSkewed || (isRatio && differInAge(left, right)),
  };
}

export function scaled(part: Estimate, by: number): Estimate {
  return { ...part, factor: part.factor * by, added: part.added * by };
}

export function haveSameBiases({ biases: one }: Estimate, { biases: other }: Estimate): boolean {
  return (
    one.size === other.size && [...one].every(([key, { power }]) => other.get(key)?.power === power)
  );
}

/** Whether two parts can show the inputs as they were at different times. */
export function differInAge(one: Estimate, other: Estimate): boolean {
  const [own, others] = [one, other].map(({ streams }) => timingKeyOf(streams));
  return own !== "" && others !== "" && own !== others;
}

/** A text that is equal for streams whose results arrive together. */
export function timingKeyOf(streams: readonly Stream[]): string {
  const keys = streams.map((each) => `${each.intervalMillis}+${each.latenessMillis}`);
  return [...new Set(keys)].sort().join(" ");
}

/** The largest relative error of a part's core on steady traffic. */
export function errorOf({ biases }: Estimate): number {
  let low = 1;
  let high = 1;
  for (const bias of biases.values()) {
    const factor = Math.max(0.01, 1 - shareOf(bias)) ** bias.power;
    if (factor < 1) low *= factor;
    else high *= factor;
  }
  return Math.max(1 - low, high - 1);
}

function shareOf({ uncountedMillis, rangeMillis }: Bias): number {
  return uncountedMillis / rangeMillis;
}
