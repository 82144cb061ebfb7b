export {
  type DataDrivenCommand,
  type DataDrivenHandler,
  testDataDirectory,
} from "./data-driven.ts";
export { RecordingCounter, RecordingHistogram, RecordingLogger } from "./recording.ts";
export { describeFileSystem } from "./file-system-suite.ts";
export { describeTimers } from "./timers-suite.ts";
