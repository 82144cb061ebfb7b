import type { InputCounts, Skipped } from "./input-counts.ts";
import { kindOfName } from "./label-scanner.ts";
import { decodeLabels } from "./labels.ts";
import { readBatch } from "./read-batch.ts";
import type { Input, SampleSink } from "./sample-sink.ts";
import { NotesReader, seriesLayout } from "./series-batch.ts";
import { nameOf } from "./series-key.ts";

/**
 * The most extra samples that one request may produce by repeating the values of sampled StatsD
 * timers.
 */
const repeatedMax = 2_000_000;

/**
 * The messages for StatsD samples that are skipped because a `SampleSink` cannot represent them.
 */
const unsupportedBySinks = {
  set: "A StatsD line is a set, expected a counter",
  "gauge-change": "A StatsD line changes a gauge relatively, expected a value without a sign",
  "invalid-line": `Sampled timers stand for more than ${repeatedMax} samples, expected higher rates`,
} as const;

/**
 * Reads one request and hands its samples to `sink`. The samples depend only on the request, not on
 * the clock or on earlier requests.
 *
 * @param sink - Is called only after the whole request has been parsed.
 * @param options - `isConfirmed`: the request was already acknowledged, so no limits apply.
 * @throws InputError if the request is malformed or exceeds a limit. The sink has then received
 *   nothing.
 */
export function readInput(
  input: Input,
  sink: SampleSink,
  options: { readonly isConfirmed?: boolean } = {},
): InputCounts {
  const batch = readBatch(input, options);
  const { layout, numbers, histograms } = batch;
  const bytes = Buffer.from(batch.bytes.buffer, batch.bytes.byteOffset, batch.bytes.length);
  const notes = new NotesReader(batch);
  const problems: string[] = [];
  const leftOut = new Map<keyof typeof unsupportedBySinks, number>();
  let repeated = 0;
  for (let series = 0, sample = 0; series < batch.seriesCount; series++) {
    const placeOf = (part: keyof typeof seriesLayout): number =>
      layout[series * seriesLayout.stride + seriesLayout[part]] ?? 0;
    const key = bytes.toString("latin1", placeOf("labelsBegin"), placeOf("labelsEnd"));
    notes.read(placeOf("notesBegin"), placeOf("end"));
    const { kind } = notes;
    const count = placeOf("samplesEnd") - sample;
    // A sink cannot be told a StatsD sample rate, so a timer value sent with rate 0.1 is repeated
    // ten times.
    const repeats = Math.round(notes.weight);
    const hasRoom = repeated + count * (repeats - 1) <= repeatedMax;
    if (kind === "set" || notes.isChange || !hasRoom) {
      const reason = kind === "set" ? "set" : notes.isChange ? "gauge-change" : "invalid-line";
      leftOut.set(reason, (leftOut.get(reason) ?? 0) + count);
      sample += count;
      continue;
    }
    repeated += count * (repeats - 1);
    for (let hasBegun = false; sample < placeOf("samplesEnd"); sample++) {
      const histogram = histograms.get(sample);
      if (histogram !== undefined && "problem" in histogram) {
        problems.push(histogram.problem);
        continue;
      }
      if (!hasBegun) sink.series(key, kind ?? kindOfName(nameOf(decodeLabels(key))));
      hasBegun = true;
      const atMillis = numbers[2 * sample] ?? 0;
      if (histogram === undefined)
        for (let left = repeats; left > 0; left--)
          sink.sample(atMillis, numbers[2 * sample + 1] ?? 0);
      else sink.histogram(atMillis, kind === "delta" ? { ...histogram, kind } : histogram);
    }
  }
  const [example] = problems;
  const opaque: Skipped[] =
    example === undefined ? [] : [{ reason: "native-histogram", count: problems.length, example }];
  const unfit = Array.from(leftOut, ([reason, count]) => ({
    reason,
    count,
    example: unsupportedBySinks[reason],
  }));
  const unfitCount = unfit.reduce((sum, { count }) => sum + count, 0);
  return {
    samples: batch.sampleCount - histograms.size - unfitCount + repeated,
    histograms: histograms.size - problems.length,
    exemplars: batch.exemplarCount,
    skipped: [...batch.skipped, ...opaque, ...unfit],
  };
}
