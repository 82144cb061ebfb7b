import { contentOf, fieldEnd, isMetricName, type SeriesRef, textOf } from "../series/series-ref.ts";

/** The metrics that Prometheus and vmagent add for each target. */
const names = new Set([
  "up",
  "scrape_body_size_bytes",
  "scrape_duration_seconds",
  "scrape_labels_limit",
  "scrape_response_size_bytes",
  "scrape_sample_limit",
  "scrape_samples_limit",
  "scrape_samples_post_metric_relabeling",
  "scrape_samples_scraped",
  "scrape_series_added",
  "scrape_series_current",
  "scrape_series_limit",
  "scrape_series_limit_samples_dropped",
  "scrape_timeout_seconds",
]);
/** The first two bytes of `up` and of `scrape_`. */
const up = 0x7570;
const sc = 0x7363;

/**
 * Whether a series is a scraper's report on a target, without which the target would look absent.
 */
// Hot: once for each sample of a series without a place.
export function isScrapeReport(series: SeriesRef): boolean {
  const { bytes } = series;
  const [value, valueEnd] = nameFieldOf(series);
  if (valueEnd - value < 4) return false;
  const first = contentOf(bytes, value);
  const start = bytes.getUint16(first);
  return (start === up || start === sc) && names.has(textOf(bytes, first, valueEnd));
}

/** The name of a series' metric, with one character for each byte; empty if it has none. */
export function metricOf(series: SeriesRef): string {
  const [value, end] = nameFieldOf(series);
  return value < end ? textOf(series.bytes, contentOf(series.bytes, value), end) : "";
}

function nameFieldOf({ bytes, begin, end }: SeriesRef): readonly [begin: number, end: number] {
  let label = begin;
  while (label < end && !isMetricName(bytes, label)) label = fieldEnd(bytes, label);
  return label < end ? [fieldEnd(bytes, contentOf(bytes, label)), fieldEnd(bytes, label)] : [0, 0];
}
