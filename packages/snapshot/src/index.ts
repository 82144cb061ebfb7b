export { restoreSnapshot, type RestoreOptions } from "./restore.ts";
export { RestoreError, restoreDirectory } from "./restore-directory.ts";
export type { Restored } from "./etcd-import.ts";
export { type MemberFlag, newMemberOf } from "./new-member.ts";
export { inspectSnapshot, type SnapshotSummary } from "./inspect.ts";
// For other packages.
export { BoltReader } from "./bolt-reader.ts";
export {
  chunksOf,
  type SendChunk,
  type SnapshotChunk,
  StateReplacedError,
  streamEtcdSnapshot,
  writeEtcdDatabase,
} from "./etcd-database.ts";
export type { BackupCommandMeter, BackupCommandOptions } from "./backup-command.ts";
export { ScheduledBackups, type BackupMeter, type BackupOptions } from "./scheduled-backups.ts";
