import type { SeriesKind } from "./sample-sink.ts";
import { NotesReader, type SeriesBatch, seriesLayout } from "./series-batch.ts";
import { isStaleMarker } from "./stale-marker.ts";

/**
 * The metric types as `# TYPE` lines spell them, indexed by their number in remote write's
 * metadata.
 */
export const familyTypes = [
  "unknown",
  "counter",
  "gauge",
  "histogram",
  "gaugehistogram",
  "summary",
  "info",
  "stateset",
] as const;

/** The type that a request declares for a series. */
export type StatedType = SeriesKind | "set" | `${"counter" | "gauge" | "delta"}-histogram`;

/**
 * Calls `visit` for each series of a batch, except those that have no samples or end with a
 * staleness marker.
 *
 * @param visit - Gets the offsets of the series key in `batch.bytes`, and the declared type.
 */
export function listSeries(
  batch: SeriesBatch,
  visit: (begin: number, end: number, type: StatedType | undefined) => void,
): void {
  const { layout, numbers, histograms, seriesCount } = batch;
  const { stride, labelsBegin, labelsEnd, notesBegin, end, samplesEnd } = seriesLayout;
  const notes = new NotesReader(batch);
  for (let at = 0, first = 0; at < seriesCount * stride; at += stride) {
    const last = (layout[at + samplesEnd] ?? 0) - 1;
    const hasSamples = last >= first;
    first = last + 1;
    if (!hasSamples || isStaleMarker(numbers[2 * last + 1] ?? 0)) continue;
    notes.read(layout[at + notesBegin] ?? 0, layout[at + end] ?? 0);
    const histogram = histograms.get(last);
    let type: StatedType | undefined = notes.kind;
    if (histogram !== undefined) {
      const kind = "kind" in histogram ? histogram.kind : "counter";
      type = `${type === "delta" ? type : kind}-histogram`;
    }
    visit(layout[at + labelsBegin] ?? 0, layout[at + labelsEnd] ?? 0, type);
  }
}
