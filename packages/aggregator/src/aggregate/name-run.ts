import { type SeriesBatch, seriesLayout } from "@quorate/samples";
import { maxLabelBytes } from "../series/series-index.ts";
import { fieldEnd, isMetricName } from "../series/series-ref.ts";

/**
 * Counts the series directly after `first` that have the same metric name and one float sample with the
 * same timestamp.
 *
 * @param bytes - The bytes of the batch.
 */
// Hot: test/bench/aggregator.
export function countNameRun(batch: SeriesBatch, bytes: DataView, first: number): number {
  const { layout, numbers, histograms, seriesCount } = batch;
  const { stride, labelsBegin, labelsEnd, notesBegin, end, samplesEnd } = seriesLayout;
  const name = layout[first * stride + labelsBegin] ?? 0;
  if (histograms.size > 0 || !isMetricName(bytes, name)) return 0;
  const nameBytes = fieldEnd(bytes, name) - name;
  const firstSample = (layout[first * stride + samplesEnd] ?? 0) - 1;
  const atMillis = numbers[2 * firstSample];
  let count = 0;
  for (; first + count < seriesCount; count++) {
    const place = (first + count) * stride;
    const sample = firstSample + count;
    const begin = layout[place + labelsBegin] ?? 0;
    const labelBytes = (layout[place + labelsEnd] ?? 0) - begin;
    if (layout[place + samplesEnd] !== sample + 1 || numbers[2 * sample] !== atMillis) break;
    if (layout[place + notesBegin] !== layout[place + end]) break;
    if (labelBytes < nameBytes || labelBytes > maxLabelBytes) break;
    if (!areEqual(bytes, name, begin, nameBytes)) break;
  }
  return Math.max(0, count - 1);
}

/** Compares two ranges of the same buffer. `length` must be at least 4. */
function areEqual(bytes: DataView, one: number, other: number, length: number): boolean {
  for (let at = length - 4; at > 0; at -= 4)
    if (bytes.getInt32(one + at, true) !== bytes.getInt32(other + at, true)) return false;
  return bytes.getInt32(one, true) === bytes.getInt32(other, true);
}
