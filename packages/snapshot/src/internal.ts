// For other packages and for tests. These names may change or go in any release.
export { type SendChunk, type SnapshotChunk, streamEtcdSnapshot } from "./etcd-database.ts";
export type { BackupCommandMeter, BackupCommandOptions } from "./backup-command.ts";
