// For other packages and for tests. These names may change or go in any release.
export { type SendChunk, streamEtcdSnapshot } from "./etcd-database.ts";
