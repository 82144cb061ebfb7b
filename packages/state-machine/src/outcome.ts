/**
 * The result of a request. Responses with pairs hold them as stored, which is their wire form, so
 * that a response can be sent without decoding anything.
 */
import type {
  AlarmResponseInit,
  CompactionResponseInit,
  LeaseCheckpointResponseInit,
  LeaseGrantResponseInit,
  LeaseRevokeResponseInit,
  ResponseHeaderInit,
} from "@quorate/api";
import type { RangeResult } from "@quorate/mvcc";
import type { RefusedError } from "./errors.ts";
import type { ClusterVersionRequest } from "./internal-request.ts";

/** The result of one request: its response, or why it had no effect. */
export type RequestOutcome = AppliedResponse | RequestRefusal;

/** A request without effect. */
export interface RequestRefusal {
  readonly kind: "refused";
  readonly error: RefusedError;
}

/** A response; discriminated by `kind`. */
export type AppliedResponse = AppliedPut | AppliedDeleteRange | AppliedTxn | AppliedMessage;

/** Response to the less frequent kinds of requests, as a decoded message. */
export type AppliedMessage = {
  [K in keyof ResponseMessages]: { readonly kind: K; readonly message: ResponseMessages[K] };
}[keyof ResponseMessages];

/** Response to a put. */
export interface AppliedPut {
  readonly kind: "put";
  /** Revision of the put. */
  readonly revision: number;
  /** The previous pair, as stored; undefined if there was none or it was not requested. */
  readonly prevKv: Uint8Array | undefined;
}

/** Response to a deletion. */
export interface AppliedDeleteRange {
  readonly kind: "delete-range";
  /** Revision of the store afterwards. */
  readonly revision: number;
  readonly deleted: number;
  /** The deleted pairs as stored, if requested. */
  readonly prevKvs: readonly Uint8Array[];
  /** @internal Why the pairs are left out, if they are. */
  readonly cutBy?: Error | undefined;
}

/** Response to a range within a transaction. */
export interface AppliedRange {
  readonly kind: "range";
  readonly result: RangeResult;
}

/** Response to a transaction. */
export interface AppliedTxn {
  readonly kind: "txn";
  /** Revision of the store afterwards; 0 in a nested transaction, whose header is empty. */
  readonly revision: number;
  /** Whether all compares held. */
  readonly succeeded: boolean;
  /** Whether it read more than a response may hold. It took effect, but its pairs are left out. */
  readonly isCut: boolean;
  /** @internal Why the pairs are left out, if they are. */
  readonly cutBy?: Error | undefined;
  /** One for each operation of the chosen branch, in order. */
  readonly operations: readonly AppliedOperation[];
}

/** Response to an operation of a transaction. */
export type AppliedOperation = AppliedPut | AppliedDeleteRange | AppliedRange | AppliedTxn;

/** Response messages of the other kinds of requests; a header holds only the revision. */
export interface ResponseMessages {
  compact: CompactionResponseInit;
  "lease-grant": LeaseGrantResponseInit;
  "lease-revoke": LeaseRevokeResponseInit;
  "lease-expire": LeaseExpireResponse;
  /** One without leases marks the place at which members compare their states. */
  "lease-checkpoint": LeaseCheckpointResponseInit & { readonly isMarker?: boolean };
  alarm: AlarmResponseInit;
  "member-attributes": MemberAttributesResponse;
  "cluster-version": ClusterVersionRequest;
  auth: AuthResponse;
}

/** Response to each change of users, roles and permissions. */
export interface AuthResponse {
  readonly header: ResponseHeaderInit;
}

/** Response to a lease-expire request. */
export interface LeaseExpireResponse {
  /** Ids of the leases that were removed; empty when the request was void. */
  readonly expired: readonly bigint[];
  /** Whether the request was void, because its term had ended. */
  readonly isVoid: boolean;
}

/** Response to a member-attributes request. */
export interface MemberAttributesResponse {
  /** False if the member is not in the cluster, or not any more. */
  readonly isMember: boolean;
}
