import { DecodeError, emptyBytes, Reader } from "@quorate/api";
import { assertNever } from "@quorate/encoding";
import { BatchScanner } from "./batch-scanner.ts";
import { BatchWriter } from "./batch-writer.ts";
import { InputError } from "./input-error.ts";
import { InputBudget } from "./input-limits.ts";
import { parseJson } from "./json-node.ts";
import { readM3 } from "./m3.ts";
import { toProtobuf } from "./otlp/json.ts";
import { readOtlp } from "./otlp/read-otlp.ts";
import { readRemoteWrite2 } from "./remote-write-2/read-remote-write-2.ts";
import { rewriteRemoteWrite } from "./remote-write.ts";
import type { Input, InputFormat, PackedInput } from "./sample-sink.ts";
import { type SeriesBatch, seriesLayout } from "./series-batch.ts";
import { maxInputBytes } from "./http-input.ts";
import { Scratch } from "./scratch.ts";
import { sortLabels } from "./sort-labels.ts";
import { unpack } from "./unpack.ts";
import { readStatsd } from "./statsd/read-statsd.ts";

/** The name of each format in error messages. */
const titles: Readonly<Record<InputFormat, string>> = {
  "prometheus-1": "remote write 1.0",
  "prometheus-2": "remote write 2.0",
  otlp: "OTLP metrics",
  "otlp-json": "OTLP metrics in JSON",
  statsd: "StatsD lines",
  m3: "M3 samples in JSON",
};

/**
 * Translates a request of any format into a batch in normal form (see `batch-writer.ts`). The
 * result depends only on the request, not on the clock or on earlier requests.
 *
 * @param options - `isConfirmed`: the request was already acknowledged, so no limits apply.
 *   `scratch`: memory to reuse; the batch is then valid only until the next one is read into it.
 * @throws {@link InputError} if the request is malformed or exceeds a limit.
 */
export function readBatch(
  input: PackedInput,
  options: { readonly isConfirmed?: boolean; readonly scratch?: Scratch } = {},
): SeriesBatch {
  const { format, compressed } = input;
  const { scratch = new Scratch() } = options;
  const bytes = input.bytes ?? unpack(compressed ?? emptyBytes, "snappy", maxInputBytes, scratch);
  const createBudget = (): InputBudget =>
    new InputBudget(titles[format], options.isConfirmed !== true);
  try {
    if (format === "prometheus-1") {
      const scannerOf = (plain: Uint8Array): BatchScanner =>
        new BatchScanner(plain, createBudget(), false, scratch);
      const batch = scannerOf(bytes).scanIfNormal(compressed);
      if (batch !== undefined) return withoutInvalid(batch);
      // This scan also enforces the limits for a rewrite.
      const scanner = scannerOf(sortLabels(bytes, createBudget(), scratch));
      const sorted = scanner.scan(undefined, []);
      if (!scanner.needsRewrite) return withoutInvalid(sorted);
    }
    // Estimate the translated size. Remote write 2.0 expands most, because it sends each string
    // only once.
    const expectedBytes = Math.min((format === "prometheus-2" ? 8 : 2) * bytes.length, 2 ** 24);
    const writer = new BatchWriter(createBudget(), scratch.take("written", expectedBytes));
    translate({ ...input, bytes }, writer, scratch);
    const scanner = new BatchScanner(writer.finish(), createBudget(), true, scratch);
    return withoutInvalid(scanner.scan(undefined, writer.skipped));
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const problem = error.message.replace(/^Cannot decode message: /, "");
    const message = `${problem} of ${bytes.length} bytes, expected protobuf`;
    throw new InputError(titles[format], message, { cause: error });
  }
}

/**
 * Rebuilds a batch from the `bytes` of a batch that {@link readBatch} returned earlier. No limits
 * apply.
 *
 * @throws DecodeError if the bytes are not valid protobuf.
 */
export function rereadBatch(bytes: Uint8Array, scratch: Scratch = new Scratch()): SeriesBatch {
  const budget = new InputBudget("samples", false);
  return new BatchScanner(bytes, budget, true, scratch).scan(undefined, []);
}

/**
 * Skips the native histograms that Prometheus would reject, and the series that have no other
 * sample.
 */
function withoutInvalid(batch: SeriesBatch): SeriesBatch {
  const { bytes, layout, histograms } = batch;
  if (![...histograms.values()].some((each) => "isInvalid" in each)) return batch;
  const { stride, labelsBegin, end } = seriesLayout;
  const writer = new BatchWriter(new InputBudget("samples", false));
  for (const { reason, example, count } of batch.skipped) writer.skip(reason, example, count);
  for (let place = 0, sample = 0; place < batch.seriesCount * stride; place += stride) {
    const reader = new Reader(bytes, layout[place + labelsBegin], layout[place + end]);
    const runs: Uint8Array[] = [];
    const firstSample = sample;
    let begin = reader.offset;
    while (reader.offset < reader.end) {
      const at = reader.offset;
      const tag = reader.tag();
      reader.skip(tag);
      const histogram = tag === 0x12 || tag === 0x22 ? histograms.get(sample++) : undefined;
      if (histogram === undefined || !("isInvalid" in histogram)) continue;
      writer.skip("native-histogram", histogram.problem);
      runs.push(bytes.subarray(begin, at));
      begin = reader.offset;
    }
    if (runs.length === 0 || runs.length < sample - firstSample)
      writer.field(0x0a, Buffer.concat([...runs, bytes.subarray(begin, reader.end)]));
  }
  for (const entry of batch.metadata) writer.raw(bytes.subarray(entry.begin, entry.end));
  return { ...rereadBatch(writer.finish()), skipped: writer.skipped };
}

function translate(input: Input, writer: BatchWriter, scratch: Scratch): void {
  const { format, bytes } = input;
  const { budget } = writer;
  switch (format) {
    case "prometheus-1":
      return rewriteRemoteWrite(bytes, writer);
    case "prometheus-2":
      return readRemoteWrite2(bytes, writer);
    case "otlp":
      return readOtlp(input, titles[format], writer);
    case "otlp-json": {
      const encoded = toProtobuf(bytes, titles[format], budget, scratch);
      return readOtlp({ ...input, bytes: encoded }, titles[format], writer);
    }
    case "statsd":
      return readStatsd(input, writer, scratch);
    case "m3":
      return readM3(parseJson(bytes, titles.m3, budget), writer);
    default:
      return assertNever(format);
  }
}
