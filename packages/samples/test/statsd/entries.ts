import { prometheusMetric } from "@quorate/rules";
import { decodeLabels } from "../../src/labels.ts";
import { readBatch } from "../../src/read-batch.ts";
import { NotesReader, type SeriesBatch, seriesLayout } from "../../src/series-batch.ts";
import type { StatsdMappings } from "../../src/statsd/mappings.ts";
import { receivedMillis } from "../read.ts";

/** Translates StatsD lines into a batch. */
export function batchOf(lines: string | Uint8Array, statsd?: StatsdMappings): SeriesBatch {
  const bytes = Buffer.from(lines);
  return readBatch({ format: "statsd", source: "test", receivedMillis, bytes, statsd });
}

/**
 * Formats each entry like `a{b="c"} timer ×2 5 7@1000`. A sample at the time of arrival has no `@`.
 */
export function entriesOf(batch: SeriesBatch): readonly string[] {
  const notes = new NotesReader(batch);
  let sample = 0;
  return Array.from({ length: batch.seriesCount }, (_, series) => {
    const placeOf = (part: keyof typeof seriesLayout): number =>
      batch.layout[series * seriesLayout.stride + seriesLayout[part]] ?? 0;
    const key = Buffer.from(batch.bytes.subarray(placeOf("labelsBegin"), placeOf("labelsEnd")));
    notes.read(placeOf("notesBegin"), placeOf("end"));
    const words = [prometheusMetric(decodeLabels(key.toString("latin1"))).id, notes.kind];
    if (notes.isChange) words.push("change");
    if (notes.weight !== 1) words.push(`×${notes.weight}`);
    for (; sample < placeOf("samplesEnd"); sample++) {
      const [atMillis, value] = batch.numbers.subarray(2 * sample);
      words.push(atMillis === receivedMillis ? `${value}` : `${value}@${atMillis}`);
    }
    return words.join(" ");
  });
}
