export {
  StateMachine,
  type AlarmView,
  type AppliedBatch,
  type AppliedEntry,
  type AuthView,
  type CommittedEntry,
  type ConfigurationEntry,
  type LeaseView,
  type MembershipView,
  type NormalEntry,
  type StateMachineOptions,
  type StateMachineSnapshot,
} from "./state-machine.ts";
export {
  decodeBatch,
  encodeBatch,
  type BatchRequest,
  type ProposedRequest,
  type RequestId,
} from "./batch.ts";
export type { RequestKind } from "./request-kind.ts";
export type { RequestOutcome, RequestRefusal } from "./outcome.ts";
export type { MemberView } from "./member-table.ts";
export {
  ApplyFailedError,
  MalformedBatchError,
  MalformedRequestError,
  RequestError,
  StateMachineError,
  type RequestErrorCode,
  type StateMachineErrorCode,
} from "./errors.ts";

// For other packages only. These stay because they were released; new ones go into internal.ts.
export { digestParts, type DigestSteps, type StateDigest } from "./state-digest.ts";
export {
  checkBatch,
  firstSequence,
  joinBatches,
  maxRequestOverheadBytes,
  requestOverheadMaxBytes,
} from "./batch.ts";
export { BatchReader } from "./batch-reader.ts";
export type { BatchPosition, HeldBatch, HeldBatches } from "./held-batch.ts";
export {
  decodeRequest,
  minLeaseTtlSeconds,
  normalizeLeaseGrant,
  type DecodedRequest,
  type RequestMessages,
} from "./request.ts";
export type {
  AppliedDeleteRange,
  AppliedMessage,
  AppliedOperation,
  AppliedPut,
  AppliedRange,
  AppliedResponse,
  AppliedTxn,
  LeaseExpireResponse,
  MemberAttributesResponse,
  ResponseMessages,
} from "./outcome.ts";
export {
  encodeAuthChange,
  encodeUserRequest,
  type AuthChange,
  type UserRequest,
} from "./auth-request.ts";
export {
  checkKeysAccess,
  checkRangeAccess,
  checkRoot,
  checkTxnAccess,
  type AccessState,
} from "./auth-access.ts";
export { rootName, type AuthListener, type KeyAccess } from "./auth-table.ts";
export { PutCommand } from "./put-command.ts";
export { toDeleteRangeResponse, toPutResponse, toTxnResponse } from "./wire-response.ts";
export {
  encodeClusterVersionRequest,
  encodeLeaseExpireRequest,
  encodeMemberAttributes,
  type ClusterVersionRequest,
  type LeaseExpireRequest,
} from "./internal-request.ts";
export {
  checkDeleteRangeRequest,
  checkLeaseGrantRequest,
  checkPut,
  checkRangeRequest,
  checkTxnRequest,
  defaultMaxTxnOps,
  isReadOnlyTxn,
  isSerializableTxn,
  maxTxnDepth,
  txnDepthMax,
} from "./request-check.ts";
export { decodeBoundedTxn } from "./txn-request.ts";
export {
  defaultQuotaBytes,
  isQuotaExceeded,
  leaseGrantCostBytes,
  putCostBytes,
  quotaBytesOf,
  txnCostBytes,
} from "./quota.ts";
export { highOfId, IdTable, idOfHalves, lowOfId } from "./id-table.ts";
export {
  LeaseTable,
  leaseTtlMaxSeconds,
  maxLeaseTtlSeconds,
  type LeaseRecord,
} from "./lease-table.ts";
export { toDowngradeVersion } from "./cluster-version.ts";
export type { Alarm } from "./alarm-table.ts";
export type { MemberAttributes, MemberRecord } from "./member-table.ts";
export type { MemberConfiguration } from "./configuration.ts";
export {
  decodeMemberChange,
  encodeMemberChange,
  type MemberAddress,
  type MemberChange,
  type MemberChangeContext,
} from "./member-change.ts";
export {
  checkLearnerReady,
  isCaughtUp,
  checkMemberChange,
  checkQuorumAfter,
  type Connectivity,
  type MemberCheckOptions,
  type RequestedMemberChange,
} from "./member-check.ts";
export { parseInitialCluster, type InitialCluster, type InitialMember } from "./initial-cluster.ts";
export { computeClusterId, computeMemberId } from "./member-id.ts";
export { normalizePeerUrls } from "./peer-urls.ts";
export {
  MemberChangeError,
  toMemberErrorCode,
  type MemberErrorCode,
  type RefusedError,
} from "./errors.ts";
export { toRangeResponse } from "./range-query.ts";
