// A transaction runs in three steps, and only the last one writes:
//
//   1. choose    all compares, those of nested transactions on the chosen path too, against the
//                state before the transaction; the result is a tree of chosen branches
//   2. validate  everything on the chosen path that could fail, against that same state
//   3. execute   the operations in order; each sees the earlier ones; nothing can fail any more
//
// As etcd `server/etcdserver/txn/txn.go`, with one difference. The overlap check misses deletes
// with range_end "\0". If a put with ignore_value or ignore_lease follows one, etcd's server stops;
// here step 2 notices and refuses the whole transaction with `key-not-found`.
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "@quorate/api";
import {
  CompactedError,
  decodeStored,
  FutureRevisionError,
  keyFromBytes,
  rangeEndAll,
  type Key,
  type MvccStore,
  type WriteTxn,
} from "@quorate/mvcc";
import { assert } from "@quorate/encoding";
import { RequestError } from "./errors.ts";
import { KeyBudget } from "./key-budget.ts";
import type { LeaseTable } from "./lease-table.ts";
import type {
  AppliedDeleteRange,
  AppliedOperation,
  AppliedPut,
  AppliedRange,
  AppliedTxn,
} from "./outcome.ts";
import type { PutCommand } from "./put-command.ts";
import { toRangeQuery } from "./range-query.ts";
import { ResponseReads, maxTxnResponseBytes, unread, type ReadSource } from "./response-reads.ts";
import { isCompareTrue } from "./txn-compare.ts";

/** State before the transaction. */
export interface TxnState {
  readonly store: MvccStore;
  readonly leases: LeaseTable;
}

/** A transaction that is being validated. */
interface TxnCheck extends TxnState {
  readonly budget: KeyBudget;
}

/** The branch chosen at one level, with the choices of the nested transactions in it in order. */
export interface TxnPath {
  readonly succeeded: boolean;
  readonly operations: readonly RequestOp[];
  readonly nested: readonly TxnPath[];
}

/**
 * Steps 1 and 2: evaluates the compares and checks the chosen path.
 *
 * @throws RequestError `lease-not-found`, `key-not-found`, or `too-many-operations` for more keys
 *   than can be looked at; CompactedError, FutureRevisionError.
 */
export function preparePath({ store, leases }: TxnState, request: TxnRequest): TxnPath {
  const check = { store, leases, budget: new KeyBudget() };
  const path = choosePath(check, request);
  validateLevel(check, path, { deletedFrom: undefined });
  return path;
}

function choosePath(state: TxnCheck, request: TxnRequest): TxnPath {
  const succeeded = areComparesTrue(state, request.compare);
  const operations = succeeded ? request.success : request.failure;
  const nested: TxnPath[] = [];
  for (const { request: operation } of operations) {
    if (operation?.case === "requestTxn") nested.push(choosePath(state, operation.value));
  }
  return { succeeded, operations, nested };
}

function areComparesTrue(state: TxnCheck, compares: readonly Compare[]): boolean {
  // Count all before evaluating the first: evaluation is the cost that the limit prevents.
  for (const compare of compares) {
    if (compare.rangeEnd.length > 0) state.budget.take(countKeys(state.store, compare, 0));
  }
  for (const compare of compares) if (!isCompareTrue(state, compare)) return false;
  return true;
}

/**
 * Step 3: runs the chosen path.
 *
 * @param reads - Reads pairs for the response; undefined if the caller is on another member.
 * @returns What each operation did, in order.
 */
export function executePath(
  state: TxnState,
  txn: WriteTxn,
  path: TxnPath,
  reads: ResponseReads | undefined,
): AppliedOperation[] {
  const operations: AppliedOperation[] = [];
  let nested = 0;
  for (const { request } of path.operations) {
    switch (request?.case) {
      case "requestRange":
        operations.push(executeRange(txn, request.value, reads));
        break;
      case "requestPut":
        operations.push(executeInnerPut(state, txn, request.value, reads));
        break;
      case "requestDeleteRange":
        operations.push(executeDeleteRange(state, txn, request.value, reads));
        break;
      default:
        operations.push(executeNested(state, txn, nestedAt(path, nested++), reads));
    }
  }
  return operations;
}

/** Runs the chosen path of a transaction that only reads. */
export function readPath(store: MvccStore, path: TxnPath): AppliedTxn {
  const reads = new ResponseReads(store.memory, maxTxnResponseBytes);
  const operations: AppliedOperation[] = [];
  for (const { request } of path.operations) {
    assert(request?.case === "requestRange", "a read-only transaction holds only ranges");
    operations.push(executeRange(store, request.value, reads));
  }
  const { succeeded } = path;
  const { cutBy } = reads;
  const isCut = cutBy !== undefined;
  return { kind: "txn", revision: store.currentRevision, succeeded, isCut, cutBy, operations };
}

/**
 * Checks a put that is not part of a transaction: the lease first, then the key.
 *
 * @throws RequestError `lease-not-found` or `key-not-found`.
 */
export function validatePut(state: TxnState, put: PutCommand): void {
  validateLease(state, put);
  if (put.ignoreValue || put.ignoreLease) validateKey(state, put.key);
}

/** The fields of a put without its key. */
export type PutFields = Readonly<Omit<PutRequest, "key">>;

/** Runs a put that was validated. */
export function executePut(
  { leases }: TxnState,
  txn: WriteTxn,
  key: Key,
  put: PutFields,
): AppliedPut {
  const previous = put.prevKv || put.ignoreValue ? txn.get(key) : undefined;
  const lease = put.ignoreLease ? leases.leaseOf(key) : put.lease;
  let value = put.value;
  if (put.ignoreValue) {
    assert(previous !== undefined, "a put that keeps the value finds one");
    value = decodeStored(previous).value;
  }
  txn.put(key, value, lease);
  leases.attach(key, lease);
  return { kind: "put", revision: txn.revision, prevKv: put.prevKv ? previous : undefined };
}

/**
 * Runs a deletion; it cannot fail.
 *
 * @param reads - Reads the deleted pairs for the response; undefined if the caller is on another
 *   member.
 */
export function executeDeleteRange(
  { leases }: TxnState,
  txn: WriteTxn,
  request: DeleteRangeRequest,
  reads: ResponseReads | undefined,
): AppliedDeleteRange {
  const key = keyFromBytes(request.key);
  const rangeEnd = keyFromBytes(request.rangeEnd);
  const previous = request.prevKv ? reads?.read(txn, { key, rangeEnd }) : undefined;
  const keys = txn.deleteRange(key, rangeEnd);
  for (const deleted of keys) leases.detach(deleted);
  const revision = txn.hasChanges ? txn.revision : txn.revision - 1;
  return { kind: "delete-range", revision, deleted: keys.length, prevKvs: previous?.kvs ?? [] };
}

function executeInnerPut(
  state: TxnState,
  txn: WriteTxn,
  put: PutRequest,
  reads: ResponseReads | undefined,
): AppliedPut {
  const key = keyFromBytes(put.key);
  if (!put.prevKv) return executePut(state, txn, key, put);
  const prevKv = reads?.read(txn, { key }).kvs[0];
  return { ...executePut(state, txn, key, { ...put, prevKv: false }), prevKv };
}

/** The header of a nested response is empty, as in etcd. */
function executeNested(
  state: TxnState,
  txn: WriteTxn,
  path: TxnPath,
  reads: ResponseReads | undefined,
): AppliedTxn {
  const operations = executePath(state, txn, path, reads);
  return { kind: "txn", revision: 0, succeeded: path.succeeded, isCut: false, operations };
}

function executeRange(
  source: ReadSource,
  request: RangeRequest,
  reads: ResponseReads | undefined,
): AppliedRange {
  return { kind: "range", result: reads?.read(source, toRangeQuery(request)) ?? unread };
}

/** What earlier operations have done to the keys, as far as validation needs it. */
interface Effects {
  /** Every key from here on was deleted. */
  deletedFrom: Key | undefined;
}

function validateLevel(state: TxnCheck, path: TxnPath, effects: Effects): void {
  let nested = 0;
  for (const { request } of path.operations) {
    switch (request?.case) {
      case "requestRange":
        validateRange(state, request.value);
        break;
      case "requestPut":
        // Unlike for a single put, the key is checked first, as in etcd's `checkPut`.
        if (request.value.ignoreValue || request.value.ignoreLease) {
          validateKey(state, keyFromBytes(request.value.key));
        }
        validateLease(state, request.value);
        validateNotDeleted(request.value, effects);
        break;
      case "requestDeleteRange":
        if (request.value.prevKv) state.budget.take(countKeys(state.store, request.value, 0));
        noteDelete(request.value, effects);
        break;
      default:
        validateLevel(state, nestedAt(path, nested++), effects);
    }
  }
}

function validateLease({ leases }: TxnState, { lease }: { readonly lease: bigint }): void {
  if (lease === 0n || leases.has(lease)) return;
  throw new RequestError("lease-not-found", `Cannot put: lease ${lease} does not exist`);
}

/** A put that keeps value or lease needs a key that has them. */
function validateKey({ store }: TxnState, key: Key): void {
  if (store.versionOf(key) === undefined) throw missingKey();
}

function validateRange({ store, budget }: TxnCheck, request: RangeRequest): void {
  const { revision } = request;
  const { currentRevision, compactRevision } = store;
  if (revision > currentRevision) throw new FutureRevisionError(revision, currentRevision);
  if (revision !== 0 && revision < compactRevision) {
    throw new CompactedError(revision, compactRevision);
  }
  if (!request.countOnly) budget.take(countKeys(store, request, revision));
}

/** Hot: a single key is not looked up. */
function countKeys(
  store: MvccStore,
  { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
  revision: number,
): number {
  if (rangeEnd.length === 0) return 1;
  const range = { key: keyFromBytes(key), rangeEnd: keyFromBytes(rangeEnd) };
  return store.range({ ...range, revision, countOnly: true }).count;
}

function noteDelete(request: DeleteRangeRequest, effects: Effects): void {
  if (keyFromBytes(request.rangeEnd) !== rangeEndAll) return;
  const key = keyFromBytes(request.key);
  if (effects.deletedFrom === undefined || key < effects.deletedFrom) effects.deletedFrom = key;
}

function validateNotDeleted(request: PutRequest, { deletedFrom }: Effects): void {
  if (deletedFrom === undefined || !(request.ignoreValue || request.ignoreLease)) return;
  if (keyFromBytes(request.key) >= deletedFrom) throw missingKey();
}

function nestedAt(path: TxnPath, index: number): TxnPath {
  const nested = path.nested[index];
  assert(nested !== undefined, "each nested transaction has a path");
  return nested;
}

function missingKey(): RequestError {
  return new RequestError("key-not-found", "Cannot keep value or lease: the key does not exist");
}
