/**
 * Tells which output series make up one classic histogram or summary, from their labels alone:
 *
 * ```text
 * latency_bucket{job="a",le="0.5"}    latency_count{job="a"}        ►  latency{job="a"}
 * latency_bucket:sum{le="0.5"}        latency_sum:sum               ►  latency:sum
 * latency_by_job{quantile="0.9"}      latency_count_by_job          ►  latency_by_job
 * ```
 *
 * The family key decides the shard of a series. Changing it would move series between running
 * instances.
 */
import { partLabels } from "@quorate/rules";
import { decodeLabels, encodeLabels, type SeriesKey } from "@quorate/samples";

export { partLabels };

/**
 * A rule may append to a metric's name, so the suffix of a part counts as a word anywhere in the
 * name.
 */
const partSuffix = /_(?:bucket|g?sum|g?count)(?=$|[_:])/g;

/** The metric name that all parts of a histogram or summary have in common. */
export function familyNameOf(name: string): string {
  return name.replace(partSuffix, "");
}

/** The label set that all series of one histogram or summary have in common. */
export function familyKeyOf(key: SeriesKey): SeriesKey {
  // Fast path: this runs for each output and window, and most series are no part of a histogram.
  if (!mayBePart.test(key)) return key;
  const labels = decodeLabels(key).filter(({ name }) => !partLabels.includes(name));
  return encodeLabels(
    labels.map(({ name, value }) => ({
      name,
      value: name === "__name__" ? familyNameOf(value) : value,
    })),
  );
}

/** Finds a part's suffix or label in a series key, where a label's name follows its length. */
const mayBePart = new RegExp(
  [
    "_bucket|_g?sum|_g?count",
    ...partLabels.map((name) => String.fromCharCode(name.length) + name),
  ].join("|"),
);
