import { prometheusMetric } from "@quorate/rules";
import type { InputCounts } from "../src/input-counts.ts";
import { readInput } from "../src/read-input.ts";
import type { InputFormat } from "../src/sample-sink.ts";
import { decodeLabels } from "../src/labels.ts";
import type { Buckets, NativeHistogram } from "../src/native-histogram.ts";

/** The arrival time of all test inputs. */
export const receivedMillis = 1_767_225_600_000;

/**
 * Reads an input.
 *
 * @param series - Gets each series with its kind and samples, such as `up{job="a"} gauge 1@5000`.
 *   Histograms are as {@link print} has them.
 */
export function read(
  format: InputFormat,
  bytes: Uint8Array | string,
  series: string[] = [],
): { readonly series: readonly string[]; readonly counts: InputCounts } {
  const input = { format, source: "test", receivedMillis, bytes: Buffer.from(bytes) };
  const counts = readInput(input, {
    series: (key, kind) => {
      series.push(`${prometheusMetric(decodeLabels(key)).id} ${kind ?? "unknown"}`);
    },
    sample: (timestampMillis, value) => {
      series.push(`${series.pop()} ${value}@${timestampMillis}`);
    },
    histogram: (timestampMillis, histogram) => {
      series.push(`${series.pop()} ${print(histogram)}@${timestampMillis}`);
    },
  });
  return { series, counts };
}

/**
 * Formats a histogram with each bucket's sign, index and count: `-[4]1` is one value in [-16, -8).
 */
function print(histogram: NativeHistogram): string {
  const { kind, hasReset, count, sum, schema, zeroCount, zeroThreshold } = histogram;
  const bucketsOf = ({ indexes, counts }: Buckets, sign: string): readonly string[] =>
    indexes.map((index, at) => `${sign}[${index}]${counts[at]}`);
  const buckets = [...bucketsOf(histogram.negative, "-"), ...bucketsOf(histogram.positive, "+")];
  const zero = `${zeroCount}<=${zeroThreshold}`;
  const reset = hasReset ? " reset" : "";
  return `${kind}${reset} ${count} sum ${sum} schema ${schema} zero ${zero} ${buckets.join(" ")}`;
}
