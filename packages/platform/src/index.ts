export type { Clock, Timer, Timers } from "./clock.ts";
export type { Random } from "./random.ts";
export type { Runtime } from "./runtime.ts";
export {
  FileSystemError,
  type FileHandle,
  type FileLock,
  type FileStat,
  type FileSystem,
  type OpenMode,
} from "./file-system.ts";
export type { LogField, Logger, LogLevel } from "./logger.ts";
export type { Counter, Gauge, Histogram } from "./meter.ts";
export { noopCounter, noopGauge, noopHistogram, noopLogger } from "./noop.ts";
export { Backoff, type BackoffBounds } from "./waiting/backoff.ts";
export { Deadline } from "./waiting/deadline.ts";
export { onAbort } from "./waiting/on-abort.ts";
export { sleep } from "./waiting/sleep.ts";
export { within } from "./waiting/within.ts";
export { NodeClock, NodeTimers } from "./node/node-time.ts";
export { NodeRandom } from "./node/node-random.ts";
export { NodeFileSystem } from "./node/node-file-system.ts";
export {
  JsonLogger,
  type JsonLoggerDependencies,
  type JsonLoggerOptions,
  type LogFormat,
} from "./node/json-logger.ts";
export {
  DescriptorSink,
  openLogFile,
  openLogSink,
  StreamSink,
  type LogSink,
} from "./node/log-sink.ts";
export type { LogQueueStatus } from "./node/log-queue.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { decodeSecret, decodeText, encodingOf, type DecodedText } from "./decode-text.ts";
export { parseDuration } from "./duration.ts";
export { escapeControls } from "./escape-controls.ts";
export { redactUrl, redactUrls } from "./redact.ts";
export { codeOf, type Fields, messageOf, parseFields, toFields } from "./untyped.ts";
export { backoffMillis } from "./waiting/backoff.ts";
export { type Deferred, deferred } from "./waiting/deferred.ts";
export { LinkedSignal } from "./waiting/linked-signal.ts";
export { nextTurn } from "./waiting/sleep.ts";
export { unexpandedProblem } from "./node/unexpanded.ts";
export { canUseInternals, noInternalsVariable } from "./node/internals.ts";
export { tuneV8, withV8Defaults } from "./node/v8-settings.ts";
export { readSocket } from "./node/read-socket.ts";
export { systemReason } from "./node/system-reason.ts";
