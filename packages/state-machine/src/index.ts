export {
  type AccessState,
  checkKeysAccess,
  checkRangeAccess,
  checkRoot,
  checkTxnAccess,
} from "./auth-access.ts";
export { type AuthChange, encodeAuthChange, encodeUserRequest } from "./auth-request.ts";
export { type AuthListener, type KeyAccess, rootName } from "./auth-table.ts";
export { BatchReader } from "./batch-reader.ts";
export {
  checkBatch,
  decodeBatch,
  encodeBatch,
  firstSequence,
  joinBatches,
  maxRequestOverheadBytes,
  type ProposedRequest,
  type RequestId,
} from "./batch.ts";
export { toDowngradeVersion } from "./cluster-version.ts";
export type { MemberConfiguration } from "./configuration.ts";
export {
  ApplyFailedError,
  MalformedBatchError,
  MalformedRequestError,
  MemberChangeError,
  RequestError,
  StateMachineError,
  type StateMachineErrorCode,
  toMemberErrorCode,
} from "./errors.ts";
export type { BatchPosition, HeldBatch, HeldBatches } from "./held-batch.ts";
export { highOfId, idOfHalves, IdTable, lowOfId } from "./id-table.ts";
export { type InitialCluster, parseInitialCluster } from "./initial-cluster.ts";
export {
  type ClusterVersionRequest,
  encodeClusterVersionRequest,
  encodeLeaseExpireRequest,
  encodeMemberAttributes,
  type LeaseExpireRequest,
} from "./internal-request.ts";
export type { KeyChange, KeyChangeListener, RequestOrigin } from "./key-changes.ts";
export { decodeLeaseRow, type LeaseRecord, LeaseTable, maxLeaseTtlSeconds } from "./lease-table.ts";
export { decodeMemberChange, encodeMemberChange, type MemberChange } from "./member-change.ts";
export {
  checkLearnerReady,
  checkMemberChange,
  checkQuorumAfter,
  isCaughtUp,
  type RequestedMemberChange,
} from "./member-check.ts";
export { computeClusterId, computeMemberId } from "./member-id.ts";
export type { MemberAttributes, MemberRecord } from "./member-table.ts";
export type {
  AppliedDeleteRange,
  AppliedMessage,
  AppliedOperation,
  AppliedPut,
  AppliedTxn,
  RequestOutcome,
  ResponseMessages,
} from "./outcome.ts";
export { normalizePeerUrls } from "./peer-urls.ts";
export { PutCommand } from "./put-command.ts";
export {
  defaultQuotaBytes,
  isQuotaExceeded,
  leaseGrantCostBytes,
  putCostBytes,
  quotaBytesOf,
  txnCostBytes,
} from "./quota.ts";
export { toRangeResponse } from "./range-query.ts";
export {
  checkDeleteRangeRequest,
  checkLeaseGrantRequest,
  checkPut,
  checkRangeRequest,
  checkTxnRequest,
  isReadOnlyTxn,
  isSerializableTxn,
  maxTxnDepth,
} from "./request-check.ts";
export type { RequestKind } from "./request-kind.ts";
export {
  type DecodedRequest,
  decodeRequest,
  minLeaseTtlSeconds,
  normalizeLeaseGrant,
  type RequestMessages,
} from "./request.ts";
export { digestParts, type DigestSteps, type StateDigest } from "./state-digest.ts";
export {
  type AppliedEntry,
  type CommittedEntry,
  type MembershipView,
  type OpenStateSnapshot,
  StateMachine,
  type StateMachineSnapshot,
} from "./state-machine.ts";
export { decodeBoundedTxn } from "./txn-request.ts";
export { toDeleteRangeResponse, toPutResponse, toTxnResponse } from "./wire-response.ts";
