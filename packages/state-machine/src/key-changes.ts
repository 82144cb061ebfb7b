/**
 * What applied requests did to keys, and who asked for it: the facts of an audit log. No values.
 */
import type { DeleteRangeRequest, TxnRequest } from "@quorate/api";
import { keyFromBytes, type Key } from "@quorate/mvcc";
import type { AuthChange } from "./auth-request.ts";
import type { AppliedDeleteRange, AppliedResponse, AppliedTxn } from "./outcome.ts";
import type { DecodedRequest } from "./request.ts";

/** A put, a deletion that found keys, or the deletion of one key with its lease. */
export interface KeyChange {
  readonly operation: "put" | "delete" | "lease-revoke" | "lease-expire";
  readonly key: Key;
  /** The range end of the request; absent for a single key. */
  readonly rangeEnd?: Key;
  /** Keys that were written or deleted; at least 1. */
  readonly count: number;
  /** The lease that a put names, or that has ended; 0n for none. */
  readonly lease: bigint;
  readonly revision: number;
}

/** Where a request came from. */
export interface RequestOrigin {
  /** For a request that this process proposed and still holds, the very object that it proposed. */
  readonly request: DecodedRequest;
  /** The member that received it from a client, or made it. */
  readonly memberId: bigint;
  /**
   * Whether it precedes the first request of this process in the log. It may then be old, and an
   * earlier process of this member may have applied it too.
   */
  readonly isCatchingUp: boolean;
}

/** Hears of all changes of keys, in their order. Its methods must neither throw nor write. */
export interface KeyChangeListener {
  /** One request has made these changes, at least one. */
  changed(changes: readonly KeyChange[], origin: RequestOrigin): void;
  /** One request has changed users, roles or permissions, or has signed a user in. */
  changedAuth?(change: AuthChange, origin: RequestOrigin): void;
  /** A snapshot has brought these revisions, whose requests this member never sees. */
  skipped(revisions: { readonly first: number; readonly last: number }): void;
}

/** A lease that a request has removed. */
export interface EndedLease {
  readonly id: bigint;
  readonly keys: readonly Key[];
  readonly revision: number;
}

/** Follows the requests that a state machine applies, and tells a listener their changes. */
export class KeyChangeReporter {
  readonly #listener: KeyChangeListener;
  readonly #endedLeases: EndedLease[] = [];
  #memberId = 0n;
  #isCatchingUp = true;

  constructor(listener: KeyChangeListener) {
    this.#listener = listener;
  }

  /** @param isHeld - Whether this process has proposed the requests that follow. */
  beginBatch(memberId: bigint, isHeld: boolean): void {
    this.#memberId = memberId;
    if (isHeld) this.#isCatchingUp = false;
  }

  /** The request that is being applied has removed a lease. */
  noteEndedLease(lease: EndedLease): void {
    this.#endedLeases.push(lease);
  }

  /** A request has taken effect. O(its operations + the keys of its leases). */
  report(request: DecodedRequest, response: AppliedResponse): void {
    const changes = keyChangesOf(request, response, this.#endedLeases.splice(0));
    const own = request.kind === "as-user" ? request.message.request : request;
    if (changes.length === 0 && own.kind !== "auth") return;
    const origin = { request, memberId: this.#memberId, isCatchingUp: this.#isCatchingUp };
    if (own.kind === "auth") this.#listener.changedAuth?.(own.message, origin);
    else this.#listener.changed(changes, origin);
  }

  /** A snapshot has replaced the state; it may have brought no revision. */
  reportSkipped(first: number, last: number): void {
    if (first <= last) this.#listener.skipped({ first, last });
  }
}

function keyChangesOf(
  request: DecodedRequest,
  response: AppliedResponse,
  endedLeases: readonly EndedLease[],
): readonly KeyChange[] {
  if (request.kind === "as-user")
    return keyChangesOf(request.message.request, response, endedLeases);
  if (request.kind === "put" && response.kind === "put")
    return [putOf(request.message.key, request.message.lease, response.revision)];
  if (request.kind === "delete-range" && response.kind === "delete-range")
    return deletionOf(request.message, response);
  if (request.kind === "txn" && response.kind === "txn") return branchOf(request.message, response);
  const operation = request.kind === "lease-expire" ? "lease-expire" : "lease-revoke";
  return endedLeases.flatMap(({ id, keys, revision }) =>
    keys.map((key): KeyChange => ({ operation, key, count: 1, lease: id, revision })),
  );
}

function branchOf(txn: TxnRequest, { succeeded, operations }: AppliedTxn): readonly KeyChange[] {
  return (succeeded ? txn.success : txn.failure).flatMap(({ request }, index) => {
    const result = operations[index];
    if (request?.case === "requestPut" && result?.kind === "put")
      return putOf(keyFromBytes(request.value.key), request.value.lease, result.revision);
    if (request?.case === "requestDeleteRange" && result?.kind === "delete-range")
      return deletionOf(request.value, result);
    if (request?.case === "requestTxn" && result?.kind === "txn")
      return branchOf(request.value, result);
    return [];
  });
}

function putOf(key: Key, lease: bigint, revision: number): KeyChange {
  return { operation: "put", key, count: 1, lease, revision };
}

function deletionOf(
  { key, rangeEnd }: DeleteRangeRequest,
  { deleted: count, revision }: AppliedDeleteRange,
): readonly KeyChange[] {
  if (count === 0) return [];
  const range = rangeEnd.length === 0 ? {} : { rangeEnd: keyFromBytes(rangeEnd) };
  return [{ operation: "delete", key: keyFromBytes(key), ...range, count, lease: 0n, revision }];
}
