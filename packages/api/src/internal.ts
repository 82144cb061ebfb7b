// For other packages and for tests. These names may change or go in any release.
export { type AcceptedStore, acceptedStoreKey } from "./accepted-store.ts";
export { catalogParts, deputyCount, maxGrantedLeases, maxProbeLeases } from "./catalog-parts.ts";
export {
  aclKeys,
  aclNameOf,
  aclRootOf,
  agentPrefixOfUser,
  defaultAgentPrefix,
  type EntryHeader,
  formatEntryHeader,
  grantHashLength,
  grantHashOfRole,
  hasEntryMagic,
  type Holder,
  kvRootOf,
  kvRowKey,
  type KvRowKind,
  parseEntryHeader,
} from "./consul-rows.ts";
export {
  formatSettledDeletions,
  isMassDeletion,
  parseSettledDeletions,
  recentEventMillis,
  settledDeletionsKey,
} from "./deletion-findings.ts";
export { isHistoryGrowing, type HistoryFacts } from "./history-growth.ts";
export {
  formatRefusedProgram,
  parseRefusedProgram,
  type RefusedProgram,
} from "./refused-program.ts";
export { releasedWords, standsFor } from "./released-words.ts";
