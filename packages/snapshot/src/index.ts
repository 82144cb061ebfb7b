export { restoreSnapshot, type RestoreOptions } from "./restore.ts";
export { RestoreError, restoreDirectory } from "./restore-directory.ts";
export type { Restored } from "./etcd-import.ts";
export { type MemberFlag, newMemberOf } from "./new-member.ts";
export { inspectSnapshot, type SnapshotSummary } from "./inspect.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { BoltReader } from "./bolt-reader.ts";
export { chunksOf, StateReplacedError, writeEtcdDatabase } from "./etcd-database.ts";
export { ScheduledBackups, type BackupMeter, type BackupOptions } from "./scheduled-backups.ts";
