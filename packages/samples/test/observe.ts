import { noBuckets, type Buckets, type NativeHistogram } from "../src/native-histogram.ts";

/** Builds the native histogram of these values, directly from the definition of its buckets. */
export function observe(
  values: readonly number[],
  options: Partial<Pick<NativeHistogram, "kind" | "schema" | "zeroThreshold">> = {},
): NativeHistogram {
  const { kind = "counter", schema = 0, zeroThreshold = 0 } = options;
  const bucketsOf = (sizes: readonly number[]): Buckets => {
    const counts = new Map<number, number>();
    for (const size of sizes.filter((each) => each > zeroThreshold)) {
      const index = indexOf(size, schema);
      counts.set(index, (counts.get(index) ?? 0) + 1);
    }
    const indexes = [...counts.keys()].sort((a, b) => a - b);
    if (indexes.length === 0) return noBuckets;
    return { indexes, counts: indexes.map((index) => counts.get(index) ?? 0) };
  };
  return {
    ...{ kind, hasReset: false, schema, zeroThreshold },
    count: values.length,
    sum: values.reduce((sum, value) => sum + value, 0),
    zeroCount: values.filter((value) => Math.abs(value) <= zeroThreshold).length,
    positive: bucketsOf(values),
    negative: bucketsOf(values.map((value) => -value)),
  };
}

/** The histogram of these values in custom buckets. */
export function custom(values: readonly number[], bounds: readonly number[]): NativeHistogram {
  const all = values.map((value) => bounds.filter((bound) => bound < value).length);
  const indexes = [...new Set(all)].sort((a, b) => a - b);
  const counts = indexes.map((index) => all.filter((each) => each === index).length);
  return { ...observe(values), schema: -53, customValues: bounds, positive: { indexes, counts } };
}

/** Returns the index of the bucket that holds a positive value. */
export function indexOf(size: number, schema: number): number {
  return Math.ceil(Math.log2(size) * 2 ** schema) + 0;
}
