export {
  DecodeError,
  emptyBytes,
  messageDepthMax,
  Reader,
  readUtf8,
  WireType,
} from "@quorate/encoding";
export { type AcceptedStore, acceptedStoreKey } from "./accepted-store.ts";
export { catalogParts, deputyCount, maxGrantedLeases, maxProbeLeases } from "./catalog-parts.ts";
export {
  aclKeys,
  aclNameOf,
  aclRootOf,
  agentPrefixOfUser,
  defaultAgentPrefix,
  type EntryHeader,
  entryMagic,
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
export {
  jsonFailure,
  memberQuarantined,
  messageTooLarge,
  throughEmbeddedClient,
  toHttpStatus,
  toWireError,
  toWireErrorCode,
  unknownMethod,
  unknownService,
  unmarshalFailure,
  watchCancelReasons,
  type WireError,
  type WireErrorCode,
  wireErrors,
} from "./errors.ts";
export * from "./gen/authpb.ts";
export * from "./gen/etcdserverpb.ts";
export * from "./gen/grpc-health-v1.ts";
export * from "./gen/grpc-reflection-v1.ts";
export { messageFields } from "./gen/message-fields.ts";
export * from "./gen/mvccpb.ts";
export { protoFiles } from "./gen/proto-files.ts";
export * from "./gen/quoratepb.ts";
export { services } from "./gen/services.ts";
export * from "./gen/v3electionpb.ts";
export * from "./gen/v3lockpb.ts";
export { type HistoryFacts, isHistoryGrowing } from "./history-growth.ts";
export type { MessageField } from "./message-field.ts";
export type { Method, MethodKind } from "./method.ts";
export {
  formatRefusedProgram,
  parseRefusedProgram,
  type RefusedProgram,
} from "./refused-program.ts";
export {
  bytesSize,
  int32Size,
  int64ExactSize,
  int64Size,
  stringSize,
  uint64ExactSize,
  uint64Size,
  Writer,
} from "./writer.ts";
