// For other packages only. These names stay because they were released.
export {
  decodeLabels,
  encodeLabels,
  type SeriesKey,
  type Input,
  type InputFormat,
  type SampleSink,
  type SeriesKind,
} from "@quorate/samples";
export type { Destination } from "./model/destination.ts";
export type { Flush, FlushBuilder, FlushWindow } from "./model/flush.ts";
export {
  FlushQueue,
  type FlushQueueDependencies,
  type FlushQueueOptions,
} from "./storage/flush-queue.ts";
export { RemoteWriteFlushBuilder } from "./storage/remote-write-flush-builder.ts";
export { latestContentType, renderLatest } from "./remote-write/render-latest.ts";
export type { Receiver, ReceiverTls } from "./remote-write/receiver.ts";
export {
  RemoteWriter,
  type RemoteWriterDependencies,
  type RemoteWriterStatus,
  type SendResult,
} from "./remote-write/remote-writer.ts";
export type { RefusalCause } from "./remote-write/response.ts";
