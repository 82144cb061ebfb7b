// For other packages and for tests. These names may change or go in any release.
export type { OpenStateSnapshot } from "./state-machine.ts";
export { decodeLeaseRow } from "./lease-table.ts";
export type { KeyChange, KeyChangeListener, RequestOrigin } from "./key-changes.ts";
