export { BatchSelection } from "./batch-selection.ts";
export { encodeHistogram } from "./encode-histogram.ts";
export { readHttpBody } from "./http-body.ts";
export {
  httpInput,
  inputPaths,
  inputProtocol,
  maxInputBytes,
  packedHttpInput,
  parseTenant,
} from "./http-input.ts";
export { type HttpResponse, responseToFailure, responseToTaken } from "./http-response.ts";
export type { InputCounts, SkipReason } from "./input-counts.ts";
export { InputError } from "./input-error.ts";
export { hashedLayoutOf, hashLabels } from "./label-hash.ts";
export { kindOfName } from "./label-scanner.ts";
export { decodeLabels, encodeLabels, type SeriesKey, withoutType, withType } from "./labels.ts";
export { familyTypes, listSeries, type StatedType } from "./list-series.ts";
export {
  type Buckets,
  canAddHistograms,
  increaseOfHistogram,
  isFinerHistogram,
  limitBuckets,
  type NativeHistogram,
  noBuckets,
  sumOfHistograms,
} from "./native-histogram.ts";
export { readBatch, rereadBatch } from "./read-batch.ts";
export { readInput } from "./read-input.ts";
export type { Input, PackedInput, SeriesKind } from "./sample-sink.ts";
export { Scratch } from "./scratch.ts";
export {
  type FamilyMetadata,
  NotesReader,
  type SeriesBatch,
  seriesLayout,
} from "./series-batch.ts";
export { isStaleMarker, staleMarker } from "./stale-marker.ts";
export { parseStatsdMappings } from "./statsd/mapping-file.ts";
export type { StatsdMappings } from "./statsd/mappings.ts";
export { StatsdMappingError } from "./statsd/setting.ts";
export { unpack } from "./unpack.ts";
