export { encodingOf } from "@quorate/encoding";
export type { Clock, Timer, Timers } from "./clock.ts";
export { decodeSecret, decodeText } from "./decode-text.ts";
export { parseDuration } from "./duration.ts";
export { escapeControls } from "./escape-controls.ts";
export { FailureLog } from "./failure-log.ts";
export {
  type FileHandle,
  type FileLock,
  type FileSystem,
  FileSystemError,
  type OpenMode,
} from "./file-system.ts";
export { keyBytes, keyText } from "./key-text.ts";
export type { LogField, Logger, LogLevel } from "./logger.ts";
export type { Counter, Gauge, Histogram } from "./meter.ts";
export { builtFile } from "./node/built-file.ts";
export { canUseInternals, noInternalsVariable } from "./node/internals.ts";
export { JsonLogger, type JsonLoggerOptions } from "./node/json-logger.ts";
export { DescriptorSink, type LogSink, openLogFile, openLogSink } from "./node/log-sink.ts";
export { NodeFileSystem } from "./node/node-file-system.ts";
export { memoryLimitBytes, nodeMemory } from "./node/node-memory.ts";
export { NodeRandom } from "./node/node-random.ts";
export { NodeClock, NodeTimers } from "./node/node-time.ts";
export { readSocket } from "./node/read-socket.ts";
export { systemReason } from "./node/system-reason.ts";
export { unexpandedProblem } from "./node/unexpanded.ts";
export { collectGarbage, startWithSmallHeap, tuneV8 } from "./node/v8-settings.ts";
export { noopCounter, noopGauge, noopHistogram, noopLogger } from "./noop.ts";
export { type PlainSettings, plainSettings } from "./plain-settings.ts";
export type { Random } from "./random.ts";
export {
  countListBytes,
  hasRoomForList,
  type Memory,
  ReadBudget,
  ReadTooLargeError,
  shortListBytes,
  smallReadBytes,
  unlimitedMemory,
} from "./read-budget.ts";
export { redactUrl, redactUrls } from "./redact.ts";
export { Reloadable } from "./reloadable.ts";
export type { Runtime } from "./runtime.ts";
export { readText, replaceFile } from "./small-files.ts";
export { Alert, type TlsRefusal } from "./tls/alert.ts";
export { CertificateError } from "./tls/certificate-error.ts";
export { readCertificateFields } from "./tls/certificate-fields.ts";
export { trustOptions } from "./tls/certificate-files.ts";
export { Certificates } from "./tls/certificates.ts";
export { checkCaller, checkServerIdentity, commonName } from "./tls/identity.ts";
export { RefusalLog } from "./tls/refusal-log.ts";
export { type Caller, TlsAcceptor } from "./tls/tls-acceptor.ts";
export {
  endSpan,
  inBackground,
  injectSpan,
  inSpan,
  inTraceOf,
  startCallSpan,
  type TraceCaller,
  traceparentOf,
  type Tracing,
} from "./tracing.ts";
export { codeOf, type Fields, messageOf, parseFields, toFields } from "./untyped.ts";
export { Backoff, backoffMillis } from "./waiting/backoff.ts";
export { Deadline } from "./waiting/deadline.ts";
export { onAbort } from "./waiting/on-abort.ts";
export { randomMillis } from "./waiting/random-millis.ts";
export { nextTurn, sleep } from "./waiting/sleep.ts";
export { within } from "./waiting/within.ts";
