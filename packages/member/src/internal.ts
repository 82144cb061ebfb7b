// For other packages and for tests. These names may change or go in any release.
export { LastCopyError } from "./consensus/last-copy-error.ts";
export { StaleDirectoryError } from "./consensus/stale-data-check.ts";
export { Admission } from "./joining/admission.ts";
export type { AskPeer, JoinRequest, JoinResponse } from "./joining/join-messages.ts";
export { JoinRecord } from "./joining/join-record.ts";
export { Joiner } from "./joining/joiner.ts";
export {
  checkRoomAside,
  findSuccessor,
  isRebuildDue,
  isUnusableData,
  moveDataAside,
} from "./joining/rebuild.ts";
export { toCommitted } from "./apply/applier.ts";
export {
  bumpMin,
  checkAgainstBackup,
  clockRevisionMin,
  haveDiverged,
} from "./recovery/backup-check.ts";
export { readGeneration, writeGeneration } from "./recovery/generation-file.ts";
export type { Plan, Wish } from "./recovery/plan.ts";
export { urlPairsOf } from "./recovery/report.ts";
export { Recovery, StandbyError, surveyIntervalMillis } from "./recovery/recovery.ts";
export {
  type BackupReport,
  type Generation,
  type Order,
  type Report,
  type Standby,
  standbyReasons,
} from "./recovery/report.ts";
export { recoverySocketName } from "./storage.ts";
