/**
 * Reads samples in all the formats that the aggregator ingests: remote write, OTLP, StatsD and M3's
 * JSON.
 */
export { type HttpResponse, responseToFailure, responseToTaken } from "./http-response.ts";
export { httpInput, inputProtocol, maxInputBytes, type HttpRequest } from "./http-input.ts";
export { readHttpBody } from "./http-body.ts";
export { readInput } from "./read-input.ts";
export { decodeLabels, type SeriesKey } from "./labels.ts";
// Deprecated aliases, kept for programs written against earlier releases.
export { answerFailure, answerTaken, type HttpAnswer } from "./http-response.ts";

// The exports below are meant for Quorate's other packages, and stay here because earlier releases
// had them. New ones go into internal.ts.
export { inputPaths, parseTenant } from "./http-input.ts";
export { InputError } from "./input-error.ts";
export { type SkipReason, type InputCounts } from "./input-counts.ts";
export { encodeLabels, withType, withoutType } from "./labels.ts";
export {
  type NativeHistogram,
  increaseOfHistogram,
  noBuckets,
  sumOfHistograms,
  type Buckets,
} from "./native-histogram.ts";
export { type Input, type InputFormat, type SampleSink, type SeriesKind } from "./sample-sink.ts";
export { BatchSelection } from "./batch-selection.ts";
export { packedHttpInput } from "./http-input.ts";
export type { PackedInput } from "./sample-sink.ts";
export { Scratch } from "./scratch.ts";
export { encodeHistogram } from "./encode-histogram.ts";
export { hashedLayoutOf } from "./label-hash.ts";
export { kindOfName } from "./label-scanner.ts";
export { readBatch, rereadBatch } from "./read-batch.ts";
export {
  type FamilyMetadata,
  NotesReader,
  type SeriesBatch,
  seriesLayout,
} from "./series-batch.ts";
export { type ParsedMappings, parseStatsdMappings } from "./statsd/mapping-file.ts";
export { type StatsdMappings } from "./statsd/mappings.ts";
export { StatsdMappingError } from "./statsd/setting.ts";
export { listOtlpResources, type OtlpResource } from "./otlp/list-resources.ts";
export { isStaleMarker, staleMarker } from "./stale-marker.ts";
export { unpack } from "./unpack.ts";
export { familyTypes, listSeries, type StatedType } from "./list-series.ts";
