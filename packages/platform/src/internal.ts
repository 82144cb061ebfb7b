// For other packages and for tests. These names may change or go in any release.
export { readText, replaceFile } from "./small-files.ts";
export { keyBytes, keyText } from "./key-text.ts";
export { randomMillis } from "./waiting/random-millis.ts";
export { FailureLog } from "./failure-log.ts";
export { Reloadable } from "./reloadable.ts";
export { plainSettings, type PlainSettings } from "./plain-settings.ts";
export { startWithSmallHeap } from "./node/v8-settings.ts";
export { memoryLimitBytes, nodeMemory } from "./node/node-memory.ts";
export {
  type Memory,
  countListBytes,
  hasRoomForList,
  ReadBudget,
  ReadTooLargeError,
  shortListBytes,
  smallReadBytes,
  unlimitedMemory,
} from "./read-budget.ts";
