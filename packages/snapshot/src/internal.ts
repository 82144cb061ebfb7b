// For other packages and for tests. These names may change or go in any release.
export { type SendChunk, streamEtcdSnapshot } from "./etcd-database.ts";
export { findNewestBackup, setAsideIfDamaged } from "./backup-files.ts";
export { completeRecovery, prepareRecovery } from "./recover-directory.ts";
export { type Plan, recoverySocketName } from "@quorate/member/internal";
export { readPrefixOfBackup, readPrefixOfOldData } from "./read-prefix.ts";
