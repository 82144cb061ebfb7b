export { crc32c } from "@quorate/encoding";
export {
  SnapshotCorruptError,
  WalClosedError,
  WalCorruptError,
  WalError,
  WalExistsError,
  WalFailedError,
  WalForeignFileError,
  WalMismatchError,
  WalMissingError,
  WalVersionError,
} from "./errors.ts";
export { logWalEvents, type WalEvent } from "./events.ts";
export type { WalDependencies, WalInstruments } from "./options.ts";
export {
  decodeAppend,
  decodeSegmentHead,
  type SegmentHead,
  type WalAppend,
  type WalMetadata,
} from "./payloads.ts";
export { readRecord } from "./record.ts";
export type { RecoveredLog } from "./recovery.ts";
export { parseSegmentName } from "./segment-file.ts";
export {
  cleanSnapshots,
  listSnapshots,
  snapshotName,
  SnapshotWriter,
  verifySnapshot,
} from "./snapshot-files.ts";
export { WriteAheadLog } from "./write-ahead-log.ts";
